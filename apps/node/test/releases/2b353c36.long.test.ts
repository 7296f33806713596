/** Release 2b353c36 runs here itself, and writes the formats that e77ed7d did not have. */
import { cpSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Bitcask, deflateCodec, restore, verify } from "@titan/bitcask";
import { TitanClient } from "@titan/client";
import { backup } from "@titan/client/backup";
import { ProcessCluster, withTemporaryDirectory } from "@titan/testkit";
import { expect, vi } from "vitest";
import { FEATURE_LEVEL } from "../../src/model/map/feature-level.js";
import { withNodes } from "../cluster/support/nodes.js";
import { importSdk, installRelease } from "./install-release.mjs";
import { testWith } from "./release-test.js";
import { withUpgradedCluster } from "./upgraded-cluster.js";

const from = "2b353c36";
const HOUR_MS = 3_600_000;

testWith(from)(
  "a rolling upgrade loses no call, and can be undone until the feature level rises",
  () =>
    withUpgradedCluster(
      { from, exactlyOnce: true },
      async ({ directory, nodes, client, oldClient, level, replace, expectNoReturn }) => {
        const first = nodes[0]!;
        await expect.poll(level).toBe(3);
        await client.admin.pauseBalancer();
        for (const node of nodes) await replace(node, "today");
        // A backup must log nothing that prevents the rollback.
        await backup(client, join(directory, "backup"));
        await replace(first, from);
        expect(level()).toBe(3);
        const keys = ["a", "b", "c", "d", "e", "f"];
        const puts = keys.map((key) => ({ type: "put", key, value: key }) as const);
        await expect(oldClient.batch(puts)).rejects.toMatchObject({ reason: "CROSS_SHARD" });

        await replace(first, "today");
        await expect(client.transaction((tx) => tx.put("a", "1"))).rejects.toThrow("level 6");
        await client.admin.resumeBalancer();
        await expect.poll(level).toBe(FEATURE_LEVEL);
        // The other nodes learn of the level a moment later.
        await vi.waitFor(() => oldClient.batch(puts));
        const txn = await oldClient.txn({ if: [{ key: "a", value: "a" }], then: puts });
        expect(txn.succeeded).toBe(true);
        expect(await client.getMany(keys, { consistent: true })).toEqual(keys);
        await expectNoReturn();
      },
    ),
);

testWith(from).each(["terminate", "kill"] as const)(
  "an encrypted node keeps its users, quotas, holds and transaction results after %s",
  (end) =>
    withTemporaryDirectory("titan-release", async (directory) => {
      const release = installRelease(from, directory);
      const sdk = await importSdk(from);
      const encryptionKeyFile = join(directory, "key");
      writeFileSync(encryptionKeyFile, "ab".repeat(32), { mode: 0o600 });
      const args = ["--shards", "2", "--encryption-key-file", encryptionKeyFile];
      const cluster = await ProcessCluster.start({
        script: release.server,
        directory,
        nodes: 1,
        args,
      });
      const old = cluster.nodes[0]!;
      let token: string;
      try {
        await cluster.listening();
        const options = { endpoints: [old.address], timeoutMs: 60_000 };
        await using client = new sdk.TitanClient(options);
        await client.putMany(["job/1", "job/2", "gone/1", "n"].map((key) => ({ key, value: "9" })));
        await client.take({ prefix: "job/1", holdMs: HOUR_MS });
        await client.deleteRange({ prefix: "gone/" });
        await client.expire("job/2", HOUR_MS);
        await client.quotas.set("default", { maxKeys: 1000 });
        await client.access.createUser("ada", { roles: ["admin"] });
        ({ token } = await client.access.createToken("ada"));
        await using admin = new sdk.TitanClient({ ...options, token, values: "json" });
        await admin.access.setMode("on");
        // That release compared bytes, so 9 > 30. Replaying its log must give the same result.
        await admin.txn({
          if: [{ key: "n", value: 30, is: "greater" }],
          then: [{ type: "put", key: "n", value: 1 }],
        });
        await old.process[end]();
      } finally {
        await cluster.close();
      }

      await withNodes(async (nodes) => {
        const filter = (path: string) => !/[/\\]lock[^/\\]*$/.test(path);
        cpSync(join(directory, old.id), nodes.dataDir(old.id), { recursive: true, filter });
        const node = await nodes.start({ nodeId: old.id, encryptionKeyFile });
        const options = { endpoints: [node.address], timeoutMs: 60_000 };
        await using stranger = new TitanClient(options);
        await expect(stranger.get("n")).rejects.toMatchObject({ reason: "UNAUTHENTICATED" });
        await using admin = new TitanClient({ ...options, token });
        expect(await admin.getMany(["n", "job/1", "gone/1"])).toEqual(["1", "9", undefined]);
        expect((await admin.getEntry("job/2"))?.ttlMs).toBeGreaterThan(HOUR_MS / 2);
        expect(await admin.take({ prefix: "job/", limit: 5 })).toMatchObject([{ key: "job/2" }]);
        expect(await admin.quotas.list()).toMatchObject([{ maxKeys: 1000 }]);
      });
    }),
);

testWith(from).each([
  ["plain", {}],
  ["encrypted", { encryption: { keyId: 7, key: Buffer.alloc(32, 1) } }],
])("a store with an index image opens, and its backup restores: %s", (_name, options) =>
  withTemporaryDirectory("titan-release", async (directory) => {
    const old = (await import(installRelease(from, directory).store)) as {
      Bitcask: typeof Bitcask;
    };
    const [written, restored] = [join(directory, "written"), join(directory, "restored")];
    const common = {
      ...options,
      values: "json",
      minImagedKeys: 0,
      dataFileMaxBytes: 8192,
    } as const;
    const entries = Array.from({ length: 500 }, (_, at) => ({
      key: `key-${1000 + at}`,
      value: { at, text: "x".repeat(at) },
    }));
    const compression = { codec: deflateCodec(), minBytes: 100 };
    const db = await old.Bitcask.open(written, { ...common, compression, sync: "never" });
    for (const { key, value } of entries) await db.put(key, value, { ttlMs: HOUR_MS });
    await db.merge({ all: true });
    await db.deleteRange({ prefix: "key-10" });
    await restore(db.backup(), restored);
    await db.close();
    expect(readdirSync(written).join()).toMatch(/image|index/);

    for (const path of [written, restored]) {
      expect(await verify(path, options)).toMatchObject({ ok: true });
      await using today = await Bitcask.open(path, common);
      const found = [];
      for await (const { key, value } of today.entries()) found.push({ key, value });
      expect(found).toEqual(entries.slice(100));
    }
  }),
);
