import { expect, test } from "vitest";
import { parseCommandLine } from "../../src/cli/usage.js";

test.each([
  ["backup", "data", "s3://bucket/name"],
  ["checkpoint", "data", "s3://bucket/name"],
  ["restore", "s3://bucket/name", "data"],
])("%s refuses a URL", (...words) => {
  expect(() => parseCommandLine(words)).toThrow("bitcask takes paths, not URLs");
});
