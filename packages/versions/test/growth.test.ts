import assert from "node:assert/strict";
import { SeededRandom, seedFrom } from "@titan/platform/testing";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { type ChangeOptions, ORMap, ORSet } from "../src/index.js";
import { checkProperty } from "./check-property.js";

const KEYS = ["milk", "tea"];
const stored = <V>(value: V): V => JSON.parse(JSON.stringify(value)) as V;
const sizeOf = (value: unknown): number => JSON.stringify(value).length;
const random = new SeededRandom(seedFrom(process.env, 1));
/** With its own random source, a change knows nothing of earlier ones, like a new process. */
const newWriter = (): ChangeOptions => ({ random: () => random.nextInt(2 ** 32) / 2 ** 32 });
const WRITERS: [string, () => ChangeOptions][] = [
  ["one writer", () => ({})],
  ["a new writer for each change", newWriter],
];

function repeat<V>(value: V, times: number, change: (value: V, at: number) => V): V {
  for (let at = 0; at < times; at++) value = change(value, at);
  return value;
}

/** A map that is past the size up to which tags are plain. */
const seasoned = () =>
  repeat(ORMap.empty<number[]>(), 20, (map) => ORMap.remove(ORMap.set(map, "old", []), "old"));
const concat = (a: number[], b: number[]): number[] => [...a, ...b].sort((x, y) => x - y);

/** What earlier releases do. */
const released = {
  merge<V>(this: void, a: ORMap<V>, b: ORMap<V>): ORMap<V> {
    const removed = new Map([...a.removed, ...b.removed]);
    const items = new Map([...a.items, ...b.items].filter(([tag]) => !removed.has(tag)));
    const byTag = ([x]: [string, unknown], [y]: [string, unknown]) => (x < y ? -1 : 1);
    return { items: [...items].sort(byTag), removed: [...removed].sort(byTag) };
  },
  set<V>(this: void, map: ORMap<V>, key: string, value: V): ORMap<V> {
    const last = map.items.at(-1);
    const now = () => Math.max(Date.now(), Number.parseInt(last?.[0].slice(0, 9) ?? "0", 36) + 1);
    const replaced = map.items.filter(([, [other]]) => other === key);
    const { items } = ORMap.set(undefined, key, value, { now });
    return released.merge(map, { items, removed: replaced.map(([tag]) => [tag, 0]) });
  },
};

test.each([1, 20])("a map and a set stay small when %i writers keep changing a key", (count) => {
  const writers = Array.from({ length: count }, newWriter);
  const assign = (map: ORMap<number>, at: number) => ORMap.set(map, "tea", at, writers[at % count]);
  const toggle = (set: ORSet<string>, at: number) =>
    (at % 3 === 0 ? ORSet.remove : ORSet.add)(set, "tea", writers[at % count]);
  expect(sizeOf(repeat(ORMap.empty<number>(), 400, assign))).toBeLessThan(3_000);
  expect(sizeOf(repeat(ORSet.empty<string>(), 400, toggle))).toBeLessThan(3_000);
});

test("pruning drops the tombstones of past writers by their age", () => {
  const map = repeat(ORMap.empty<number>(), 200, (old, at) =>
    ORMap.set(old, "tea", at, { ...newWriter(), now: () => at }),
  );
  expect(map.removed).toHaveLength(199);
  expect(ORMap.prune(map, 190).removed).toHaveLength(10);
});

describe.each(WRITERS)("with %s", (_, options) => {
  test("merging a stale copy never restores a removed key, even by way of an older release", () => {
    const copies = [ORMap.set(undefined, "other", -1, options())];
    for (let at = 0; at < 170; at++) copies.push(ORMap.set(copies.at(-1), "tea", at, options()));
    const last = ORMap.remove(copies.at(-1), "tea");
    for (const copy of copies.filter((_, at) => at % 5 === 1)) {
      assert.deepEqual(ORMap.merge(copy, last), last);
      assert.deepEqual(ORMap.entries(released.merge(copy, last)), [["other", -1]]);
    }
    for (const copy of copies.slice(-32)) assert.equal(released.merge(copy, last).items.length, 1);
  });

  test("a concurrent change of another key survives any number of changes", () => {
    const base = seasoned();
    const quiet = ORMap.set(base, "milk", [0], options());
    const busy = repeat(base, 200, (map, at) => ORMap.set(map, "tea", [at], options()));
    expect(ORMap.get(ORMap.merge(quiet, busy), "milk")).toEqual([0]);
  });
});

test("a concurrent assignment survives any number of changes by any number of writers", () => {
  const base = ORMap.set(seasoned(), "tea", [-2]);
  const quiet = ORMap.set(base, "tea", [-1]);
  const later = { now: () => Date.now() + 60_000 };
  const busy = repeat(base, 200, (map, at) => ORMap.set(map, "tea", [at], later));
  const crowded = (writers: number) =>
    repeat(busy, writers, (map) => ORMap.set(map, "tea", [7], newWriter()));
  expect(ORMap.get(ORMap.merge(quiet, busy), "tea", concat)).toEqual([-1, 199]);
  expect(ORMap.get(ORMap.merge(quiet, crowded(300)), "tea", concat)).toEqual([-1, 7]);
});

test("an addition survives the removals of 200 writers that have not seen it", () => {
  const toggle = (set: ORSet<string>) => ORSet.remove(ORSet.add(set, "tea", newWriter()), "tea");
  const base = repeat(ORSet.empty<string>(), 20, toggle);
  const quiet = ORSet.add(base, "tea");
  expect(ORSet.values(ORSet.merge(quiet, repeat(base, 200, toggle)))).toEqual(["tea"]);
});

test("an older release that merges a stale copy and prunes does not restore a removed key", () => {
  const copy = ORMap.set(seasoned(), "tea", [0]);
  const changed = repeat(copy, 100, (map, at) => ORMap.set(map, "tea", [at]));
  const { items, removed } = released.merge(copy, ORMap.remove(changed, "tea"));
  const tomorrow = Date.now() + 86_400_000;
  const pruned = { items, removed: removed.filter(([, time]) => time >= tomorrow) };
  expect(ORMap.has(pruned, "tea")).toBe(false);
  expect(ORMap.prune(pruned, tomorrow)).toEqual(ORMap.empty());
});

const bursts = (lengths: number[]) =>
  fc.array(
    fc.record({
      key: fc.constantFrom(...KEYS),
      length: fc.constantFrom(...lengths),
      kind: fc.constantFrom("own", "fresh", "released", "removal"),
      parents: fc.tuple(fc.nat(100), fc.nat(100), fc.nat(100)),
      time: fc.constantFrom(0, 20, 3_600_000),
    }),
    { maxLength: 8, size: "max" },
  );

test("merging is commutative, associative and idempotent for any writers and any number of writes", async () => {
  // Two branches that each have more tombstones than are kept for older releases.
  const base = seasoned();
  const crowd = (_: unknown, branch: number) =>
    repeat(base, 40, (map) => ORMap.set(map, "tea", [0], { ...newWriter(), now: () => branch }));
  const starts = [base, ...Array.from({ length: 2 }, crowd)];
  await checkProperty(bursts([1, 3, 6]), (list) => {
    const states = [...starts];
    for (const { key, length, kind, parents, time } of list) {
      const [a, b, c] = parents.map((at) => states[at % states.length]!) as [never, never, never];
      const merged = ORMap.merge<number[]>(ORMap.merge(a, b), c);
      assert.deepEqual(ORMap.merge(a, ORMap.merge(c, b)), merged);
      assert.deepEqual(ORMap.merge(merged, a), merged);
      const options = () => ({ now: () => time, ...(kind === "fresh" && newWriter()) });
      const set = kind === "released" ? released.set : ORMap.set;
      const next = repeat(merged, length, (map, at) => set(map, key, [at], options()));
      assert.deepEqual(ORMap.get(next, key, concat), [length - 1]);
      states.push(kind === "removal" ? ORMap.remove(next, key, options()) : next);
    }
  });
});

test("a merge keeps exactly the assignments that no later change observed, even with an older release", async () => {
  await checkProperty(bursts([1, 3]), (list) => {
    const states = [{ map: seasoned(), made: [] as number[], gone: [] as number[] }];
    for (const [id, { key, length, kind, parents, time }] of list.entries()) {
      const chosen = parents.map((at) => states[at % states.length]!);
      const merge = kind === "released" ? released.merge : ORMap.merge;
      const merged = chosen.map(({ map }) => map).reduce((a, b) => merge(a, b));
      const made = [...new Set(chosen.flatMap((state) => state.made))];
      const gone = chosen.flatMap((state) => state.gone);
      const ofKey = made.filter((other) => list[other]?.key === key);
      const alive = ofKey.filter((other) => !gone.includes(other));
      assert.deepEqual(ORMap.get(merged, key, concat) ?? [], concat(alive, []));
      const options = () => ({ now: () => time, ...(kind === "fresh" && newWriter()) });
      const set = kind === "released" ? released.set : ORMap.set;
      const times = kind === "own" ? 12 * length : length;
      const map = repeat(merged, times, (old) => set(old, key, [id], options()));
      const next = { map: stored(map), made: [...made, id], gone: [...gone, ...ofKey] };
      const removal = { ...next, map: ORMap.remove(map, key), gone: [...next.gone, id] };
      states.push(kind === "removal" ? removal : next);
    }
  });
});
