import { expect, test } from "vitest";
import { treeEntryOf } from "../../src/quorum/repair/tree-entry.js";

const value = { value: Buffer.of(), writeId: Buffer.of(), writtenAtMs: 0, expiresAtMs: undefined };

function hashOf(key: string, counters: Record<string, number>, live: string): number {
  const context = new Map(Object.entries(counters));
  const siblings = Array.from(live, (actor) => ({
    dot: { actor, counter: counters[actor] ?? 0 },
    value,
  }));
  return treeEntryOf(key, { context, siblings }).hash;
}

test("the hash is the same on every node and in every release", () => {
  expect(hashOf("00ff", { b: 2, a: 1 }, "a")).toBe(hashOf("00ff", { a: 1, b: 2 }, "a"));
  expect(hashOf("00ff", { a: 1, b: 2 }, "a")).toMatchInlineSnapshot(`2280728500105273`);
});

test("similar records have different hashes", () => {
  const hashes: number[] = [];
  for (let at = 0; at < 4096; at++) {
    const counters = { a: 1 + (at & 31), b: 1 + ((at >> 5) & 31) };
    for (const live of ["", "a", "b", "ab"]) hashes.push(hashOf(`0${at >> 10}`, counters, live));
  }
  expect(new Set(hashes).size).toBe(hashes.length);
});
