import { ManualClock } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import { decodeCommand, encodeResult } from "./commands/command-codec.js";
import { ShardMaintainer } from "./shard-maintenance.js";

const STEPS = 5;

/** Runs a leader for three seconds in which keys expire all the time. */
async function maintain(hasExpiryBacklog: boolean, steps: { trim: number; drop: number }) {
  const clock = new ManualClock();
  const proposed: string[] = [];
  let looks = 0;
  const maintainer = new ShardMaintainer({
    clock,
    now: () => clock.wallMs(),
    isLeader: () => true,
    earliestDueMs: () => 0,
    trimDueMs: () => (steps.trim > 0 ? 0 : Infinity),
    keyspacesToClear: () => {
      looks += 1;
      return steps.drop > 0 ? [2] : [];
    },
    async propose(command) {
      const { type } = decodeCommand(command).body;
      proposed.push(type);
      await new Promise<void>((resolve) => clock.schedule(10, resolve));
      if (type === "expire") return encodeResult({ type, isMore: hasExpiryBacklog });
      if (type === "drop-keyspace") return encodeResult({ type, isMore: --steps.drop > 0 });
      return encodeResult({ type: "trim", isMore: --steps.trim > 0 });
    },
  });
  for (let passedMs = 0; passedMs < 3_000; passedMs += 10) {
    clock.advance(10);
    await new Promise((resolve) => setImmediate(resolve));
  }
  maintainer.stop();
  return { proposed, looks };
}

test.each([false, true])("all kinds of maintenance take turns (backlog: %s)", async (backlog) => {
  const { proposed } = await maintain(backlog, { trim: STEPS, drop: STEPS });
  const turns = Array.from({ length: STEPS }, () => ["trim", "expire", "drop-keyspace"]).flat();
  expect(proposed.slice(0, turns.length)).toEqual(turns);
  expect(new Set(proposed.slice(turns.length))).toEqual(new Set(["expire"]));
});

test("constant expiries cause one search a second for keys of dropped keyspaces", async () => {
  const { proposed, looks } = await maintain(false, { trim: 0, drop: 0 });
  expect(proposed.length).toBeGreaterThan(50);
  expect(looks).toBe(3);
});
