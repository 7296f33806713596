import { expect, test } from "vitest";
import { parseMoment, type Zone } from "./moment.js";

const HOUR_MS = 3_600_000;
const NOW = Date.parse("2026-12-01T12:00:00Z");
const [SPRING, AUTUMN] = [Date.parse("2026-03-29T01:00Z"), Date.parse("2026-10-25T01:00Z")];
const BERLIN: Zone = {
  name: "Europe/Berlin",
  offsetMs: (atMs) => (atMs >= SPRING && atMs < AUTUMN ? 2 : 1) * HOUR_MS,
};
const parse = (text: string) => parseMoment(text, NOW, () => BERLIN);

test.each([
  ["2s", 2_000],
  ["10m", 600_000],
  ["10m ago", 600_000],
  ["-10m", 600_000],
  ["1h30m", 1.5 * HOUR_MS],
  ["1.5d", 36 * HOUR_MS],
  ["0s", 0],
])("%s is parsed as a time relative to now", (text, agoMs) => {
  expect(parse(text)).toEqual({ agoMs });
});

test.each([
  ["2026-05-01T12:26:48Z", "2026-05-01T12:26:48.000Z"],
  ["2026-05-01t12:26z", "2026-05-01T12:26:00.000Z"],
  ["20260501T122648Z", "2026-05-01T12:26:48.000Z"],
  ["2026-05-01 12:26:48 UTC", "2026-05-01T12:26:48.000Z"],
  ["2026-05-01 12:26:48.135697-03", "2026-05-01T15:26:48.135Z"],
  ["2026-05-01 12:26:48 -0330", "2026-05-01T15:56:48.000Z"],
  ["2026-05-01T12:26:48,5+05:45", "2026-05-01T06:41:48.500Z"],
])("%s is parsed in the time zone that it specifies", (text, expected) => {
  expect(parse(text)).toEqual({ at: Date.parse(expected) });
});

test.each([
  ["2026-07-01 12:00", "+02:00", "2026-07-01T10:00:00.000Z"],
  ["2026-01-01T00:30:00", "+01:00", "2025-12-31T23:30:00.000Z"],
  ["2026-10-25T03:00", "+01:00", "2026-10-25T02:00:00.000Z"],
])("%s is printed with the time zone offset in effect on that day", (text, offset, expected) => {
  expect(parse(text)).toEqual({
    at: Date.parse(expected),
    assumption: `--at ${text} has no zone, so it is read in Europe/Berlin (${offset}) as ${expected}`,
  });
});

test.each([
  ["2026-03-29T02:30", "does not exist in Europe/Berlin"],
  ["2026-10-25T02:30", "add +02:00 for the first or +01:00 for the second"],
  ["2026-12-01T12:01Z", "in the future, since it is now 2026-12-01T12:00:00.000Z"],
  ["2026-12-01T13:01", "read in Europe/Berlin (+01:00) as 2026-12-01T12:01:00.000Z: that is in"],
  ["2026-02-30T10:00Z", "not a valid date"],
  ["2026-02-01T24:00Z", "not a valid date"],
  ["2026-02-01T10:00+25", "not a valid date"],
  ["99999d", "before 1970"],
  ...["", "10", "10y", "10M", "yesterday", "2026-05-01", "12:30", "1764590400", "+5m"].map(
    (text) => [text, "takes a date with a time"],
  ),
])("the invalid time %j is refused", (text, message) => {
  expect(() => parse(text)).toThrow(message);
});
