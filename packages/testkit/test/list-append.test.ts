import assert from "node:assert/strict";
import { expect, test } from "vitest";
import { checkListAppend } from "../src/list-append/check-list-append.js";
import { type ListTransaction, renderAnomaly, type Step } from "../src/list-append/transaction.js";
import { TestRandom } from "../src/world/test-random.js";

/**
 * `x+1` appends and `x=12` reads [1, 2]. Transactions separated by `|` are concurrent, and those
 * after `;` begin later. `!` marks one as not applied and `?` as unknown.
 */
function parse(text: string): ListTransaction[] {
  let count = 0;
  return text.split(";").flatMap((phase, at) =>
    phase.split("|").map((one) => ({
      name: `T${++count}`,
      outcome: one.includes("!") ? "not-applied" : one.includes("?") ? "unknown" : "ok",
      invokedAt: 2 * at,
      returnedAt: 2 * at + 1,
      steps: [...one.matchAll(/(\w)([+=])(\d*)/g)].map(([, key = "", sign, digits = ""]) =>
        sign === "+" ? { key, append: digits } : { key, read: digits.split("") },
      ),
    })),
  );
}

test.each([
  ["G0", "x+1 y+1 | x+2 y+2 ; x=12 y=21"],
  ["G0", "x+1 x+3 | x+2 ; x=123"],
  ["G1a", "! x+1 | x=1"],
  ["G1a", "! x+1 | x=1 | x+2 x+3 ; x=23"],
  ["G1a", "! x+1 | ? x=1 y+1 ; y=1"],
  ["G1b", "x+1 x+2 | x=1 ; x=12"],
  ["G1c", "x+1 y=1 | y+1 x=1"],
  ["G1c", "x+1 y=1 | x+2 y+1 ; x=12"],
  ["G-single", "x+1 y+1 | x=1 y="],
  ["G-single", "? x+1 y+1 ; x=1 y="],
  ["G-single", "x= x+1 | x= x+2 ; x=12"],
  ["G-single", "x+1 | x= x=1"],
  ["G-single", "x+1 | x=1 y+1 y=1 | x= y+2"],
  ["G2", "x= y+1 | y= x+1"],
  ["G2", "? x= y+1 | ? y= x+1 ; x=1 y=1"],
  ["G2", "x+1 | y+1 | x=1 y= | x= y=1"],
  ["real-time order", "x+1 ; y= ; x= ; x=1"],
  ["real-time order", "x+1 ; x+2 ; x=21"],
  ["real-time order", "x=1 ; ? x+1"],
  ["real-time order", "? x+1 y+1 ; x=1 ; y="],
  ["real-time order", "x=1 y+1 ; y=1 ; x+1"],
  ["duplicate", "? x+1 ; x=11"],
  ["lost append", "x+1 | x+2 ; x=2"],
  ["incompatible order", "x+1 | x+2 | x=1 | x=2"],
  ["unwritten element", "y+1 ; x=1"],
  ["internal", "x+1 x+2 | x+3 x=23"],
  ["internal", "x+1 x="],
  ["internal", "x=1 x+1"],
  ["internal", "x+1 x+2 ; x=21"],
])("the list-append checker finds the anomaly %s in %s", (type, text) => {
  expect(checkListAppend(parse(text))[0]?.type).toBe(type);
  expect(hasSerialOrder(parse(text))).toBe(false);
});

test.each([
  ["serial transactions", "x= x+1 x=1 y+1 ; x+2 y=1 ; x=12"],
  ["a read of several own appends", "x= x+1 x+2 x=12"],
  ["concurrent ones in any order", "x=21 | x+1 | x+2 | x="],
  ["an unknown one that never commits", "? x+1 y+1 ; x+2 ; x=2 y="],
  ["an unknown one that commits late", "? x+1 y+1 ; x= y= ; x+2 ; x=21 y=1"],
  ["inconsistent reads that did not commit", "x+1 y+1 | ! x=1 y= | ? x= y=1 z+1 ; z="],
])("the list-append checker accepts %s", (_title, text) => {
  expect(checkListAppend(parse(text))).toEqual([]);
});

test("a counterexample shows only the cycle, and explains each edge", () => {
  const anomalies = checkListAppend(parse("z+1 ; x+1 y+1 | x=1 y= ; x=1 y=1 z=1"));
  expect(anomalies.map(renderAnomaly).join().split("\n")).toEqual([
    "G-single: a cycle with one missed write",
    "  T3 (ok): read x = [1], read y = []",
    "  T2 (ok): append 1 to x, append 1 to y",
    "  - T3 precedes T2, whose 1 in y it did not see",
    "  - T2 precedes T3, which read its 1 in x",
  ]);
});

test("the checker finds a slow reader that sees only the later of two independent writes", () => {
  const [reader, ...writes] = parse("x= y=1 ; x+1 ; y+1");
  const [anomaly] = checkListAppend([{ ...reader!, returnedAt: 9 }, ...writes]);
  expect(anomaly?.type).toBe("real-time order");
});

test("the checker refuses a history whose elements are not unique", () => {
  expect(() => checkListAppend(parse("x+1 | x+1"))).toThrow("not unique");
});

test("the checker finds a stale read at the end of a long history", () => {
  const history = parse(`x+1 ; ${"x=1 ;".repeat(15_000)} y+1 ; y= ; y=1`);
  expect(checkListAppend(history).map(({ transactions }) => transactions.length)).toEqual([2]);
});

type Lists = Record<string, readonly string[]>;

/** The definition of strict serializability, by exhaustive search. */
function hasSerialOrder(rest: readonly ListTransaction[], before: Lists = {}): boolean {
  const required = rest.filter(({ outcome }) => outcome === "ok");
  const canBeNext = (next: ListTransaction, at: number): boolean => {
    if (next.outcome === "not-applied") return false;
    if (required.some(({ returnedAt }) => returnedAt < next.invokedAt)) return false;
    const lists = { ...before };
    for (const step of next.steps) {
      const list = lists[step.key] ?? [];
      if ("append" in step) lists[step.key] = [...list, step.append];
      else if (step.read.join() !== list.join()) return false;
    }
    return hasSerialOrder(rest.toSpliced(at, 1), lists);
  };
  return required.length === 0 || rest.some(canBeNext);
}

/** Runs transactions on a store that sometimes interleaves them, loses data or misreports. */
function randomHistory(random: TestRandom): ListTransaction[] {
  const history = Array.from({ length: 5 }, (_, at) => {
    const invokedAt = at + random.nextInt(4);
    const outcome = random.chance(0.04) ? "not-applied" : random.pick(["ok", "ok", "unknown"]);
    const steps: Step[] = [];
    return {
      name: `T${at}`,
      invokedAt,
      returnedAt: invokedAt + random.nextInt(5),
      outcome,
      steps,
    } as const;
  });
  const lists: Lists = {};
  for (let at = 0; at < 15; at++) {
    const { steps } = random.chance(0.08) ? random.pick(history) : history[Math.floor(at / 3)]!;
    const key = random.pick(["x", "y", "z"]);
    const read = (lists[key] ?? []).filter(() => !random.chance(0.03));
    const appends = random.chance(0.5);
    steps.push(appends ? { key, append: String(at) } : { key, read });
    if (appends) lists[key] = [...read, String(at)];
  }
  return history;
}

test("the list-append checker agrees with exhaustive search on random histories", () => {
  const first = Number(process.env["TITAN_SEED"] ?? 1);
  const runs = Number(process.env["TITAN_RUNS"] ?? 2_000);
  const verdicts = new Set<boolean>();
  for (let seed = first; seed < first + runs; seed++) {
    const history = randomHistory(new TestRandom(seed));
    const isValid = hasSerialOrder(history);
    assert.equal(checkListAppend(history).length === 0, isValid, `TITAN_SEED=${seed}`);
    verdicts.add(isValid);
  }
  expect(verdicts.size).toBe(2);
});
