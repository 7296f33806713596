import { expect, test } from "vitest";
import { checkRead, type Write } from "../src/quorum/causal-history.js";

const UNKNOWN = { ackMs: Infinity };
const A = { value: "a" };
const B = { value: "b" };
const B_OVER_A = { ...B, seen: ["a"] };

/** The writes run one after another, and by default are acknowledged deletes that saw nothing. */
test.each<[string, Partial<Write>[], string[], string[]]>([
  ["concurrent values remain", [A, B], ["a", "b"], []],
  ["a concurrent value is dropped", [A, B], ["b"], ["nothing lost"]],
  ["replacement is transitive", [A, B_OVER_A, { seen: ["b"] }], [], []],
  ["a deleted value is back", [A, { seen: ["a"] }], ["a"], ["nothing revived"]],
  ["an unknown write has no effect", [A, { ...B_OVER_A, ...UNKNOWN }], ["a"], []],
  ["an unknown write has its effect", [A, { ...B_OVER_A, ...UNKNOWN }], ["b"], []],
  ["an unknown put only deletes", [A, { ...B_OVER_A, ...UNKNOWN }], [], ["nothing lost"]],
  ["a refused put is present", [{ ...A, ...UNKNOWN, isRefused: true }], ["a"], ["not applied"]],
  ["a put is present twice", [A], ["a", "a"], ["exactly once"]],
  ["a value expires", [{ ...A, ttlMs: 1 }], [], []],
  ["an ordinary delete removes a later put", [{ seen: undefined }, A], [], ["nothing lost"]],
  [
    "an ordinary delete misses an earlier put",
    [A, { seen: undefined }],
    ["a"],
    ["nothing revived"],
  ],
])("%s", (_title, writes, values, expected) => {
  const history = writes.map(
    (write, at): Write => ({
      value: undefined,
      seen: [],
      level: "quorum",
      ttlMs: undefined,
      startMs: 2 * at,
      ackMs: 2 * at + 1,
      isRefused: false,
      ...write,
    }),
  );
  const problems = checkRead(history, {
    values,
    reflects: ({ ackMs }) => ackMs < Infinity,
    hadToFind: (write, earlier) => earlier.ackMs < write.startMs,
    mayHaveExpired: ({ ttlMs }) => ttlMs !== undefined,
  });
  expect([...problems].map(([check]) => check)).toEqual(expected);
});
