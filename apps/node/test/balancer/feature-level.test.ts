import { expect, test } from "vitest";
import { planNext } from "../../src/cluster/balancer/plan.js";
import { FEATURE_LEVEL, LOWEST_LEVEL } from "../../src/model/map/feature-level.js";
import { clusterOf, OPTIONS } from "./support/layouts.js";

const RAISE = { type: "step", step: { type: "raise-feature-level", level: FEATURE_LEVEL } };

/** @param commonLevel undefined while a node does not respond */
function planAt(featureLevel: number | undefined, commonLevel?: number, isBalancerPaused = false) {
  const facts = clusterOf({ hosts: "abc" }).facts();
  const map = { ...facts.map, featureLevel, isBalancerPaused };
  return planNext({ ...facts, map, commonLevel }, OPTIONS);
}

test("level 11 rises once all nodes respond and support more, unless the balancer is paused", () => {
  expect(planAt(LOWEST_LEVEL, FEATURE_LEVEL)).toEqual(RAISE);
  expect(planAt(LOWEST_LEVEL, undefined).type).toBe("even");
  expect(planAt(LOWEST_LEVEL, LOWEST_LEVEL).type).toBe("even");
  expect(planAt(LOWEST_LEVEL, FEATURE_LEVEL, true).type).toBe("wait");
});

test.each([undefined, 3, 10])("level %s rises despite a silent node and a pause", (level) => {
  expect(planAt(level, undefined, true)).toEqual(RAISE);
});
