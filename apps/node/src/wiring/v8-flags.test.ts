import { expect, test } from "vitest";
import { v8FlagsFor } from "./v8-flags.js";

const NODE = { execArgv: [], env: {}, versions: { node: "26.0.0" } };
const EARLY_COLLECTION = "--minor-gc-task-trigger=25";

test("the young generation is tuned on Node.js, and nothing is on Bun", () => {
  expect(v8FlagsFor(NODE)).toContain(EARLY_COLLECTION);
  expect(v8FlagsFor({ ...NODE, versions: { node: "26.0.0", bun: "1.5.0" } })).toEqual([]);
});

test.each([
  { execArgv: ["--max-semi-space-size=64"] },
  { env: { NODE_OPTIONS: "--no-warnings --max_semi_space_size=64" } },
])("a young generation that is sized by %j is left alone", (given) => {
  const others = v8FlagsFor(NODE).filter((flag) => flag !== EARLY_COLLECTION);
  expect(v8FlagsFor({ ...NODE, ...given })).toEqual(others);
});
