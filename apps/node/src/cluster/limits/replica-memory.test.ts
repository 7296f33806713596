import { ManualClock } from "@titan/bitcask/testing";
import { expect, test, vi } from "vitest";
import { MemoryBudget } from "../../model/memory-budget.js";
import { memoryPlanOf, shareBesideReplicas } from "../../model/settings/memory-settings.js";
import { MemoryGovernor } from "./memory-governor.js";

const MIB = 1024 * 1024;

test("the memory of many replicas is taken from caches and calls, with a warning if little is left", () => {
  const plan = memoryPlanOf({}, 512 * MIB);
  const clock = new ManualClock();
  const logger = { warn: vi.fn() };
  const node = { replicas: 0, cacheShare: 1 };
  const governor = new MemoryGovernor({
    clock,
    logger,
    maxBytes: plan.maxBytes,
    residentBytes: () => 0,
    resizeCaches: (share) => (node.cacheShare = share),
    shareBesideReplicas: () => shareBesideReplicas(plan, node.replicas),
    peerWriteRate: () => Infinity,
  });
  const budget = new MemoryBudget(100, clock);
  budget.add("reader", 40);
  governor.govern([budget]);
  governor.start();
  const stateWith = (replicas: number) => {
    node.replicas = replicas;
    clock.advance(100);
    return [node.cacheShare, budget.hasRoom("reader"), logger.warn.mock.calls.length];
  };
  expect(stateWith(16)).toEqual([1, true, 0]);
  expect(stateWith(256)).toEqual([0.75, false, 0]);
  expect(stateWith(1000)).toEqual([0.25, false, 1]);
  expect(stateWith(1024)).toEqual([0.25, false, 1]);
  expect(stateWith(16)).toEqual([1, true, 1]);
  // This reports memory pressure, of which there was none.
  expect(governor.cacheShare).toBe(1);
});
