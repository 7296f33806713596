import { expect, test } from "vitest";
import { FailedOutput } from "../scripts/check/failed-output.mjs";

function linesAfter(printed: string[]): string[] {
  const output = new FailedOutput();
  for (const line of printed) output.add(line);
  return output.lines();
}

test("the last output of each failed task is kept, but not that of tasks cancelled because of it", () => {
  const failed = Array.from({ length: 100 }, (_, at) => `\x1b[35m@titan/ring:test: \x1b[0m${at}`);
  const docs = "//:test:docs: a dead link";
  const others = ["@titan/raft:test: ended", "Failed:    //#test:docs, @titan/ring#test"];
  expect(linesAfter([...failed, docs, ...others])).toEqual([docs, ...failed.slice(20)]);
  expect(linesAfter(failed)).toEqual([]);
});

test("the titles and errors of failed tests are kept, however much is printed after them", () => {
  const output = new FailedOutput();
  const lines = [" FAIL  a.test.ts > puts", "ClientError: timed out", ...Array(100).fill("  at x")];
  lines.push(...Array(5).fill("ClientError: timed out"));
  for (const line of lines) output.add(`@titan/node:test: ${line}`);
  output.add("@titan/raft:test: Error: ended");
  output.add("Failed:    @titan/node#test");
  expect(output.causes()).toEqual(["FAIL  a.test.ts > puts", "ClientError: timed out"]);
});

test("errors that later tests print do not displace the title of a failed test", () => {
  const output = new FailedOutput();
  output.add("//:test:docs:long:  FAIL  a.test.ts > puts");
  for (let n = 0; n < 10; n += 1) output.add(`//:test:docs:long: Error: expected error ${n}`);
  output.add("Failed:    //#test:docs:long");
  expect(output.causes()).toContain("FAIL  a.test.ts > puts");
});
