/** Release 9eb556e5 runs here itself, and writes the formats that 2b353c36 did not have. */
import { cpSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Bitcask, verify } from "@titan/bitcask";
import { TitanClient, type Versions } from "@titan/client";
import * as backups from "@titan/client/backup";
import { ProcessCluster, withTemporaryDirectory } from "@titan/testkit";
import { expect } from "vitest";
import { withNodes } from "../cluster/support/nodes.js";
import { importSdk, installRelease } from "./install-release.mjs";
import { testWith } from "./release-test.js";
import { withUpgradedCluster } from "./upgraded-cluster.js";

const from = "9eb556e5";
const HOUR_MS = 3_600_000;
const KEYS = ["a", "b", "c", "d", "e", "f"];

testWith(from)(
  "transactions and quorum keyspaces of both SDKs work at every step of a rolling upgrade",
  () =>
    withUpgradedCluster(
      { from, exactlyOnce: true },
      async ({ client, oldClient, level, upgrade, expectNoReturn }) => {
        await expect.poll(level).toBe(6);
        await oldClient.admin.createKeyspace("q", { quorum: true });
        let count = 0;
        const use = async () => {
          for (const sdk of [oldClient, client]) {
            await sdk.transaction(async (tx) => {
              for (const key of KEYS) tx.put(key, String(Number((await tx.get(key)) ?? 0) + 1));
            });
            const expected = String(++count);
            expect(await sdk.getMany(KEYS, { consistent: true })).toEqual(KEYS.map(() => expected));
            await sdk.keyspace("q").put(expected, expected, { ttlMs: HOUR_MS });
            const written = Array.from({ length: count }, (_, at) => String(at + 1));
            expect(await sdk.keyspace("q").getMany(written)).toEqual(written);
          }
        };
        await upgrade(use);
        await expectNoReturn();
      },
    ),
);

testWith(from).each([
  ["terminate", "memory"],
  ["kill", "disk"],
] as const)(
  "an encrypted node keeps transactions and quorum records after %s with the %s index, and its backup restores",
  (end, index) =>
    withTemporaryDirectory("titan-release", async (directory) => {
      const release = installRelease(from, directory);
      const sdk = await importSdk(from);
      const [encryptionKeyFile, backup] = [join(directory, "key"), join(directory, "backup")];
      writeFileSync(encryptionKeyFile, "ab".repeat(32), { mode: 0o600 });
      const args = ["--shards", "2", "--index", index, "--encryption-key-file", encryptionKeyFile];
      const cluster = await ProcessCluster.start({
        script: release.server,
        directory,
        nodes: 1,
        args,
      });
      const old = cluster.nodes[0]!;
      let context: Versions<string>["context"];
      try {
        await cluster.listening();
        await using client = new sdk.TitanClient({ endpoints: [old.address], timeoutMs: 60_000 });
        await client.transaction((tx) => {
          for (const key of KEYS) tx.put(key, key, { ttlMs: HOUR_MS });
        });
        await client.admin.createKeyspace("q", { quorum: true });
        const quorum = client.quorum("q");
        ({ context } = await quorum.get("cart"));
        for (const value of ["tea", "milk"]) await quorum.put("cart", value, { context });
        ({ context } = await quorum.get("cart"));
        await quorum.put("gone", "soon");
        await quorum.delete("gone");
        await sdk.backup(client, backup);
        await old.process[end]();
      } finally {
        await cluster.close();
      }

      const expectData = async (client: TitanClient) => {
        expect(await client.getMany(KEYS, { consistent: true })).toEqual(KEYS);
        expect((await client.getEntry("a"))?.ttlMs).toBeGreaterThan(HOUR_MS / 2);
        const { values } = await client.quorum("q").get("cart");
        expect(values.toSorted()).toEqual(["milk", "tea"]);
        expect(await client.keyspace("q").get("gone")).toBeUndefined();
      };
      await withNodes(async (nodes) => {
        const filter = (path: string) => !/[/\\]lock[^/\\]*$/.test(path);
        cpSync(join(directory, old.id), nodes.dataDir(old.id), { recursive: true, filter });
        const node = await nodes.start({ nodeId: old.id, encryptionKeyFile, index });
        await using client = new TitanClient({ endpoints: [node.address], timeoutMs: 60_000 });
        await expectData(client);
        // A context that the release handed out still replaces what it has seen.
        await client.quorum("q").put("cart", "both", { context });
        expect((await client.quorum("q").get("cart")).values).toEqual(["both"]);
      });
      await withNodes(async (nodes) => {
        const node = await nodes.start({ nodeId: "restored" });
        await using client = new TitanClient({ endpoints: [node.address], timeoutMs: 60_000 });
        await backups.restore(client, backup);
        await expectData(client);
      });
    }),
);

testWith(from).each([
  ["memory", /image|index/],
  ["disk", /\.run/],
] as const)("a store with the %s index opens", (index, files) =>
  withTemporaryDirectory("titan-release", async (directory) => {
    const old = (await import(installRelease(from, directory).store)) as {
      Bitcask: typeof Bitcask;
    };
    const path = join(directory, "store");
    const options = { index, minImagedKeys: 0, dataFileMaxBytes: 8192, sync: "never" } as const;
    const keys = Array.from({ length: 500 }, (_, at) => `key-${1000 + at}`);
    const db = await old.Bitcask.open(path, options);
    for (const key of keys) await db.put(key, key, { ttlMs: HOUR_MS });
    await db.merge({ all: true });
    await db.deleteRange({ prefix: "key-10" });
    await db.close();
    expect(readdirSync(path).join()).toMatch(files);

    expect(await verify(path)).toMatchObject({ ok: true });
    await using today = await Bitcask.open(path, options);
    const found = [];
    for await (const { key } of today.entries()) found.push(String(Buffer.from(key)));
    expect(found).toEqual(keys.slice(100));
  }),
);
