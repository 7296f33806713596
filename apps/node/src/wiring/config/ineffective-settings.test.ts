import { expect, test } from "vitest";
import { settingsSchema } from "../../model/settings/settings.js";
import { ineffectiveSettings } from "./ineffective-settings.js";

const warningsFor = (given: object) => ineffectiveSettings(settingsSchema.parse(given));

test("a batch limit that leaves no room to claim the largest job causes a warning", () => {
  const limits = { maxKeyBytes: 128, maxValueBytes: 65_536 };
  expect(warningsFor({ ...limits, maxBatchBytes: 65_664 })).toEqual([
    expect.stringMatching(/^--max-batch-bytes is too small .* raise it to 65920$/),
  ]);
  expect(warningsFor({ ...limits, maxBatchBytes: 65_920 })).toEqual([]);
});

test("with the default key limit, the smallest valid batch limit has that room", () => {
  const { maxKeyBytes, maxValueBytes } = settingsSchema.parse({});
  expect(warningsFor({ maxBatchBytes: maxKeyBytes + maxValueBytes })).toEqual([]);
});
