import { diagnose, judgedForRestart } from "@titan/client/doctor";
import { expect, test } from "vitest";
import { answerOf, withNodes } from "./cluster-of-three.js";

const HEALTHY = {
  storeOpen: true,
  keys: 9,
  tombstones: 3,
  hints: 0,
  hintBytes: 0,
  maxHintBytes: 1000,
  damagedRecords: 0,
  comparisonOverdueMs: 60_000,
  collectionStalledMs: 60_000,
};

test.each([
  [{}, "ok", "no undelivered hints", 0],
  [{ storeOpen: false }, "problem", "store of n2 is not open", 1],
  [{ hints: 2, hintBytes: 800 }, "warning", "n2 has 2 undelivered hints", 1],
  [{ hints: 2, hintBytes: 801 }, "problem", "--max-hint-bytes", 1],
  [{ comparisonOverdueMs: 3_600_000 }, "warning", "is 1h overdue", 0],
  [{ collectionStalledMs: 86_400_000 }, "warning", "blocked for 1d", 0],
  [{ damagedRecords: 1 }, "warning", "1 damaged quorum record", 0],
])("doctor rates the quorum status %j as %s", (change, severity, text, restartBlockers) => {
  const cluster = withNodes({ n2: { quorum: { ...HEALTHY, ...change } } });
  const diagnosis = diagnose([answerOf("n1", cluster)]);
  expect(diagnosis.findings.filter(({ check }) => check === "quorum")).toMatchObject([
    { severity, meaning: expect.stringContaining(text) },
  ]);
  expect(judgedForRestart(diagnosis).counts.problem).toBe(restartBlockers);
});
