import { expect, test } from "vitest";
import { checkOptions } from "./option-names.js";

const PUT = { sync: true, ttlMs: true, expiresAtMs: true };
const SCAN = { prefix: true, gt: true, gte: true, lt: true, lte: true, reverse: true, limit: true };

test.each([
  [{ ttl: 5 }, PUT, 'put() has no option "ttl": use ttlMs, in milliseconds'],
  [{ EX: 5 }, PUT, 'put() has no option "EX": use ttlMs, in milliseconds'],
  [{ TTLMS: 5 }, PUT, 'put() has no option "TTLMS": use ttlMs, in milliseconds'],
  [{ start: "a" }, SCAN, 'put() has no option "start": use gte'],
  [{ end: "b" }, SCAN, 'put() has no option "end": use lt'],
  [{ colour: 1 }, PUT, 'put() has no option "colour": valid options are sync, ttlMs, expiresAtMs'],
  ["sess:", SCAN, "the options of put() must be an object, such as { prefix }, not a string"],
  [/^sess/, SCAN, "the options of put() must be an object, such as { prefix }, not a RegExp"],
  [new Date(0), PUT, "the options of put() must be an object, not a Date"],
  [5, PUT, "the options of put() must be an object, not a number"],
])("checkOptions refuses the options %j with a suggestion", (given, known, message) => {
  expect(() => checkOptions(given, known, "put()")).toThrow(new TypeError(message));
});

test("omitted and undefined options are ignored", () => {
  for (const given of [undefined, null, {}, { ttl: undefined }, { ttlMs: 5 }]) {
    expect(() => checkOptions(given, PUT, "put()")).not.toThrow();
  }
});
