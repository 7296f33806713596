import { expect, test } from "vitest";
import { planNext } from "../../src/cluster/balancer/plan.js";
import { LOWEST_LEVEL } from "../../src/model/map/feature-level.js";
import { clusterOf, OPTIONS } from "./support/layouts.js";

const NEXT_LEVEL = LOWEST_LEVEL + 1;

const raiseTo = (level: number) => ({ type: "step", step: { type: "raise-feature-level", level } });

/** @param commonLevel undefined while a node does not respond */
function planAt(featureLevel: number | undefined, commonLevel?: number, isBalancerPaused = false) {
  const facts = clusterOf({ hosts: "abc" }).facts();
  const map = { ...facts.map, featureLevel, isBalancerPaused };
  return planNext({ ...facts, map, commonLevel }, OPTIONS);
}

test("the level rises once all nodes respond and support more, unless the balancer is paused", () => {
  expect(planAt(LOWEST_LEVEL, NEXT_LEVEL)).toEqual(raiseTo(NEXT_LEVEL));
  expect(planAt(LOWEST_LEVEL, undefined).type).toBe("even");
  expect(planAt(LOWEST_LEVEL, LOWEST_LEVEL).type).toBe("even");
  expect(planAt(LOWEST_LEVEL, NEXT_LEVEL, true).type).toBe("wait");
});

test.each([undefined, 3, 10, 11])("level %s rises despite a silent node and a pause", (level) => {
  expect(planAt(level, undefined, true)).toEqual(raiseTo(LOWEST_LEVEL));
});
