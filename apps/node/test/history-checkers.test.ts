import { expect, test } from "vitest";
import {
  type Append,
  checkMirror,
  checkQueue,
  checkUpdates,
  type MirrorHistory,
  type QueueHistory,
  type Take,
} from "./histories/checkers.js";

test.each([
  [[1], []],
  [[1, 2], []],
  [[2], ["update 1 is missing"]],
  [[1, 2, 2], ["update 2 was applied more than once"]],
  [[1, 3], ["update 3 is present, but was deleted, refused or never written"]],
  [[2, 1], ["update 1 returned a wrong value"]],
])("for updates that end with %j, the checker reports %j", (stored, findings) => {
  const appends: Append[] = [
    { id: 1, outcome: "ok", length: 1 },
    { id: 2, outcome: "unknown" },
    { id: 3, outcome: "not-applied" },
  ];
  expect(checkUpdates(appends, stored)).toEqual(findings);
});

function take(startMs: number, ...keys: string[]): Take {
  return { startMs, endMs: startMs + 5, limit: 1, outcome: "ok", keys };
}

const UNANSWERED: Take = { ...take(0), outcome: "unknown" };
const ONE_JOB: QueueHistory = {
  holdMs: undefined,
  puts: new Map([["a", "ok"]]),
  takes: [],
  deletes: [],
};
const TWO_JOBS: QueueHistory = { ...ONE_JOB, puts: new Map(ONE_JOB.puts).set("b", "ok") };
const HELD: QueueHistory = {
  ...ONE_JOB,
  holdMs: 100,
  deletes: [{ key: "a", endMs: 500, outcome: "ok" }],
};

test.each<[string[], QueueHistory, Take[]]>([
  [[], ONE_JOB, [take(0, "a")]],
  [[], ONE_JOB, [UNANSWERED]],
  [[], HELD, [take(0, "a"), take(100, "a")]],
  [["lost: a (0 may be)"], ONE_JOB, [{ ...UNANSWERED, outcome: "not-applied" }]],
  [["lost: a, b (1 may be)"], TWO_JOBS, [UNANSWERED]],
  [["lost: a (0 may be)"], { ...HELD, deletes: [] }, [take(0, "a"), UNANSWERED]],
  [["a was taken twice within 905 ms"], ONE_JOB, [take(0, "a"), take(900, "a")]],
  [["a was taken twice within 55 ms"], HELD, [take(50, "a"), take(0, "a")]],
  [["a was taken after it was deleted"], HELD, [take(0, "a"), take(600, "a")]],
  [["b was never put"], ONE_JOB, [take(0, "a"), take(0, "b")]],
  [["a take exceeded its limit of 1"], TWO_JOBS, [take(0, "a", "b")]],
])("for queue history %#, the checker reports %j", (findings, history, takes) => {
  expect(checkQueue({ ...history, takes }, [])).toEqual(findings);
});

test("the checker reports a job that remains in a drained queue", () => {
  expect(checkQueue(ONE_JOB, ["a"])).toEqual(["a is stored but cannot be taken"]);
});

const STORED = new Map([["a", "1"]]);
const holding = (contents: Map<string, string>) => ({ contents, heard: contents });

test.each<[string[], Partial<MirrorHistory>]>([
  [[], { reads: [{ acknowledged: 1, length: 2 }] }],
  [["a differs from the store"], holding(new Map())],
  [["a differs from the store"], holding(new Map([["a", "0"]]))],
  [["b differs from the store"], holding(new Map(STORED).set("b", "1"))],
  [["a changed unannounced"], { heard: new Map() }],
  [["sync() missed an acknowledged write"], { reads: [{ acknowledged: 2, length: 1 }] }],
  [["it went back in time"], { reads: [2, 1].map((length) => ({ acknowledged: 0, length })) }],
])("for mirror history %#, the checker reports %j", (findings, history) => {
  expect(checkMirror({ ...holding(STORED), reads: [], ...history }, STORED)).toEqual(findings);
});
