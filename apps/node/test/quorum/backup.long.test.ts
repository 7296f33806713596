import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { TitanClient } from "@titan/client";
import {
  type BackupOptions,
  backup,
  readBackup,
  restore,
  verifyBackup,
} from "@titan/client/backup";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { recordKey } from "../../src/quorum/replication/store-keys.js";
import { TestCluster } from "../../src/testing/test-cluster.js";
import { partsOf } from "../../src/wiring/running-node.js";

vi.setConfig({ testTimeout: 180_000, hookTimeout: 180_000 });

const HOUR_MS = 3_600_000;
const directory = mkdtempSync(join(tmpdir(), "titan-quorum-backup-"));
const path = (name: string): string => join(directory, name);
let source: TestCluster;
let client: TitanClient;

function clientOf(cluster: TestCluster): TitanClient {
  return new TitanClient({ endpoints: [cluster.endpoint("n1")], timeoutMs: 60_000 });
}

async function contentsOf(from: TitanClient) {
  const found = [];
  for await (const { key, siblings } of from.quorum("carts").entries({ consistency: "all" })) {
    found.push({
      key,
      siblings: siblings.map(({ ttlMs = 0, ...one }) => ({
        ...one,
        hours: Math.round(ttlMs / HOUR_MS),
      })),
    });
  }
  return found;
}

async function savedIn(name: string): Promise<Record<string, string[] | undefined>> {
  const found: Record<string, string[] | undefined> = {};
  for await (const { key, siblings } of readBackup(path(name))) {
    found[Buffer.from(key).toString()] = siblings
      ?.map(({ value }) => Buffer.from(value).toString())
      .sort();
  }
  return found;
}

/** Fails once a page of the quorum keyspace has been copied. */
function interruptedIn(phase: string): BackupOptions {
  return {
    onProgress: (progress) => {
      if (progress.phase === phase && progress.keys > 100) throw new Error("interrupted");
    },
  };
}

beforeAll(async () => {
  source = await TestCluster.start({ shards: 2, repairInterval: HOUR_MS });
  client = clientOf(source);
  await client.admin.createKeyspace("carts", { quorum: { r: 1, sloppy: true } });
  await client.put("raft", "value");
  const carts = client.quorum("carts", { consistency: "all" });
  await carts.put("cart:1", "tea", { context: "" });
  await carts.put("cart:1", "", { context: "", ttlMs: HOUR_MS });
  await carts.put("cart:1", "milk", { context: "", ttlMs: 5 * HOUR_MS });
  await carts.put("cart:2", "deleted");
  await carts.delete("cart:2");
  const many = Array.from({ length: 1_100 }, (_, at) => ({ key: `item:${at}`, value: `${at}` }));
  await client.keyspace("carts").putMany(many, { consistency: "all" });
  await client.quotas.set("carts", { maxKeys: 5_000 });
});

afterAll(async () => {
  await client.close();
  await source.shutdown();
  rmSync(directory, { recursive: true });
});

test("siblings, TTLs and settings survive a resumed, incremental backup and restore", async () => {
  const secret = { encryptionKey: "a secret of enough length" };
  await expect(
    backup(client, path("full"), { ...secret, ...interruptedIn("backup") }),
  ).rejects.toThrow("interrupted");
  const full = await backup(client, path("full"), { ...secret, resume: true });
  expect(full).toMatchObject({ version: 4, keys: 1_102 });
  await client.keyspace("carts").delete("item:7", { consistency: "all" });
  await client.keyspace("carts").put("item:8", "changed", { consistency: "all" });
  await backup(client, path("next"), { ...secret, base: full });
  const chain = [path("full"), path("next")];
  expect(await verifyBackup(chain, secret)).toMatchObject({ keys: 1_101, changed: 1_100 });

  await using target = await TestCluster.start({ nodes: 1, shards: 3, maxSiblings: 2 });
  await using copy = clientOf(target);
  await expect(restore(copy, chain, { ...secret, ...interruptedIn("restore") })).rejects.toThrow(
    "interrupted",
  );
  expect(await restore(copy, chain, { ...secret, resume: true })).toMatchObject({
    keys: 1_101,
    warnings: [],
  });
  expect(await contentsOf(copy)).toEqual(await contentsOf(client));
  expect(await copy.get("raft")).toBe("value");
  expect(await copy.admin.listKeyspaces()).toEqual(await client.admin.listKeyspaces());
  await expect.poll(() => copy.quotas.list()).toMatchObject([{ maxKeys: 5_000, usedKeys: 1_100 }]);
  await restore(copy, chain, { ...secret, keyspaces: ["carts"], into: "beside" });
  expect(await copy.keyspace("beside").count()).toBe(1_100);
  const { context } = await client.quorum("carts").get("cart:1");
  await expect(copy.quorum("carts").put("cart:1", "v", { context })).rejects.toMatchObject({
    reason: "CONTEXT_INVALID",
  });
  await expect(restore(copy, chain, { ...secret, keyspaces: ["carts"] })).rejects.toMatchObject({
    code: "BACKUP_NOT_EMPTY",
  });
});

test("a restore checks each keyspace first, and drops only the expired siblings", async () => {
  await client.admin.createKeyspace("strict", { quorum: { w: 3 } });
  source.setWallClock(-2 * HOUR_MS);
  await backup(client, path("old"), { prefix: "cart:" });
  source.setWallClock(0);
  await client.admin.dropKeyspace("strict");
  await using target = await TestCluster.start({ nodes: 1, shards: 1 });
  await using copy = clientOf(target);
  await expect(restore(copy, path("old"))).rejects.toThrow(
    "needs 3 replicas, and this cluster has 1",
  );
  expect(await copy.admin.listKeyspaces()).toHaveLength(1);
  await copy.admin.createKeyspace("strict");
  await expect(restore(copy, path("old"))).rejects.toThrow("is a quorum keyspace in the backup");
  await copy.admin.dropKeyspace("strict");
  await copy.admin.createKeyspace("strict", { quorum: true });
  expect((await restore(copy, path("old"))).warnings?.join()).toContain(
    "different quorum settings",
  );
  expect(await contentsOf(copy)).toMatchObject([
    {
      key: "cart:1",
      siblings: [
        { value: "milk", hours: 3 },
        { value: "tea", hours: 0 },
      ],
    },
  ]);
});

test("the largest key that the default limits allow is restored with the default limits", async () => {
  await using cluster = await TestCluster.start({ nodes: 1, shards: 1 });
  await using own = clientOf(cluster);
  await own.admin.createKeyspace("carts", { quorum: true });
  const carts = own.quorum("carts");
  for (let count = 0; count < 4; count += 1)
    await carts.put("big", "x".repeat(2 ** 20), { context: "" });
  await backup(own, path("big"));
  await own.put("first", "page");
  const onProgress = () => own.admin.dropKeyspace("carts");
  await expect(backup(own, path("dropped"), { onProgress })).rejects.toThrow("was dropped");
  await restore(own, path("big"), { keyspaces: ["carts"] });
  expect((await carts.get("big")).values.map(({ length }) => length)).toEqual(
    Array(4).fill(2 ** 20),
  );
});

test("a restore refuses a key that only one replica has, although R is 1", async () => {
  const carts = client.quorum("carts", { consistency: "all" });
  await carts.put("rare", "old");
  await backup(client, path("rare"), { prefix: "rare" });
  await carts.put("rare", "new");
  for (const id of ["n1", "n2"]) {
    const { quorum, map } = partsOf(source.node(id)).cluster;
    const { number } = map.current.keyspaces.find(({ name }) => name === "carts")!;
    await quorum.store.update(recordKey(number, Buffer.from("rare")), () => undefined);
  }
  await expect(restore(client, path("rare"))).rejects.toMatchObject({ code: "BACKUP_NOT_EMPTY" });
  expect((await carts.get("rare")).values).toEqual(["new"]);
});

test("a backup merges all replicas, and warns when some are down", async () => {
  await client.quorum("carts").put("cart:3", "rare", { consistency: "all" });
  for (const id of ["n1", "n2"]) {
    const { quorum, map } = partsOf(source.node(id)).cluster;
    const { number } = map.current.keyspaces.find(({ name }) => name === "carts")!;
    await quorum.store.update(recordKey(number, Buffer.from("cart:3")), () => undefined);
  }
  const onWarning = vi.fn();
  const options = { prefix: "cart:", onWarning };
  const common = { "cart:1": ["", "milk", "tea"] };
  await backup(client, path("three"), options);
  expect(await savedIn("three")).toEqual({ ...common, "cart:3": ["rare"] });
  expect(onWarning).not.toHaveBeenCalled();

  await source.stop("n3");
  await backup(client, path("two"), options);
  expect(onWarning.mock.calls).toEqual([[expect.stringContaining('"carts" are unreachable')]]);
  expect(await verifyBackup(path("two"))).toMatchObject({ incomplete: ["carts"] });
  await using empty = await TestCluster.start({ nodes: 1, shards: 1 });
  await empty.client().admin.createKeyspace("carts", { quorum: {} });
  await expect(restore(empty.client(), path("two"))).rejects.toThrow("--accept-partial");
  await restore(empty.client(), path("two"), { acceptPartial: true });
  expect(await verifyBackup(path("three"))).not.toHaveProperty("incomplete");
  await expect(restore(client, path("rare"), { prefix: "rarer" })).rejects.toThrow(
    'n3 is not responding and may have keys of quorum keyspace "carts"',
  );
  await source.crash("n2");
  await client.quorum("carts").put("cart:4", "alone", { consistency: "one" });
  await backup(client, path("one"), { ...options, stale: true });
  expect(await savedIn("one")).toEqual({ ...common, "cart:4": ["alone"] });
});
