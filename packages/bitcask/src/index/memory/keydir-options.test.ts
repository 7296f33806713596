import { expect, test } from "vitest";
import { resolveKeydirOptions } from "./keydir-options.js";

test.each([1, 1_100_000, 300_000_000])(
  "the default version limit lets a scan of %i keys survive the deletion of them all",
  (keys) => {
    // It sees one version of each, and none is kept twice for it.
    expect(resolveKeydirOptions({}).maxVersions(keys)).toBeGreaterThan(keys);
  },
);

test("an explicit maxVersions applies regardless of the number of keys", () => {
  expect(resolveKeydirOptions({ maxVersions: 50 }).maxVersions(1_000_000)).toBe(50);
});
