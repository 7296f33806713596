import { expect, test } from "vitest";
import { KvError } from "./kv-error.js";
import { messageWithSetting } from "./limit-settings.js";
import { checkRangeCopies } from "./limits.js";

test.each([
  ["TOO_MANY_SIBLINGS", "too many", { limit: "1", unit: "siblings" }, " (--max-siblings)"],
  ["TOO_MANY_SIBLINGS", "too large", { limit: "1", unit: "bytes" }, " (--max-response-bytes)"],
  [
    "BATCH_TOO_LARGE",
    "the JSON conditions",
    { limit: "1", unit: "bytes" },
    " (--max-response-bytes)",
  ],
  ["VALUE_TOO_LARGE", "see --max-value-bytes", { limit: "1" }, ""],
  ["RESPONSE_TOO_LARGE", "a fixed limit", {}, ""],
  ["OVERLOADED", "no size limit", { limit: "1" }, ""],
] as const)(
  "the error %s with message %j and metadata %j gets the suffix %j",
  (code, message, metadata, suffix) => {
    expect(messageWithSetting(new KvError({ code, message, metadata }))).toBe(message + suffix);
  },
);

test("the fixed limit on ranges says that the setting does not raise it", () => {
  expect(() => checkRangeCopies(2 ** 25)).toThrow(/is 16777216 .* whatever --max-batch-bytes is$/);
});
