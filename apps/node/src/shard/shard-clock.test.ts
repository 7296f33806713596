import { expect, test } from "vitest";
import { ShardClock } from "./shard-clock.js";

/** A cluster's time that the test sets. */
function timeAt(nowMs: number, isAgreed: boolean) {
  const state = {
    passedMs: 0,
    aheadMs: nowMs,
    isAgreed,
    isGuess: false,
    agreed: Promise.resolve(),
  };
  return Object.assign(state, {
    nowMs: () => state.aheadMs + state.passedMs,
    steadyMs: () => state.passedMs,
  });
}

test("a shard's clock advances from the log's latest time by the elapsed time, and never goes back", () => {
  const time = timeAt(1_000, true);
  const clock = new ShardClock(time, 5_000);
  expect(clock.nowMs()).toBe(5_000);
  time.passedMs += 100;
  expect(clock.nowMs()).toBe(5_100);
  expect(clock.aheadMs).toBe(4_000);
  clock.hear(4_000);
  expect(clock.nowMs()).toBe(5_100);
  clock.hear(6_000);
  time.passedMs += 1;
  expect(clock.nowMs()).toBe(6_001);
});

test("the time for which a replica was closed counts once nodes agree on it, and only once", () => {
  const time = timeAt(9_000, false);
  const clock = new ShardClock(time, 5_000);
  time.passedMs += 10;
  expect(clock.nowMs()).toBe(5_010);
  time.isAgreed = true;
  expect(clock.nowMs()).toBe(9_010);
  // Whatever a node believes later, the replica has seen the time pass.
  time.aheadMs += 1_000_000;
  expect(clock.nowMs()).toBe(9_010);
});

test("a shard's clock ignores an unconfirmed cluster time", () => {
  const time = Object.assign(timeAt(9_000_000, true), { isGuess: true });
  const clock = new ShardClock(time, 5_000);
  expect(clock.nowMs()).toBe(5_000);
  Object.assign(time, { aheadMs: 6_000, isGuess: false });
  expect(clock.nowMs()).toBe(6_000);
});

test.each([true, false])(
  "time that the machine's clock missed is counted once (learned from peers first: %s)",
  (isHeard) => {
    const time = Object.assign(timeAt(5_000, true), { driftMs: 0 });
    const clock = new ShardClock(time, 5_000);
    expect(clock.nowMs()).toBe(5_000);
    if (isHeard) clock.hear(9_000);
    time.driftMs += 4_000;
    expect(clock.nowMs()).toBe(9_000);
  },
);
