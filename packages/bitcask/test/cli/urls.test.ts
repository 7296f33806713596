import { expect, test } from "vitest";
import { parseCommandLine } from "../../src/cli/usage.js";

test.each([
  ["backup", "data", "s3://bucket/name"],
  ["checkpoint", "data", "s3://bucket/name"],
  ["restore", "s3://bucket/name", "data"],
])("the command %s refuses a URL in place of a path", (...words) => {
  expect(() => parseCommandLine(words)).toThrow("bitcask takes paths, not URLs");
});
