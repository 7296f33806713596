import { diagnose } from "@titan/client/doctor";
import { expect, test } from "vitest";
import { answerOf, withNodes } from "./cluster-of-three.js";

const HEALTHY = {
  committed: 900,
  conflicts: 5000,
  failed: 0,
  recovered: 1,
  recentCommitted: 100,
  recentConflicts: 100,
  prepared: 2,
  waitingCalls: 1,
  blocked: [],
};
const blocked = [3, 1].map((shard) => ({
  shard,
  decidingShard: 4,
  count: 1,
  oldestMs: 6000 * shard,
}));

test.each([
  [{}, "ok", "No transaction is blocked"],
  [{ recentCommitted: 1, recentConflicts: 9 }, "ok", "No transaction is blocked"],
  [{ recentConflicts: 300 }, "warning", "300 of 400 commits"],
  [{ blocked }, "warning", "on shards 1 and 3 for 18s, waiting for shard 4."],
])("doctor rates the transaction status %j as %s", (change, severity, text) => {
  const cluster = withNodes({ n2: { transactions: { ...HEALTHY, ...change } } });
  const { findings } = diagnose([answerOf("n1", cluster)]);
  expect(findings.filter(({ check }) => check === "transactions")).toMatchObject([
    { severity, meaning: expect.stringContaining(text) },
  ]);
});
