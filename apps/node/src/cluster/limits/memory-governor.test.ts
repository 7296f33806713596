import { ManualClock } from "@titan/bitcask/testing";
import { expect, test, vi } from "vitest";
import { MemoryBudget } from "../../model/memory-budget.js";
import { MemoryGovernor } from "./memory-governor.js";

const MIB = 1024 * 1024;

function setUp() {
  const clock = new ManualClock();
  const deps = {
    clock,
    maxBytes: 1000 * MIB,
    logger: { warn: vi.fn<() => void>() },
    residentBytes: vi.fn(() => 0),
    collectGarbage: vi.fn<() => void>(),
    resizeCaches: vi.fn<(share: number) => void>(),
    peerWriteRate: vi.fn(() => Infinity),
  };
  const governor = new MemoryGovernor(deps);
  governor.start();
  const runAt = (mebibytes: number, ms: number): void => {
    deps.residentBytes.mockReturnValue(mebibytes * MIB);
    for (let at = 0; at < ms; at += 100) clock.advance(100);
  };
  return { ...deps, governor, runAt };
}

test("under memory pressure, caches shrink before writers are throttled, and both recover afterwards", () => {
  const { governor, runAt, resizeCaches } = setUp();
  runAt(740, 1_000);
  expect(governor).toMatchObject({ cacheShare: 1, writeRate: undefined });
  runAt(790, 1_000);
  expect(governor).toMatchObject({ cacheShare: 0.25, writeRate: undefined });
  runAt(870, 100);
  expect(Number(governor.writeRate) / MIB).toBeCloseTo(20);
  runAt(600, 40_000);
  expect(governor.writeRate).toBeUndefined();
  expect(resizeCaches.mock.calls.flat()).toEqual([0.5, 0.25, 0.5, 0.75, 1]);
});

test("memory that is never released neither blocks writes nor triggers constant garbage collection", async () => {
  const { governor, runAt, collectGarbage, logger } = setUp();
  runAt(1200, 30_000);
  expect(collectGarbage).toHaveBeenCalledTimes(4);
  expect(logger.warn).toHaveBeenCalledTimes(1);
  expect(governor.pace(MIB / 2)).toBeUndefined();
  const delayed = governor.pace(64 * MIB);
  expect(() => governor.pace(MIB)).toThrow(
    expect.objectContaining({ code: "OVERLOADED", outcome: "not-applied" }),
  );
  expect(governor.pace(100), "a small write does not wait for large ones").toBeUndefined();
  runAt(1200, 600);
  await delayed;
  expect(governor).toMatchObject({ delayedWrites: 1, rejectedWrites: 1 });
});

test("a failed measurement keeps the last limit", () => {
  const { governor, runAt, residentBytes } = setUp();
  runAt(990, 100);
  residentBytes.mockImplementationOnce(() => {
    throw new Error("EMFILE");
  });
  runAt(100, 100);
  expect(governor.writeRate).toBe(MIB);
  runAt(100, 100);
  expect(governor.writeRate).toBeUndefined();
});

test("a peer's write rate limit throttles this node's writers, but is not reported back to that peer", () => {
  const { governor, runAt, peerWriteRate } = setUp();
  peerWriteRate.mockReturnValue(MIB);
  runAt(100, 1_000);
  expect(peerWriteRate).not.toHaveBeenCalled();
  expect(governor.pace(MIB)).toBeUndefined();
  runAt(100, 100);
  expect(governor.pace(MIB / 2)).toBeUndefined();
  expect(governor.pace(MIB / 2)).toBeInstanceOf(Promise);
  expect(governor.writeRate).toBeUndefined();
});

test("garbage from a burst is collected as the process grows, without waiting for the timer", () => {
  const clock = { monotonicMs: () => 0, schedule: () => () => undefined };
  const state = { residentBytes: 100, collections: 0 };
  const governor = new MemoryGovernor({
    maxBytes: 1000,
    clock,
    logger: { warn: () => undefined },
    residentBytes: () => state.residentBytes,
    collectGarbage: () => (state.collections += 1),
    resizeCaches: () => undefined,
    peerWriteRate: () => Infinity,
  });
  const budget = new MemoryBudget(1000, clock);
  governor.govern([budget]);
  const collections = [400, 600, 600, 650].map((residentBytes) => {
    state.residentBytes = residentBytes;
    budget.add("client", 10);
    return state.collections;
  });
  expect(collections).toEqual([0, 1, 1, 2]);
  // Near the limit, it collects even though the process has not grown.
  state.residentBytes = 660;
  for (let count = 0; count < 8; count++) budget.add("client", 10);
  expect(state.collections).toBe(4);
});
