import { SeededRandom, seedFrom } from "@titan/platform/testing";
import * as fc from "fast-check";
import { expect, onTestFinished, test, vi } from "vitest";
import { ORSet, PNCounter } from "../src/index.js";
import { checkProperty } from "./check-property.js";

const stored = (counter: PNCounter): PNCounter => JSON.parse(JSON.stringify(counter)) as PNCounter;
const MAX = Number.MAX_SAFE_INTEGER;

test("each copy of a counter equals the sum of the changes that it has seen, however copies fork and merge", async () => {
  const step = fc.tuple(fc.nat(), fc.nat(), fc.option(fc.integer({ min: -9, max: 9 })));
  await checkProperty(fc.array(step, { maxLength: 40 }), (steps) => {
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

test("a counter's size grows with the number of concurrent changes, not with the total number of changes", () => {
  let counter = PNCounter.empty();
  for (let round = 0; round < 100; round++) {
    const forks = [1, 2, -1].map((amount) => stored(PNCounter.add(counter, amount)));
    counter = forks.reduce(PNCounter.merge);
  }
  expect(PNCounter.value(counter)).toBe(200);
  expect(counter.shares).toHaveLength(3);
});

test("concurrent additions by two writers to copies of one counter are both counted after a merge", () => {
  const [east, west] = [{ random: () => 0.25 }, { random: () => 0.5 }];
  const start = PNCounter.add(undefined, 1, east);
  const merged = PNCounter.merge(PNCounter.add(start, 10, west), PNCounter.add(start, 100, east));
  expect(PNCounter.value(merged)).toBe(111);
});

test("a counter outside the safe integer range throws instead of rounding, and can be brought back into range", () => {
  const full = PNCounter.add(undefined, MAX);
  expect(() => PNCounter.add(full)).toThrow(RangeError);
  const over = PNCounter.merge(full, PNCounter.add(undefined, 5));
  expect(() => PNCounter.value(over)).toThrow(RangeError);
  expect(PNCounter.value(PNCounter.add(PNCounter.add(over, -1), -5))).toBe(MAX - 1);
});

test("counter functions reject invalid arguments", () => {
  for (const amount of [0.5, Number.NaN, Infinity, 2 ** 53])
    expect(() => PNCounter.add(undefined, amount)).toThrow(RangeError);
  expect(() => PNCounter.add(undefined, "1" as never)).toThrow(TypeError);
  for (const wrong of [5, null, ORSet.empty(), { shares: [["a", 1, "2"]] }])
    expect(() => PNCounter.value(wrong as never)).toThrow(/must be a PNCounter/);
});

const random = new SeededRandom(seedFrom(process.env, 1));
let nowMs = 1_000;
/** Each random function stands for a process. */
const newProcess = (writer: string) => ({
  writer,
  now: () => ++nowMs,
  random: () => random.nextInt(2 ** 32) / 2 ** 32,
});

function afterRestarts(start: PNCounter | undefined, count: number, writer: string): PNCounter {
  let counter = start ?? PNCounter.empty();
  for (let at = 0; at < count; at++)
    counter = stored(PNCounter.add(counter, 1, newProcess(writer)));
  return counter;
}

function captureWarnings(): string[] {
  const warnings: string[] = [];
  const warn = vi.spyOn(process, "emitWarning").mockImplementation((text) => {
    warnings.push(String(text));
  });
  onTestFinished(() => warn.mockRestore());
  return warnings;
}

test("a counter does not grow with each restart of a named writer, even with concurrent changes", () => {
  const warnings = captureWarnings();
  const longLived = newProcess("a");
  let counter = PNCounter.empty();
  for (let round = 0; round < 100; round++) {
    const writers = [newProcess("a"), newProcess("a"), longLived, newProcess("a/b")];
    counter = writers.map((one) => stored(PNCounter.add(counter, 1, one))).reduce(PNCounter.merge);
  }
  expect(PNCounter.value(counter)).toBe(400);
  expect(counter.shares.length).toBeLessThan(75);
  expect(warnings).toEqual([]);
});

test("a named writer's change to a stale or empty copy of a counter is counted by forceMerge", () => {
  const stale = afterRestarts(undefined, 5, "stale");
  const current = afterRestarts(stale, 95, "stale");
  for (const copy of [stale, undefined]) {
    const changed = PNCounter.add(copy, 1_000, newProcess("stale"));
    expect(PNCounter.value(PNCounter.forceMerge(current, changed))).toBe(1_100);
  }
});

test("a change that is merged after many restarts of its writer is counted, or the merge fails", () => {
  const outcomes = [0, 16, 31, 32, 33, 34, 70].map((restarts) => {
    const writer = `late-${restarts}`;
    const start = afterRestarts(undefined, 40, writer);
    const unmerged = afterRestarts(start, 1, writer);
    try {
      const merged = PNCounter.merge(afterRestarts(start, restarts, writer), unmerged);
      return PNCounter.value(merged) === 41 + restarts ? "counted" : "lost";
    } catch (error) {
      expect(String(error)).toMatch(new RegExp(`^RangeError: .*"${writer}".*forceMerge`));
      return "refused";
    }
  });
  expect(outcomes).toEqual([...Array(5).fill("counted"), "refused", "refused"]);
});

test("merges of named writers agree in any order, and after a merge by an earlier release", () => {
  const start = afterRestarts(undefined, 40, "order");
  const [a, b, c] = [1, 3, 50].map((count) => afterRestarts(start, count, "order"));
  const merge = PNCounter.forceMerge;
  expect(merge(merge(a!, b!), c!)).toEqual(merge(a!, merge(c!, b!)));
  const union = new Map([...a!.shares, ...b!.shares].map((share) => [share[0], share]));
  const shares = [...union.values()].sort(([x], [y]) => (x < y ? -1 : 1));
  expect(PNCounter.value({ shares })).toBe(44);
});

test("an invalid writer name is rejected", () => {
  expect(() => PNCounter.add(undefined, 1, { writer: 3 as never })).toThrow(TypeError);
  for (const writer of ["", "x".repeat(65)])
    expect(() => PNCounter.add(undefined, 1, { writer })).toThrow(RangeError);
});

test("a growing counter or set warns once, long before it becomes too large to store", () => {
  const warnings = captureWarnings();
  const names = Array.from({ length: 4_097 }, (_, at) => String(10_000 + at));
  const counter = { shares: names.map((name) => [name, 1, 1] as const) };
  expect(PNCounter.value(PNCounter.add(PNCounter.add(counter)))).toBe(4_099);
  ORSet.add(ORSet.add({ items: [], removed: names.map((name) => [name, 1] as const) }, "a"), "b");
  expect(warnings).toEqual([
    expect.stringContaining("`writer`"),
    expect.stringContaining("prune()"),
  ]);
});
