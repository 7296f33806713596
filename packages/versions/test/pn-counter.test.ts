import fc from "fast-check";
import { expect, test } from "vitest";
import { ORSet, PNCounter } from "../src/index.js";
import { checkProperty } from "./check-property.js";

const stored = (counter: PNCounter): PNCounter => JSON.parse(JSON.stringify(counter)) as PNCounter;
const MAX = Number.MAX_SAFE_INTEGER;

test("every copy has the sum of the changes that it has seen, however copies fork and merge", () => {
  const step = fc.tuple(fc.nat(), fc.nat(), fc.option(fc.integer({ min: -9, max: 9 })));
  checkProperty(fc.array(step, { maxLength: 40 }), (steps) => {
    const first = { counter: PNCounter.empty(), seen: new Map<number, number>() };
    const copies = [first];
    for (const [at, [from, other, amount]] of steps.entries()) {
      const a = copies[from % copies.length] ?? first;
      const b = copies[other % copies.length] ?? first;
      const merged = PNCounter.merge(a.counter, b.counter);
      expect(PNCounter.merge(b.counter, a.counter)).toEqual(merged);
      expect(PNCounter.merge(merged, a.counter)).toEqual(merged);
      const counter = stored(amount === null ? merged : PNCounter.add(a.counter, amount));
      const seen = new Map([...a.seen, ...(amount === null ? b.seen : [[at, amount] as const])]);
      expect(PNCounter.value(counter)).toBe([...seen.values()].reduce((x, y) => x + y, 0));
      copies.push({ counter, seen });
    }
  });
});

test("its size follows the number of concurrent changes, not that of all changes", () => {
  let counter = PNCounter.empty();
  for (let round = 0; round < 100; round++) {
    const forks = [1, 2, -1].map((amount) => stored(PNCounter.add(counter, amount)));
    counter = forks.reduce(PNCounter.merge);
  }
  expect(PNCounter.value(counter)).toBe(200);
  expect(counter.shares).toHaveLength(3);
});

test("a writer never continues the share of another", () => {
  const [east, west] = [{ random: () => 0.25 }, { random: () => 0.5 }];
  const start = PNCounter.add(undefined, 1, east);
  const merged = PNCounter.merge(PNCounter.add(start, 10, west), PNCounter.add(start, 100, east));
  expect(PNCounter.value(merged)).toBe(111);
});

test("it is never rounded, and can come back into range", () => {
  const full = PNCounter.add(undefined, MAX);
  expect(() => PNCounter.add(full)).toThrow(RangeError);
  const over = PNCounter.merge(full, PNCounter.add(undefined, 5));
  expect(() => PNCounter.value(over)).toThrow(RangeError);
  expect(PNCounter.value(PNCounter.add(PNCounter.add(over, -1), -5))).toBe(MAX - 1);
});

test("wrong arguments are refused", () => {
  for (const amount of [0.5, Number.NaN, Infinity, 2 ** 53])
    expect(() => PNCounter.add(undefined, amount)).toThrow(RangeError);
  expect(() => PNCounter.add(undefined, "1" as never)).toThrow(TypeError);
  for (const wrong of [5, null, ORSet.empty(), { shares: [["a", 1, "2"]] }])
    expect(() => PNCounter.value(wrong as never)).toThrow(/must be a PNCounter/);
});
