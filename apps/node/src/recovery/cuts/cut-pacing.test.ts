import { expect, test } from "vitest";
import { CutPacing, type EndedAttempt } from "./cut-pacing.js";

/** The pacing after attempts that all begin and end at time 0. */
function after(...attempts: Partial<EndedAttempt>[]): CutPacing {
  const pacing = new CutPacing();
  const quick = { startedMs: 0, frozenMs: 0, delayMs: 0, probeMs: 0, openCuts: 0 };
  for (const attempt of attempts) pacing.note({ outcome: "taken", ...quick, ...attempt }, 0);
  return pacing;
}

test("open cuts, delays and failures each lengthen the rest", () => {
  const failed = { outcome: "failed" } as const;
  const pacings = [
    after({}),
    after({ openCuts: 4 }),
    after({ delayMs: 100 }),
    after(failed, failed),
  ];
  expect(pacings.map((pacing) => pacing.restMs(0))).toEqual([10, 50, 300, 200]);
});

test("cuts without a freeze are spaced out only if many are open", () => {
  const rests = [0, 4, 6, 60].map((openCuts) => after({ frozenMs: undefined, openCuts }).restMs(0));
  expect(rests).toEqual([2, 2, 20, 100]);
});

test("sustained delays use up the credit, and then cost at most a second", () => {
  expect(after(...Array.from({ length: 20 }, () => ({ delayMs: 100 }))).restMs(0)).toBe(1_000);
});

test("only a rest that a slow link explains can be ended by probes", () => {
  expect(after({ delayMs: 1_600, probeMs: 400 }).nextProbe(0)).toEqual({
    afterMs: 1_000,
    withinMs: 100,
  });
  expect(after({ delayMs: 1_600, probeMs: 4 }).nextProbe(0)).toBeUndefined();
});
