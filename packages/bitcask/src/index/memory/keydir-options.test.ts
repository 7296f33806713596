import { expect, test } from "vitest";
import { resolveKeydirOptions } from "./keydir-options.js";

test.each([1, 1_100_000, 300_000_000])(
  "a scan over %i keys is not given up although all of them are deleted beside it",
  (keys) => {
    // It sees one version of each, and none is kept twice for it.
    expect(resolveKeydirOptions({}).maxVersions(keys)).toBeGreaterThan(keys);
  },
);

test("a bound that was set by hand holds for any number of keys", () => {
  expect(resolveKeydirOptions({ maxVersions: 50 }).maxVersions(1_000_000)).toBe(50);
});
