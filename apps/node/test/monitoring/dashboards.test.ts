import { CALLS } from "@titan/proto";
import { expect, test } from "vitest";
import { dashboardQueries } from "./support/deployed.js";

function queriesOf(metric: string): string[] {
  return dashboardQueries().filter((query) => query.includes(`${metric}{`));
}

test("the latency panel covers every unary call on keys", () => {
  const methods = Object.entries(CALLS).flatMap(([name, { isOnKeys, isUnary }]) =>
    isUnary && (isOnKeys || name.endsWith("Snapshot")) ? [name] : [],
  );
  const omitted = queriesOf("titan_call_duration_seconds_bucket").map((query) => {
    const pattern = new RegExp(`^(${/method=~"(.*?)"/.exec(query)?.[1]})$`);
    return methods.filter((name) => !pattern.test(name));
  });
  expect(methods).toContain("commit");
  expect(omitted).toEqual([[], []]);
});

test("the number of keys includes one replica of the quorum keys, if there are any", () => {
  expect(queriesOf("titan_shard_keys")).toEqual([
    expect.stringMatching(/\+ \(sum\(max by \(shard\) \(titan_quorum_keys.* or vector\(0\)\)$/),
  ]);
});

test("the number of ready nodes is 0 when no node reports", () => {
  expect(queriesOf("titan_ready")).toEqual([expect.stringMatching(/ or vector\(0\)$/)]);
});
