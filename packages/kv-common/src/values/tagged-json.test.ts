import { afterEach, expect, test, vi } from "vitest";
import { stringifyJson } from "./json-data.js";
import { fromTagged, fromText, storedAsTagged, stringifyTagged } from "./tagged-json.js";

const read = (json: string): unknown => fromTagged(JSON.parse(json));
const TEMPORAL = [
  '{"#Instant":"2030-01-05T09:30:00.000000001Z"}',
  '{"#PlainDate":"2030-01-05"}',
  '{"#PlainDate":"2030-01-05[u-ca=hebrew]"}',
  '{"#PlainDateTime":"2030-01-05T09:30:00.5"}',
  '{"#PlainTime":"09:30:00"}',
  '{"#ZonedDateTime":"2030-01-05T09:30:00+01:00[Europe/Rome]"}',
  '{"#Duration":"-P1DT1.5S"}',
  '{"#PlainYearMonth":"2030-01"}',
  '{"#PlainMonthDay":"02-29"}',
];

afterEach(() => vi.unstubAllGlobals());

test.each<[unknown, string]>([
  [new Date(0), '{"#Date":"1970-01-01T00:00:00.000Z"}'],
  [new Date(-8.64e15), '{"#Date":"-271821-04-20T00:00:00.000Z"}'],
  [[-(2n ** 64n), -0], '[{"#bigint":"-18446744073709551616"},-0]'],
  [Uint8Array.of(1, 255), '{"#Uint8Array":"Af8="}'],
  [Buffer.alloc(0), '{"#Buffer":""}'],
  [{ "#Date": "soon" }, '{"##Date":"soon"}'],
  [{ "##bigint": 1n }, '{"###bigint":{"#bigint":"1"}}'],
  [{ "#Date": "soon", a: { "#other": 1 } }, '{"#Date":"soon","a":{"#other":1}}'],
  [{ ["__proto__"]: 1n }, '{"__proto__":{"#bigint":"1"}}'],
])("value %# has one tagged form, and reads back from it", (value, json) => {
  expect(stringifyTagged(value)).toBe(json);
  expect(stringifyJson(read(json))).toBe(stringifyJson(value));
});

test.each(TEMPORAL)("%s is stored alike with and without Temporal", (json) => {
  const stored = stringifyJson(read(json));
  expect(storedAsTagged(stored)).toBe(json);
  vi.stubGlobal("Temporal", undefined);
  expect(stringifyJson(read(json))).toBe(stored);
  expect(storedAsTagged(stored)).toBe(json);
});

test.each([
  ["Date", "2030-01-05"],
  ["Date", "2030-01-05T09:30:00"],
  ["Date", "2030-02-30T09:30:00Z"],
  ["Date", "2030-01-05T09:30:00.0001Z"],
  ["bigint", ""],
  ["bigint", "0x10"],
  ["bigint", "1.5"],
  ["Uint8Array", "A"],
  ["PlainDate", "2030-01-05T09:30"],
  ["PlainDateTime", "2030-01-05T09:30+01:00"],
  ["PlainTime", "25:00:00"],
])("a %s is not read from %j", (name, text) => {
  expect(() => fromTagged({ a: [{ [`#${name}`]: text }] })).toThrow(`a[0]: "#${name}" takes`);
});

test("without Temporal, a time that would sort wrongly is refused", () => {
  vi.stubGlobal("Temporal", undefined);
  expect(fromText("Instant", "2030-01-05T09:30:00+01:00")).toBeUndefined();
  expect(fromText("PlainTime", "09:30")).toBeUndefined();
});
