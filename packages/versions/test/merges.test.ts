import assert from "node:assert/strict";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { type ChangeOptions, LWW, ORMap, ORSet, PNCounter } from "../src/index.js";
import type { Merge } from "../src/merges/tag.js";
import { checkProperty } from "./check-property.js";

const KEYS = ["__proto__", "milk", "tea"];
const at = (time: number): ChangeOptions => ({ now: () => time });

interface Change {
  readonly id: number;
  readonly key: string;
  readonly isRemoval: boolean;
  readonly past: readonly Change[];
}

const steps = fc.array(
  fc.record({
    key: fc.constantFrom(...KEYS),
    isRemoval: fc.boolean(),
    parents: fc.tuple(fc.nat(100), fc.nat(100), fc.nat(100)),
    time: fc.constantFrom(0, 1, 3_600_000),
  }),
  { maxLength: 16, size: "max" },
);

/** Each step merges three earlier states, checks the result against its history, and changes it. */
async function checkHistories<V>(
  initial: V,
  merge: Merge<V>,
  apply: (value: V, change: Change, options: ChangeOptions) => V,
  check: (value: V, history: readonly Change[]) => void,
): Promise<void> {
  await checkProperty(steps, (list) => {
    const states = [{ value: initial, history: [] as Change[] }];
    for (const [id, { key, isRemoval, parents, time }] of list.entries()) {
      const chosen = parents.map((index) => states[index % states.length]!);
      const [a, b, c] = chosen.map(({ value }) => value) as [V, V, V];
      const merged = merge(merge(a, b), c);
      assert.equal(JSON.stringify(merge(merge(c, a), merge(b, c))), JSON.stringify(merged));
      const past = [...new Set(chosen.flatMap(({ history }) => history))];
      check(merged, past);
      const change = { id, key, isRemoval, past };
      const next = apply(merged, change, { ...at(time), random: () => ((id * 7) % 17) / 17 });
      states.push({ value: JSON.parse(JSON.stringify(next)) as V, history: [...past, change] });
    }
  });
}

function unobserved(history: readonly Change[]): Change[] {
  return history.filter((change) => !history.some(({ past }) => past.includes(change)));
}

function survivors(history: readonly Change[], key: string): number[] {
  return unobserved(history.filter((change) => change.key === key)).flatMap(({ id, isRemoval }) =>
    isRemoval ? [] : [id],
  );
}

test("a set contains an element exactly if one of its additions was not observed by any removal", async () => {
  await checkHistories(
    ORSet.empty<string>(),
    ORSet.merge,
    (set, { key, isRemoval }, options) => (isRemoval ? ORSet.remove : ORSet.add)(set, key, options),
    (set, history) => {
      const expected = KEYS.filter((key) => survivors(history, key).length > 0);
      assert.deepEqual(ORSet.values(set).sort(), expected);
      assert.deepEqual(
        KEYS.filter((key) => ORSet.has(set, key)),
        expected,
      );
    },
  );
});

test("a map keeps an assignment unless a later change to the same key observed it", async () => {
  const union = (a: number, b: number): number => a | b;
  await checkHistories(
    ORMap.empty<number>(),
    ORMap.merge,
    (map, { id, key, isRemoval }, options) =>
      isRemoval ? ORMap.remove(map, key, options) : ORMap.set(map, key, 1 << id, options),
    (map, history) => {
      const entries = new Map(ORMap.entries(map, union));
      for (const key of KEYS) {
        const expected =
          survivors(history, key).reduce((sum, id) => sum + (1 << id), 0) || undefined;
        assert.equal(ORMap.get(map, key, union), expected);
        assert.equal(entries.get(key), expected);
        assert.equal(ORMap.has(map, key), expected !== undefined);
      }
    },
  );
});

test("a register never holds a replaced value, with equal clocks or clocks an hour apart", async () => {
  await checkHistories<LWW<number>>(
    LWW.set(undefined, -1, at(0)),
    LWW.merge,
    (register, { id }, options) => LWW.set(register, id, options),
    ({ value }, history) =>
      assert.ok(history.length === 0 || unobserved(history).some(({ id }) => id === value)),
  );
});

test("a register keeps the later of two concurrent values", () => {
  expect(LWW.merge(LWW.set(undefined, 1, at(35)), LWW.set(undefined, 2, at(36))).value).toBe(2);
  const map = ORMap.merge(
    ORMap.set(undefined, "k", 2, at(36)),
    ORMap.set(undefined, "k", 1, at(35)),
  );
  expect([ORMap.get(map, "k"), ORMap.entries(map)]).toEqual([2, [["k", 2]]]);
});

test("a map refuses to pick one of concurrent sets, maps or counters without a merge", () => {
  const both = <V>(a: V, b: V) =>
    ORMap.merge(ORMap.set(undefined, "k", a, at(35)), ORMap.set(undefined, "k", b, at(36)));
  const sets = both(ORSet.add(undefined, "a"), ORSet.add(undefined, "b"));
  const maps = both(ORMap.set(undefined, "a", 1), ORMap.set(undefined, "b", 1));
  const counters = both(PNCounter.add(undefined, 1), PNCounter.add(undefined, 2));
  for (const map of [sets, maps, counters] as ORMap<unknown>[]) {
    expect(() => ORMap.get(map, "k")).toThrow(/pass their merge/);
    expect(() => ORMap.entries(map)).toThrow(TypeError);
  }
  expect(PNCounter.value(ORMap.get(counters, "k", PNCounter.merge))).toBe(3);
  expect(ORSet.values(ORMap.get(sets, "k", (_, later) => later))).toEqual(["b"]);
  const post = (id: number) => ({ id, shares: [] });
  expect(ORMap.get(both(post(1), post(2)), "k")).toEqual(post(2));
});

test("a merge removes a set element that both sides contain if each side removed the other's addition", () => {
  const [a, b] = [ORSet.add(undefined, "x"), ORSet.add(undefined, "x")];
  expect(ORSet.values(ORSet.merge(a, b))).toEqual(["x"]);
  const sides = [ORSet.merge(ORSet.remove(a, "x"), b), ORSet.merge(ORSet.remove(b, "x"), a)];
  expect(ORSet.values(sides.reduce(ORSet.merge))).toEqual([]);
});

test("a map key that is removed and set again does not regain its old nested value", () => {
  const old = ORMap.set(undefined, "k", ORSet.add<string>(undefined, "old"));
  const renewed = ORMap.set(ORMap.remove(old, "k"), "k", ORSet.add(undefined, "new"));
  expect(ORSet.values(ORMap.get(ORMap.merge(old, renewed), "k", ORSet.merge))).toEqual(["new"]);
});

test("set elements are compared as JSON, and listed in the order in which they were added", () => {
  const elements = ["1", 1, null, { a: 1, b: { c: 2, d: 3 } }];
  const set = elements.reduce((old, element) => ORSet.add(old, element, at(5)), ORSet.empty());
  expect(ORSet.values(set)).toEqual(elements);
  expect(ORSet.values(ORSet.remove(set, { b: { d: 3, c: 2 }, a: 1 }))).toEqual(["1", 1, null]);
});

test("pruning drops only tombstones older than the cutoff, and saves 40 bytes for each", () => {
  const start = Date.UTC(2030, 0);
  let map = ORMap.empty<number>();
  for (const n of [0, 1, 2]) map = ORMap.set(map, "k", n, at(start + n));
  const pruned = ORMap.prune(map, start + 2);
  expect(pruned).toEqual({ items: map.items, removed: map.removed.slice(1) });
  expect(JSON.stringify(map).length - JSON.stringify(pruned).length).toBe(40);
});

test("values of the wrong type, and elements that JSON cannot represent, are refused", () => {
  for (const other of [null, ["tea"], "{}", {}] as never[]) {
    expect(() => ORSet.add(other, "x")).toThrow(/not created by ORSet/);
    expect(() => ORMap.merge(ORMap.empty(), other)).toThrow(/not created by/);
    expect(() => LWW.set(other, 1)).toThrow(/not created by LWW/);
  }
  for (const element of [undefined, Number.NaN, 1n, new Set([1]), { nested: new Map() }]) {
    expect(() => ORSet.add(undefined, element)).toThrow(TypeError);
  }
  expect(() => ORMap.set(undefined, 1 as never, 1)).toThrow(/must be a string/);
  expect(() => ORMap.set(undefined, "k", undefined)).toThrow(/ORMap.remove/);
  expect(() => ORSet.prune(undefined, undefined as never)).toThrow(/takes a time/);
  expect(() => LWW.set(undefined, 1, at(Number.NaN))).toThrow(RangeError);
});
