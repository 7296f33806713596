import { ManualClock } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import { ShardUpkeeper } from "./shard-upkeep.js";

test.each([0, 1])(
  "idle shards look at the same moments, with timers %d ms early",
  async (earlyMs) => {
    const clock = new ManualClock();
    const timersMs = clock.monotonicMs.bind(clock);
    const schedule = clock.schedule.bind(clock);
    let behindMs = 0;
    clock.monotonicMs = () => timersMs() - behindMs;
    clock.schedule = (delayMs, run) =>
      schedule(delayMs - behindMs, () => {
        behindMs = earlyMs;
        run();
      });
    const looks: number[] = [];
    const pass = async (ms: number) => {
      for (let passed = 0; passed < ms; passed += 100) {
        clock.advance(100);
        await new Promise((resolve) => setImmediate(resolve));
        behindMs = 0;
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
  },
);
