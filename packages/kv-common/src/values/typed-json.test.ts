import { runInNewContext } from "node:vm";
import { afterEach, expect, test, vi } from "vitest";
import { decodeBigint, decodeScalar, encodeBigint, encodeScalar } from "../keys/key-parts.js";
import { stringifyJson } from "./json-data.js";
import { parseJson, readJson } from "./typed-json.js";
import { contentOf } from "./value-parts.js";

const sent = new Date("2030-01-05");
const hasTemporal = "Temporal" in globalThis;

afterEach(() => vi.unstubAllGlobals());

test("the stored text is plain JSON with notes in its white space", () => {
  const text = stringifyJson({ id: 1, sent, cents: 1250n, hash: Uint8Array.of(1, 255) });
  expect(text).toBe(
    '\t \t \t{"id":1,"sent":\t "2030-01-05T00:00:00.000Z","cents":\t  "1250","hash":\t   "Af8="}',
  );
  expect(JSON.parse(text)).toEqual({ id: 1, sent: sent.toJSON(), cents: "1250", hash: "Af8=" });
});

test("dates and buffers have the JSON that earlier releases stored", () => {
  const value = { sent, salts: [Buffer.from("salt")] };
  expect(JSON.stringify(JSON.parse(stringifyJson(value)))).toBe(JSON.stringify(value));
  expect(readJson(stringifyJson(value))).toStrictEqual(value);
});

test.each([
  [sent],
  [-(2n ** 70n)],
  [new Uint8Array(20_000).fill(7)],
  [[-0, [sent], { 2: 2n, 1: 1n }]],
])("value %# reads back", (value) => expect(readJson(stringifyJson(value))).toStrictEqual(value));

test("a field named __proto__ keeps its type", () => {
  const read = readJson(stringifyJson({ ["__proto__"]: sent })) as object;
  expect(Object.entries(read)).toStrictEqual([["__proto__", sent]]);
});

test("JSON cannot imitate the notes", () => {
  const stored = stringifyJson({ sent });
  const request = { stored, '\t "5"': [1e308, 0], "#types": [["date", "a"]], a: sent.toJSON() };
  expect(stringifyJson(request)).toBe(JSON.stringify(request));
  expect(readJson(stringifyJson({ ...request, sent }))).toStrictEqual({ ...request, sent });
  expect(readJson(stringifyJson(JSON.parse(stored)))).toEqual({ sent: sent.toJSON() });
  expect(readJson(`\t${JSON.stringify({ a: ["5"] }, null, "\t  ")}`)).toEqual({ a: ["5"] });
});

test("a part that was edited by hand and no longer fits its note is read as its JSON", () => {
  const text = stringifyJson({ sent, cents: 5n }).replace(sent.toJSON(), "May 5");
  expect(readJson(text)).toStrictEqual({ sent: "May 5", cents: 5n });
});

test("values of another realm are kept", () => {
  const value: unknown = runInNewContext("({ list: [new Date(5), Uint8Array.of(1)], empty: {} })");
  const expected = { list: [new Date(5), Uint8Array.of(1)], empty: {} };
  expect(readJson(stringifyJson(value))).toStrictEqual(expected);
});

test.each([
  [new URL("https://example.com"), "a[0]: this URL would not read back"],
  [{ toJSON: () => 5 }, "a[0]: this Object would not read back"],
  [
    new (class Point {
      x = 1;
    })(),
    "a[0]: this Point would not read back",
  ],
  [new (class Day extends Date {})(0), "a[0]: this Day would not read back"],
  [new (class List extends Array {})(), "a[0]: this List would not read back"],
  [new Date(Number.NaN), "a[0]: JSON cannot represent an invalid Date"],
  [Object.assign(new Date(0), { zone: "UTC" }), 'a[0]: JSON cannot represent the field "zone"'],
  [new Uint16Array(1), "a[0]: JSON cannot represent Uint16Array"],
])("part %# is refused", (part, message) => {
  expect(() => stringifyJson({ a: [part] })).toThrow(message);
});

test("only a cycle is called circular", () => {
  const nested = (levels: number): unknown =>
    Array.from({ length: levels }).reduce((inner) => [inner], sent);
  expect(contentOf(readJson(stringifyJson(nested(1000))))).toBe(contentOf(nested(1000)));
  expect(() => stringifyJson(nested(1001))).toThrow("nested more than 1000 levels deep");
  const cycle = { a: { b: [] as unknown[] } };
  cycle.a.b.push(cycle.a);
  expect(() => stringifyJson(cycle)).toThrow("a.b[0]: JSON cannot represent a circular reference");
});

test("a read fails on an integer that a number would round, wherever it lies", () => {
  for (let length = 0; length < 40; length++) {
    const around = (json: string): string => `{"${"1".repeat(length)}":${json}}`;
    for (const number of ["9007199254740993", "-1234567890123456789", "9007199254740993.00"])
      expect(() => readJson(around(number))).toThrow(`would round the stored integer ${number}`);
    for (const json of ['"id 9007199254740993"', "0.30000000000000004441", `${2 ** 63}`])
      expect(readJson(around(json))).toEqual(JSON.parse(around(json)));
  }
});

test.runIf(hasTemporal)("without Temporal, only its values fail, and they survive a copy", () => {
  const text = stringifyJson({ due: new Temporal.PlainDate(2030, 1, 5), sent });
  const due = new Temporal.PlainDate(2030, 1, 5);
  vi.stubGlobal("Temporal", undefined);
  expect(() => readJson(text)).toThrow("Temporal.PlainDate, and this runtime has no Temporal");
  expect(() => stringifyJson(due)).toThrow("without the global Temporal");
  expect(stringifyJson(parseJson(text))).toBe(text);
  expect(readJson(stringifyJson({ sent }))).toStrictEqual({ sent });
});

test("bigints sort among the numbers by their exact values", () => {
  const sizes = [0n, 9n, 2n ** 53n, 2n ** 63n, 2n ** 70n, 10n ** 23n, 10n ** 25n, 2n ** 1024n];
  const bigints = sizes.flatMap((size) => [-11n, -1n, 0n, 1n, 2n, 10n].map((by) => size + by));
  const numbers = [0.5, Number.MAX_VALUE, ...bigints.map(Number).filter(Number.isFinite)];
  const values = [...bigints, 10n ** 999n - 1n, ...numbers].flatMap((one) => [one, -one]);
  const partOf = (value: number | bigint): string =>
    (typeof value === "bigint" ? encodeBigint(value) : encodeScalar(value)) as string;
  const order = <T>(a: T, b: T): number => Number(a > b) - Number(a < b);
  const parts = values.map(partOf);
  for (const [at, a] of values.entries()) {
    const part = parts[at] as string;
    expect(parts.map((other) => order(part, other))).toEqual(values.map((b) => order(a, b)));
    const decoded = decodeBigint(part.slice(1)) ?? (decodeScalar(part.slice(1)) as number);
    expect(order(decoded, a)).toBe(0);
  }
  expect(encodeBigint(10n ** 999n)).toBeUndefined();
});

test("the white space before a field's name is no note", () => {
  expect(readJson(`\t \t \t{\n\t  "5": 1,\n\t${" ".repeat(14)}"a" : 2}`)).toEqual({ 5: 1, a: 2 });
});

test.each(["1e999", "2E+308", `1${"0".repeat(250)}e99`])(
  "a number that overflows is not taken for a noted part: %#",
  (huge) => {
    const text = `\t \t \t{"a":[${huge},0],"b":[\t  "5",[${huge},1]],"c":\t  "6"}`;
    expect(parseJson(text)).toStrictEqual({ a: [Infinity, 0], b: [5n, [Infinity, 1]], c: 6n });
  },
);
