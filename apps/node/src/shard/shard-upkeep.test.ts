import { ManualClock } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import { ShardUpkeeper } from "./shard-upkeep.js";

test("idle shards look at the same moments, whenever they were opened", async () => {
  const clock = new ManualClock();
  const looks: number[] = [];
  const pass = async (ms: number) => {
    for (let passed = 0; passed < ms; passed += 100) {
      clock.advance(100);
      await new Promise((resolve) => setImmediate(resolve));
    }
  };
  const upkeepers = [];
  for (let shard = 0; shard < 4; shard++) {
    const upkeeper = new ShardUpkeeper({
      clock,
      now: () => clock.wallMs(),
      isLeader: () => true,
      earliestDueMs: () => Infinity,
      keyspacesToClear: () => {
        looks.push(clock.monotonicMs());
        return [];
      },
      propose: () => Promise.reject(new Error("nothing is due")),
    });
    upkeepers.push(upkeeper);
    await pass(700);
  }
  looks.length = 0;
  await pass(15_000);
  for (const upkeeper of upkeepers) upkeeper.stop();
  expect(looks).toHaveLength(4 * 3);
  expect(new Set(looks).size).toBe(3);
});
