import { Bitcask } from "@titan/bitcask";
import { resizeCacheGroup } from "@titan/bitcask/internal";
import { FakeMachine, MemoryFileSystem } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import { settingsSchema } from "../model/settings/settings.js";
import { nodePorts } from "../model/store-ports.js";
import { resolveShardOptions, storeOptions } from "../shard/shard-options.js";
import { shardOptionsOf } from "./open-data.js";

test("the stores of a node share one cache of --cache-bytes", async () => {
  const processes = new FakeMachine().start(1);
  const ports = { ...nodePorts(), processes, fileSystem: new MemoryFileSystem() };
  const shard = shardOptionsOf(settingsSchema.parse({ cacheBytes: "64KiB" }), undefined);
  await using one = await Bitcask.open("/one", storeOptions(resolveShardOptions(shard), ports));
  await using two = await Bitcask.open("/two", storeOptions(resolveShardOptions(shard), ports));
  const keys = Array.from({ length: 200 }, (_, at) => `${at}`);
  for (const db of [one, two]) {
    await db.batch(keys.map((key) => ({ type: "put", key, value: Buffer.alloc(500) })));
    // A shared cache takes most values at their second read.
    for (const key of keys.flatMap((one) => [one, one])) db.getSync(key);
  }
  const cached = one.stats().cache.bytes + two.stats().cache.bytes;
  expect(cached).toBeGreaterThan(40_000);
  expect(cached).toBeLessThanOrEqual(65_536);
});

test("the shared cache shrinks, and grows back to no more than --cache-bytes", async () => {
  const processes = new FakeMachine().start(1);
  const ports = { ...nodePorts(), processes, fileSystem: new MemoryFileSystem() };
  const shard = shardOptionsOf(settingsSchema.parse({ cacheBytes: "8MiB" }), undefined);
  await using db = await Bitcask.open("/one", storeOptions(resolveShardOptions(shard), ports));
  const keys = Array.from({ length: 1200 }, (_, at) => `${at}`);
  await db.batch(keys.map((key) => ({ type: "put", key, value: Buffer.alloc(8000) })));
  const cached = [8, 4, 100].map((mebibytes) => {
    resizeCacheGroup(shard.store?.cacheGroup ?? {}, mebibytes * 2 ** 20);
    expect(db.stats().cache.bytes).toBeLessThan(mebibytes * 2 ** 20);
    // A shared cache takes most values at their second read.
    for (const key of keys.flatMap((one) => [one, one])) db.getSync(key);
    return Math.ceil(db.stats().cache.bytes / 2 ** 20);
  });
  expect(cached).toEqual([8, 4, 8]);
});
