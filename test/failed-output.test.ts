import { expect, test } from "vitest";
import { FailedOutput } from "../scripts/failed-output.mjs";

function linesAfter(printed: string[]): string[] {
  const output = new FailedOutput();
  for (const line of printed) output.add(line);
  return output.lines();
}

test("the end of each failed task is kept, and nothing of the tasks that were ended for it", () => {
  const failed = Array.from({ length: 100 }, (_, at) => `\x1b[35m@titan/ring:test: \x1b[0m${at}`);
  const docs = "//:test:docs: a dead link";
  const others = ["@titan/raft:test: ended", "Failed:    //#test:docs, @titan/ring#test"];
  expect(linesAfter([...failed, docs, ...others])).toEqual([docs, ...failed.slice(20)]);
  expect(linesAfter(failed)).toEqual([]);
});
