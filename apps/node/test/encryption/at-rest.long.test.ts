import { randomBytes } from "node:crypto";
import { readdir, readFile, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { TitanClient } from "@titan/client";
import { expect, test } from "vitest";
import { nodePorts } from "../../src/model/store-ports.js";
import type { NodeOptions } from "../../src/wiring/node.js";
import { partsOf } from "../../src/wiring/running-node.js";
import { type TestNodes, withNodes } from "../cluster/support/nodes.js";
import { unpackRelease } from "../support/released-data.js";

const MARKER = "very-secret";
const [OLD, NEW] = [randomBytes(32).toString("hex"), randomBytes(32).toString("hex")];
const LONG_TIMEOUT = { timeout: 120_000, interval: 200 };

async function withKeys(nodes: TestNodes, ...keys: string[]): Promise<NodeOptions> {
  const encryptionKeyFile = nodes.dataDir("keys");
  await writeFile(encryptionKeyFile, keys.join("\n"));
  return { encryptionKeyFile };
}

async function filesOf(directory: string) {
  const files = [];
  for (const name of (await readdir(directory, { recursive: true })).sort()) {
    const path = join(directory, name);
    if (!(await stat(path)).isFile()) continue;
    const bytes = await readFile(path);
    files.push({ name, crc: crc32(bytes), isLeak: bytes.includes(MARKER) });
  }
  return files;
}

async function leaksIn(directory: string): Promise<string> {
  return (await filesOf(directory)).flatMap(({ name, isLeak }) => (isLeak ? [name] : [])).join();
}

/** Starts a node, counts the marker key up, and stops. */
async function visit(nodes: TestNodes, options: NodeOptions): Promise<number> {
  const node = await nodes.start({ nodeId: "n1", shards: 1, ...options });
  await using client = new TitanClient({ endpoints: [node.address], timeoutMs: 60_000 });
  await client.put("value", MARKER, { ttlMs: 3_600_000 });
  const { value } = await client.increment(MARKER);
  await client.close();
  await node.close();
  return value;
}

test(
  "an older release's data can be encrypted, then requires the key, and supports key rotation",
  LONG_TIMEOUT,
  () =>
    withNodes(async (nodes) => {
      const directory = nodes.dataDir("n1");
      await unpackRelease("e77ed7d", "killed", directory);
      await visit(nodes, {});
      expect(await leaksIn(directory)).toMatch(/\.wal.*history.*store-/);

      expect(await visit(nodes, await withKeys(nodes, OLD))).toBe(2);
      expect(await leaksIn(directory)).toBe("");
      // The release that wrote the data refuses this layout.
      expect(await readFile(join(directory, "node.json"), "utf8")).toContain('"format":4');

      const before = await filesOf(directory);
      await expect(visit(nodes, {})).rejects.toThrow("start the node with --encryption-key-file");
      await expect(visit(nodes, await withKeys(nodes, NEW))).rejects.toThrow("which has only key");
      expect(await filesOf(directory)).toEqual(before);

      expect(await visit(nodes, await withKeys(nodes, NEW, OLD))).toBe(3);
      const node = await nodes.start({ nodeId: "n1", ...(await withKeys(nodes, NEW)) });
      await using client = new TitanClient({ endpoints: [node.address], timeoutMs: 60_000 });
      expect(await client.getMany([MARKER, "key-299"])).toEqual(["3", "value 299"]);
    }),
);

test.each(["from the start", "later"])(
  "keyspace names and access rules are not readable in a node that is encrypted %s",
  LONG_TIMEOUT,
  (when) =>
    withNodes(async (nodes) => {
      const options = await withKeys(nodes, OLD);
      const node = await nodes.start({ nodeId: "n1", ...(when === "later" ? {} : options) });
      await using client = new TitanClient({ endpoints: [node.address], timeoutMs: 60_000 });
      await client.admin.createKeyspace(MARKER);
      await client.access.grantRole(`${MARKER}-role`, [{ permission: "read", keyspace: MARKER }]);
      await client.close();
      await node.close();
      if (when === "later") {
        expect(await leaksIn(nodes.dataDir("n1"))).toContain("cluster-map.json");
        await visit(nodes, options);
      }
      expect(await leaksIn(nodes.dataDir("n1"))).toBe("");

      await visit(nodes, await withKeys(nodes, NEW, OLD));
      expect(await visit(nodes, await withKeys(nodes, NEW))).toBeGreaterThan(1);
    }),
);

test("encryption that is interrupted at any step continues at the next start", LONG_TIMEOUT, () =>
  withNodes(async (nodes) => {
    await visit(nodes, {});
    const options = await withKeys(nodes, OLD);
    for (const step of [/log$/, /log\.next$/, /log\.old$/, /history\.new$/]) {
      const { fileSystem } = nodePorts();
      const rename = fileSystem.rename.bind(fileSystem);
      fileSystem.rename = (from, to) =>
        step.test(from) ? Promise.reject(new Error("interrupted")) : rename(from, to);
      const broken = { ...options, ports: { fileSystem } };
      await expect(visit(nodes, broken)).rejects.toThrow("interrupted");
      await expect(visit(nodes, {})).rejects.toThrow("is encrypted");
    }
    expect(await visit(nodes, options)).toBe(2);
    expect(await leaksIn(nodes.dataDir("n1"))).toBe("");
  }),
);

test("checkpoints contain no plaintext, and support key rotation", LONG_TIMEOUT, () =>
  withNodes(async (nodes) => {
    const directory = nodes.dataDir("n1");
    const options = await withKeys(nodes, OLD);
    await visit(nodes, options);
    const node = await nodes.start({ nodeId: "n1", ...options });
    await using client = new TitanClient({ endpoints: [node.address], timeoutMs: 60_000 });
    // Enough entries for checkpoints that cut the log.
    await Promise.all(Array.from({ length: 5_100 }, () => client.increment(MARKER)));
    await client.close();
    await node.close();
    expect(await leaksIn(directory)).toBe("");

    expect(await visit(nodes, await withKeys(nodes, NEW, OLD))).toBe(5_102);
    expect(await visit(nodes, await withKeys(nodes, NEW))).toBe(5_103);
    expect(await leaksIn(directory)).toBe("");
  }),
);

test("a snapshot from a node without encryption ends up encrypted", LONG_TIMEOUT, () =>
  withNodes(async (nodes) => {
    const first = await nodes.start({ nodeId: "n1", shards: 1, compression: "deflate" });
    await using client = new TitanClient({ endpoints: [first.address], timeoutMs: 60_000 });
    await client.put(MARKER, MARKER);
    // Enough entries and bytes for the log to be cut.
    await Promise.all(Array.from({ length: 5_100 }, () => client.put("filler", "")));
    for (let count = 0; count < 68; count += 1) await client.put("filler", "x".repeat(1_000_000));
    const { replicas, reports } = partsOf(first).cluster;
    await expect
      .poll(() => replicas.replica(0)?.status().liveBytes, LONG_TIMEOUT)
      .toBeLessThan(100_000);

    const joining = { nodeId: "n2", join: [first.address] };
    const second = await nodes.start({ ...joining, ...(await withKeys(nodes, OLD)) });
    const keyCount = (node = second) => partsOf(node).cluster.replicas.replica(0)?.status().keys;
    await expect.poll(() => keyCount(), LONG_TIMEOUT).toBe(2);
    const troubles = async () =>
      (await reports.all())
        .get(1)
        ?.troubles.map(({ meaning }) => meaning)
        .join();
    await expect.poll(troubles, LONG_TIMEOUT).toContain("lacks the encryption key of node n2");
    await second.close();
    expect(await readdir(join(nodes.dataDir("n2"), "shards", "0"))).toContain("store-2");
    expect(await leaksIn(nodes.dataDir("n2"))).toBe("");

    const rotated = await nodes.start({ ...joining, ...(await withKeys(nodes, NEW, OLD)) });
    expect(await client.get(MARKER)).toBe(MARKER);
    await expect.poll(() => keyCount(rotated), LONG_TIMEOUT).toBe(2);
  }),
);
