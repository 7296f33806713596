import { Bitcask } from "@titan/bitcask";
import { FakeMachine, MemoryFileSystem } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import { settingsSchema } from "../model/settings/settings.js";
import { resolveShardOptions, storeOptions } from "../shard/shard-options.js";
import { shardOptionsOf } from "./open-data.js";
import { nodePorts } from "./store-ports.js";

test("the stores of a node share one cache of --cache-bytes", async () => {
  const processes = new FakeMachine().start(1);
  const ports = { ...nodePorts(), processes, fileSystem: new MemoryFileSystem() };
  const shard = shardOptionsOf(settingsSchema.parse({ cacheBytes: "64KiB" }), undefined);
  await using one = await Bitcask.open("/one", storeOptions(resolveShardOptions(shard), ports));
  await using two = await Bitcask.open("/two", storeOptions(resolveShardOptions(shard), ports));
  const keys = Array.from({ length: 200 }, (_, at) => `${at}`);
  for (const db of [one, two]) {
    await db.batch(keys.map((key) => ({ type: "put", key, value: Buffer.alloc(500) })));
    for (const key of keys) db.getSync(key);
  }
  const cached = one.stats().cache.bytes + two.stats().cache.bytes;
  expect(cached).toBeGreaterThan(40_000);
  expect(cached).toBeLessThanOrEqual(65_536);
});
