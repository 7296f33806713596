import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Bitcask } from "@titan/bitcask";
import { TitanClient } from "@titan/client";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import type { RunningNode } from "../src/wiring/running-node.js";
import { withNodes } from "./cluster/support/nodes.js";

const KEYS = Array.from({ length: 600 }, (_, at) => `key${1000 + at}`);
const KEYSPACES = ["raft", "quorum"];
const LONG_TIMEOUT = { timeout: 30_000 };

beforeEach(() => {
  const open = Bitcask.open.bind(Bitcask);
  const small = { memtableEntries: 200 };
  vi.spyOn(Bitcask, "open").mockImplementation((path, options) =>
    open(path, { ...options, ...small }),
  );
});
afterEach(() => void vi.restoreAllMocks());

function clientOf({ address }: RunningNode): TitanClient {
  return new TitanClient({ endpoints: [address], discovery: false });
}

async function fill(node: RunningNode): Promise<void> {
  await using client = clientOf(node);
  await client.admin.createKeyspace("raft");
  await client.admin.createKeyspace("quorum", { quorum: {} });
  for (const name of KEYSPACES)
    await Promise.all(KEYS.map((key) => client.keyspace(name).put(key, "1")));
}

async function expectAllKeys(node: RunningNode): Promise<void> {
  await using client = clientOf(node);
  for (const name of KEYSPACES) {
    const read = () => Promise.all(KEYS.map((key) => client.keyspace(name).get(key)));
    // Errors are retried; a missing value is not.
    expect(await vi.waitFor(read, LONG_TIMEOUT)).toEqual(KEYS.map(() => "1"));
  }
}

const runsIn = (directory: string): string[] => filesIn(directory, ".run");

function filesIn(directory: string, suffix: string): string[] {
  const names = readdirSync(directory, { recursive: true, encoding: "utf8" });
  return names.filter((name) => name.endsWith(suffix)).map((name) => join(directory, name));
}

test("an encrypted cluster changes its index mode node by node, and each node remembers the mode", () =>
  withNodes(async (nodes) => {
    const encryptionKeyFile = nodes.dataDir("keys");
    writeFileSync(encryptionKeyFile, "0123456789abcdef".repeat(4), { mode: 0o600 });
    const peers = [...(await nodes.peers(["n1", "n2", "n3"]))];
    const common = { peers, shards: 1, encryptionKeyFile };
    const running = await nodes.startAll(peers, common);
    await fill(running[0]!);
    for (const [at, index] of [
      [0, "disk"],
      [1, "disk"],

      [0, undefined],
      [1, "memory"],
    ] as const) {
      const nodeId = `n${at + 1}`;
      await running[at]!.close();
      const node = await nodes.start({ ...common, nodeId, index });
      running[at] = node;
      await expectAllKeys(node);
      await expect
        .poll(async () => (await node.status()).store?.keys, LONG_TIMEOUT)
        .toBe(2 * KEYS.length);
      const { store } = await node.status();
      const isOnDisk = index !== "memory";
      expect(store?.keyMemoryBytes === 0).toBe(isOnDisk);
      expect(store?.index?.levels.some(({ runs }) => runs > 0) ?? false).toBe(isOnDisk);
      for (const part of ["shards", "quorum"])
        expect(runsIn(join(nodes.dataDir(nodeId), part)).length > 0).toBe(isOnDisk);
    }
  }));

test.each([{ indexFalsePositiveRate: 0.01 }, { indexFilterBits: 32 }])(
  "the compaction settings and %o reach the stores of both kinds of keyspace",
  (filter) =>
    withNodes(async (nodes) => {
      const tuning = {
        indexCompactionStrategy: "levelled",
        indexLevelGrowth: 3,
        indexMaxLevels: 2,
        ...filter,
      } as const;
      const open = vi.spyOn(Bitcask, "open");
      const node = await nodes.start({ shards: 1, index: "disk", ...tuning });
      await fill(node);
      await expectAllKeys(node);
      for (const part of ["shards", "quorum"])
        expect(open).toHaveBeenCalledWith(
          expect.stringContaining(part),
          expect.objectContaining(tuning),
        );
    }),
);

test("a lone node rebuilds damaged indexes while it runs, and no command sees an absent key", () =>
  withNodes(async (nodes) => {
    const first = await nodes.start({ shards: 1, index: "disk" });
    await fill(first);
    await first.close();
    const warn = vi.fn<(fields: object, message: string) => void>();
    const quiet = (): void => undefined;
    const node = await nodes.start({ logger: { debug: quiet, info: quiet, warn, error: warn } });
    await expect
      .poll(async () => (await node.status()).store?.keys, LONG_TIMEOUT)
      .toBe(2 * KEYS.length);
    for (const path of runsIn(nodes.dataDir("alone")))
      writeFileSync(path, readFileSync(path).fill(7));
    await using client = clientOf(node);
    const counter = client.keyspace("raft");
    // The command is committed before its read fails, so it must take effect after the rebuild.
    await expect(counter.increment("key1300")).rejects.toMatchObject({ outcome: "unknown" });
    const list = async (): Promise<unknown[]> => {
      const keys: unknown[] = [];
      for await (const { key } of client.keyspace("quorum").scan()) keys.push(key);
      return keys;
    };
    expect(await vi.waitFor(list, LONG_TIMEOUT)).toEqual(KEYS);
    expect(await vi.waitFor(() => counter.get("key1300"), LONG_TIMEOUT)).toBe("2");
    await counter.put("key1300", "1");
    await expectAllKeys(node);
    const log = warn.mock.calls.map(([, message]) => message).join("\n");
    expect(log).toContain("index of the quorum store is damaged");
    expect(log).not.toMatch(/lost data|record was removed|salvaged/);
  }));

test("keys beyond --max-key-memory are accepted on disk, and prevent a conversion to memory", () =>
  withNodes(async (nodes) => {
    vi.restoreAllMocks();
    const options = { shards: 1, maxKeyMemory: "1MiB" };
    const node = await nodes.start({ ...options, index: "disk" });
    await using client = clientOf(node);
    for (let round = 0; round < 30; round++)
      await client.batch(KEYS.map((key) => ({ type: "put", key: key + round, value: "1" })));
    await node.close();
    await expect(nodes.start({ ...options, index: "memory" })).rejects.toThrow(
      /180\d\d keys need at least 1.1MiB/,
    );
    for (const path of runsIn(nodes.dataDir("alone"))) rmSync(path);
    await expect(nodes.start({ ...options, index: "memory" })).rejects.toThrow(
      "--max-key-memory is 1.0MiB",
    );
    const again = await nodes.start(options);
    await expect
      .poll(async () => (await again.status()).store)
      .toMatchObject({ keys: 18_000, keyMemoryBytes: 0 });
  }));

test("damaged data prevents a conversion to memory, and a damaged index does not", () =>
  withNodes(async (nodes) => {
    const first = await nodes.start({ shards: 1, index: "disk" });
    await fill(first);
    await first.close();
    for (const part of ["shards", "quorum"]) {
      const directory = join(nodes.dataDir("alone"), part);
      for (const path of [filesIn(directory, ".data")[0]!, filesIn(directory, "manifest")[0]!]) {
        const bytes = readFileSync(path);
        writeFileSync(path, "damaged");
        await expect(nodes.start({ index: "memory" })).rejects.toMatchObject({
          code: "NODE_CONFIG_INVALID",
          message: expect.stringContaining(path),
        });
        writeFileSync(path, bytes);
      }
    }
    for (const path of runsIn(nodes.dataDir("alone"))) rmSync(path);
    await expectAllKeys(await nodes.start({ index: "memory" }));
  }));

test("a key rotation opens the stores in the index mode that is configured for that startup", () =>
  withNodes(async (nodes) => {
    const encryptionKeyFile = nodes.dataDir("keys");
    let node = await nodes.start({ shards: 1 });
    await fill(node);
    let former = "";
    for (const [at, index] of (["disk", undefined, "memory"] as const).entries()) {
      await node.close();
      const key = `${at}123456789abcdef`.repeat(4);
      writeFileSync(encryptionKeyFile, `${key}\n${former}`, { mode: 0o600 });
      former = key;
      const open = vi.mocked(Bitcask.open).mockClear();
      node = await nodes.start({ encryptionKeyFile, index });
      await expectAllKeys(node);
      const modes = open.mock.calls.flatMap(([, options]) =>
        options?.readOnly ? [] : [options?.index],
      );
      expect(new Set(modes)).toEqual(new Set([index ?? "disk"]));
    }
  }));
