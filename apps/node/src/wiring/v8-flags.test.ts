import { expect, test } from "vitest";
import { v8FlagsFor } from "./v8-flags.js";

const NODE_24 = { execArgv: [], env: {}, versions: { node: "24.1.0" } };
const EARLY_COLLECTION = "--minor-gc-task-trigger=25";

test("the young generation is tuned from Node.js 24 on, and nothing is on Bun", () => {
  expect(v8FlagsFor(NODE_24)).toContain(EARLY_COLLECTION);
  expect(v8FlagsFor({ ...NODE_24, versions: { node: "22.1.0" } })).not.toContain(EARLY_COLLECTION);
  expect(v8FlagsFor({ ...NODE_24, versions: { node: "24.1.0", bun: "1.5.0" } })).toEqual([]);
});

test.each([
  { execArgv: ["--max-semi-space-size=64"] },
  { env: { NODE_OPTIONS: "--no-warnings --max_semi_space_size=64" } },
])("a young generation that is sized by %j is left alone", (given) => {
  const others = v8FlagsFor(NODE_24).filter((flag) => flag !== EARLY_COLLECTION);
  expect(v8FlagsFor({ ...NODE_24, ...given })).toEqual(others);
});
