import assert from "node:assert/strict";
import { SeededRandom } from "@titan/platform/testing";
import { expect, test } from "vitest";
import { AFTER_ALL_KEYS, type TextSpan } from "./sorted-map.js";
import { SpanTree } from "./span-tree.js";

const itemsAt = (tree: SpanTree<number>, key: string): number[] =>
  tree
    .find(key)
    .flatMap((items) => [...items])
    .sort((a, b) => a - b);

test("a span tree finds the same overlaps as a linear search while spans are added and deleted", () => {
  const random = new SeededRandom(1);
  const anyKey = (): string => random.nextInt(64).toString(4);
  const tree = new SpanTree<number>();
  const spans = new Map<number, TextSpan>();
  for (let step = 0; step < 2000; step++) {
    const item = random.nextInt(200);
    const old = spans.get(item);
    if (old === undefined) {
      const span = { from: anyKey(), to: random.nextInt(8) === 0 ? AFTER_ALL_KEYS : anyKey() };
      spans.set(item, span);
      tree.add(span, item);
    } else {
      spans.delete(item);
      tree.delete(old, item);
    }
    const key = anyKey();
    const expected = [...spans].filter(([, { from, to }]) => from <= key && key < to);
    assert.deepEqual(
      itemsAt(tree, key),
      expected.map(([one]) => one).sort((a, b) => a - b),
    );
    const to = anyKey();
    const met: number[] = [];
    tree.some({ from: key, to }, (one) => met.push(one) < 0);
    const overlapping = [...spans].filter(([, span]) => span.from < to && key < span.to);
    assert.deepEqual(new Set(met), new Set(overlapping.map(([one]) => one)));
  }
  for (const [item, span] of spans) tree.delete(span, item);
  expect(tree.isEmpty).toBe(true);
});

test("a span tree stays balanced when spans are added in sorted order", () => {
  const tree = new SpanTree<number>();
  const keyOf = (number: number): string => String(number).padStart(6, "0");
  // Without balancing, the recursion would exhaust the stack.
  for (let at = 30_000; at > 0; at--) tree.add({ from: keyOf(at), to: keyOf(at + 2) }, at);
  expect(itemsAt(tree, keyOf(2))).toEqual([1, 2]);
});
