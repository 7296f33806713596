import { TestRandom } from "@titan/testkit/world";
import { expect, test } from "vitest";
import type { Accepted } from "../src/compare/accepted.js";
import { judgeKinds, judgePlan, type Verdict } from "../src/compare/judge.js";
import { planOf, traitsOf } from "../src/compare/plan.js";
import { chanceOfExcess, chanceOfMajority } from "../src/compare/statistics.js";
import { SHORT_FORM } from "./compared-plans.js";

const FAILED = "with the operator, steady puts, failed calls";

type Side = (random: TestRandom) => number;

/** Judges plans whose episodes have one measure, which is drawn at random. */
async function judge(plans: number, release: Side, build: Side, acceptable: Accepted[] = []) {
  const random = new TestRandom(1);
  const verdicts: Verdict[] = [];
  let pairs = 0;
  const runPair = async () => {
    pairs += 1;
    return { release: { [FAILED]: release(random) }, build: { [FAILED]: build(random) } };
  };
  for (let seed = 1; seed <= plans; seed++)
    verdicts.push(await judgePlan(planOf(seed), runPair, acceptable));
  return {
    pairs,
    findings: verdicts.flatMap(({ findings }) => findings.filter((one) => one.isConfirmed)),
    kinds: judgeKinds(verdicts).filter(({ isConfirmed }) => isConfirmed),
  };
}

test("the tests of significance give the exact chances", () => {
  expect(chanceOfExcess([1, 2, 3], [4, 5, 6])).toBe(1 / 20);
  expect(chanceOfExcess([0, 0, 0], [0, 7, 7])).toBe(4 / 20);
  expect(chanceOfExcess([5, 5], [5, 5])).toBe(1);
  expect(chanceOfMajority(9, 1)).toBeCloseTo(11 / 1_024, 10);
  expect(chanceOfMajority(0, 0)).toBe(1);
});

test("noise alone gives no finding, and costs few episodes", async () => {
  const noisy: Side = (random) => (random.chance(0.3) ? random.nextInt(100) : 0);
  const { findings, kinds, pairs } = await judge(500, noisy, noisy);
  expect([findings, kinds]).toEqual([[], []]);
  expect(pairs).toBeLessThan(750);
});

test("a steady loss is confirmed in its plan, and a gain is no finding", async () => {
  const [few, many]: [Side, Side] = [
    (random) => random.nextInt(3),
    (random) => 8 + random.nextInt(3),
  ];
  expect((await judge(1, few, many)).findings).toMatchObject([
    { period: "with the operator", work: "steady puts", quantity: "failed calls", pairs: 7 },
  ]);
  expect(await judge(100, many, few)).toEqual({ findings: [], kinds: [], pairs: 100 });
});

test("a loss that is too rare for any single plan is found in the kinds of episodes", async () => {
  const { findings, kinds } = await judge(
    200,
    () => 0,
    (random) => (random.chance(0.2) ? 5 : 0),
  );
  expect(findings).toEqual([]);
  expect(kinds).toContainEqual(
    expect.objectContaining({ trait: "regions: 1", quantity: "failed calls", better: 0 }),
  );
});

test("an accepted difference is no finding, unless it exceeds its bound", async () => {
  const entry: Accepted = { costs: "", buys: "", matches: ({ build }) => build <= 5 };
  expect(
    await judge(
      50,
      () => 0,
      () => 5,
      [entry],
    ),
  ).toEqual({ findings: [], kinds: [], pairs: 50 });
  expect(
    (
      await judge(
        1,
        () => 0,
        () => 6,
        [entry],
      )
    ).findings,
  ).toHaveLength(1);
});

test("the plans that CI runs have every trait", () => {
  const traits = (seeds: readonly number[]) => new Set(seeds.map(planOf).flatMap(traitsOf));
  expect(traits(SHORT_FORM)).toEqual(traits(Array.from({ length: 1_000 }, (_, seed) => seed)));
});
