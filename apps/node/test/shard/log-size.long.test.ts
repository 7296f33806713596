/** The size of a shard's log with the server's own compaction settings. */
import { expect, test } from "vitest";
import { groupOfShard } from "../../src/model/map/cluster-map.js";
import { newWorld, nodeOf, others } from "../support/shard-calls.js";

const VALUE = "v".repeat(1_000_000);
/** How many such values take 128 MiB. */
const MAX_ENTRIES = 135;

test("the log holds about 128 MiB at most while a member is down", async () => {
  const world = newWorld();
  await world.found(3);
  const leader = await world.leader();
  await world.kill(nodeOf(world, others(world, leader)[0]!));
  await world.run(5_000);
  const log = world.node(nodeOf(world, leader)).log.storage(groupOfShard(0));
  const lengths: number[] = [];
  while (lengths.length < 200) {
    await world.put("key", VALUE);
    await world.run(30);
    lengths.push(log.lastIndex() - log.firstIndex() + 1);
  }
  expect(Math.max(...lengths)).toBeGreaterThan(MAX_ENTRIES / 2);
  expect(Math.max(...lengths)).toBeLessThanOrEqual(MAX_ENTRIES + 5);
});
