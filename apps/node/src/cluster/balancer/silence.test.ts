import { expect, test } from "vitest";
import { silenceOf } from "./cluster-balancer.js";

const NODES = [1, 2, 3];

function reports(silent: Readonly<Record<number, readonly (readonly [number, number])[]>>) {
  return new Map(
    Object.entries(silent).map(([node, pairs]) => [Number(node), { silent: new Map(pairs) }]),
  );
}

test("a node out of one node's reach alone is not gone", () => {
  expect(silenceOf(NODES, reports({ 1: [[2, 60_000]], 3: [] }))).toEqual(new Map());
});

test("a node that a majority has no answer from is gone for as long as that is so", () => {
  const seen = reports({ 1: [[2, 60_000]], 3: [[2, 45_000]] });
  expect(silenceOf(NODES, seen)).toEqual(new Map([[2, 45_000]]));
});

test("what a node says of itself does not count, nor does the silence of those that do not answer", () => {
  expect(silenceOf([1, 2, 3, 4, 5], reports({ 1: [[2, 9]], 2: [[2, 9]], 3: [[2, 9]] }))).toEqual(
    new Map(),
  );
});
