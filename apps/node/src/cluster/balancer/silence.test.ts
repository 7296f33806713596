import { expect, test } from "vitest";
import { silenceOf } from "./cluster-balancer.js";

const NODES = [1, 2, 3];

function reports(silent: Readonly<Record<number, readonly (readonly [number, number])[]>>) {
  return new Map(
    Object.entries(silent).map(([node, pairs]) => [Number(node), { silent: new Map(pairs) }]),
  );
}

test("a node that only one peer cannot reach does not count as silent", () => {
  expect(silenceOf(NODES, reports({ 1: [[2, 60_000]], 3: [] }))).toEqual(new Map());
});

test("a node counts as silent for as long as a majority cannot reach it", () => {
  const seen = reports({ 1: [[2, 60_000]], 3: [[2, 45_000]] });
  expect(silenceOf(NODES, seen)).toEqual(new Map([[2, 45_000]]));
});

test("a node's report about itself does not count, and neither do missing reports", () => {
  expect(silenceOf([1, 2, 3, 4, 5], reports({ 1: [[2, 9]], 2: [[2, 9]], 3: [[2, 9]] }))).toEqual(
    new Map(),
  );
});
