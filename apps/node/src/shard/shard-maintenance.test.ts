import { ManualClock } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import { ShardMaintainer } from "./shard-maintenance.js";

test.each([0, 1])(
  "idle shards run their checks at the same moments, with timers %d ms early",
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
    const maintainers = [];
    for (let shard = 0; shard < 4; shard++) {
      const maintainer = new ShardMaintainer({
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
      maintainers.push(maintainer);
      await pass(700);
    }
    looks.length = 0;
    await pass(15_000);
    for (const maintainer of maintainers) maintainer.stop();
    expect(looks).toHaveLength(4 * 3);
    expect(new Set(looks).size).toBe(3);
  },
);
