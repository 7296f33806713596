import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import { expect, expectTypeOf, test, vi } from "vitest";
import type { TitanStore } from "../api/titan-store.js";
import { checkConditionText, checkOperationText } from "../values/exact-json.js";
import { resolveValues, type ValueSerializer } from "../values/values.js";
import { parseCondition } from "./condition-arguments.js";
import { ComparedValue, conditionHolds, conditionTest } from "./conditions.js";

function compare(stored: string, operand: string, rounds = false): number {
  const value = new ComparedValue({ value: Buffer.from(stored) }, { rounds });
  return Math.sign(value.compareJson(Buffer.from(operand)));
}

/** In ascending order. The numbers in one string are equal. */
const NUMBERS = [
  "-1e400 -10E399",
  "-1790000000000000002",
  "-1790000000000000001",
  "-0.05 -5e-2",
  "0 -0 0.000 0e999",
  "1e-400",
  "4e-324",
  "5e-324",
  "0.1 1e-1 0.100000000000000000000",
  "0.10000000000000000001",
  "10 1e1 1.0E+01 100e-1",
  "1790000000000000000 1.79e18",
  "1790000000000000001 1790000000000000001.0 1.790000000000000001e18",
  "1e99999999999999999998",
  "1e99999999999999999999 10e99999999999999999998",
].flatMap((group, rank) => group.split(" ").map((text) => ({ text, rank })));

test("JSON numbers are compared exactly, except in old log entries, where they are compared as doubles", () => {
  for (const a of NUMBERS) {
    for (const b of NUMBERS) {
      const [x, y] = [Number(a.text), Number(b.text)];
      for (const rounds of [false, true]) {
        const order = rounds ? Number(x > y) - Number(x < y) : Math.sign(a.rank - b.rank);
        assert.equal(compare(` ${a.text}\n`, b.text, rounds), order, `${a.text} ${b.text}`);
        const nested = compare(`{"n": [${a.text}]}`, `{"n":[${b.text}]}`, rounds);
        assert.equal(nested, order === 0 ? 0 : Number.NaN, `${a.text} ${b.text}`);
      }
    }
  }
});

test("JSON texts other than numbers compare equal if they parse to the same value", () => {
  const items =
    String.raw`1 "1" "a" "\u0061" "\\" "\":{" "\ud800" "\ud801" true null {} [] [{}]`.split(" ");
  const texts = items.flatMap((item) => [
    `[${item},{}]`,
    `[ ${item} , { } ]`,
    `{"a":${item},"":{"b":1}}`,
    `{ "" : {"b":1} , "\\u0061"\n:${item} }`,
    `{"a":1,"a":${item}}`,
    `{"a":${item}}`,
    `{"__proto__":${item}}`,
  ]);
  for (const a of texts) {
    for (const b of texts)
      assert.equal(compare(a, b) === 0, isDeepStrictEqual(JSON.parse(a), JSON.parse(b)), a + b);
  }
  for (const invalid of ["[1,]", "[1", '["', "\ufeff[1]", "[01]", "[1]\u00a0", ""])
    assert.equal(compare(invalid, "[1]"), Number.NaN);
  const deep = `${'{"a":'.repeat(20_000)}1${"}".repeat(20_000)}`;
  assert.equal(compare(deep, deep.replace("1", "1.0")), 0);
  assert.equal(compare('{"a":[1,2,3,4,5,6],"a":1}', '{"a":1}'), 0);
});

test("many conditions on the same key read and parse its value only once", () => {
  const conditions = Array.from({ length: 100 }, (_, at) => {
    const [key, value] = [Uint8Array.of(at % 2), Buffer.from(`[${at}]`)];
    return { key, type: "value", operator: "not-equal", value, json: true } as const;
  });
  const read = vi.fn(() => ({ value: Buffer.from("[]"), revision: 1 }));
  const beforeParse = vi.fn();
  expect(conditions.every(conditionTest(conditions, read, { beforeParse }))).toBe(true);
  expect([read.mock.calls.length, beforeParse.mock.calls.length]).toEqual([2, 2]);
});

test("the JSON text of conditions is checked for duplicate fields, and numbers keep all digits", () => {
  const check = (text: string) => checkConditionText(text, (field) => new Error(`${field}!`));
  expect(() => check('{"if":[{"key":"a"}],"then":[],"i\\u0066":[]}')).toThrow("if!");
  expect(() => check('{"if":[{},{"value":"a","value":"b"}]}')).toThrow("if[1].value!");
  expect(() => check('{"if":[{"revision":7.00000000000000001}]}')).toThrow("if[0].revision!");
  const text = '{"then":[{"value":1}],"if":[{"key":{"hex":"00"}},{"value":0.10000000000000001}]}';
  expect([...check(text)]).toEqual([[1, "0.10000000000000001"]]);
});

test("a transaction may repeat no field within one object", () => {
  const check = (text: string) =>
    checkOperationText(text, (field, problem) => new Error(`${field} ${problem}`));
  expect(() => check('{"then":[],"th\\u0065n":[]}')).toThrow("then is given twice");
  expect(() => check('{"then":[{"key":"a","key":"a"}]}')).toThrow(/^body .* "key" is given twice/);
  expect(() => check('{"then":[{"key":{"hex":"00","hex":"01"}}]}')).toThrow('"hex" is given twice');
  expect(() => check('{"then":[{"key":{"key":1},"value":"key"},{"key":"b"}]}')).not.toThrow();
  expect(() => check(`${'{"key":'.repeat(20_000)}1${"}".repeat(20_000)}`)).not.toThrow();
});

test("a condition with a revision compares a raw JSON number without rounding it", () => {
  // These are the bytes of a `JSON.rawJSON`.
  const encode = (text: unknown) => Buffer.from(text as string);
  const context = { codec: resolveValues("json"), hasRevisions: true, encode };
  const entry = { value: encode("1790000000000000001"), revision: 7 };
  const holds = (value: string) =>
    parseCondition({ key: "k", value, revision: 7 }, context).every((one) =>
      conditionHolds(one, entry),
    );
  expect(holds("1790000000000000001")).toBe(true);
  expect(holds("1790000000000000002")).toBe(false);
});

test.each([
  ["19.989999999999998", "19.99", true],
  ["19.989999999999995", "19.99", false],
  ["1.0000000000000000001", "1", true],
  ["1.0000000000000001e-05", "0.00001", true],
  ["9.9999999999999992e+22", "1e+23", true],
  ["9007199254740993", "9007199254740992", false],
  ["9007199254740993.0", "9007199254740992", false],
  ["1.790000000000000001e18", "1790000000000000000", false],
  ["1e400", "1e401", false],
])("with rounded fractions, %s equals %s: %s", (stored, operand, isEqual) => {
  for (const wrap of [(number: string) => number, (number: string) => `{"a":[${number}]}`]) {
    const value = new ComparedValue({ value: Buffer.from(wrap(stored)) });
    expect(value.compareJson(Buffer.from(wrap(operand)), true) === 0).toBe(isEqual);
    expect(value.compareJson(Buffer.from(wrap(operand)))).not.toBe(0);
  }
});

test("serialized values that differ only in private fields are not equal", () => {
  class Money {
    readonly #cents: number;
    constructor(cents: number) {
      this.#cents = cents;
    }
    toJSON(): number {
      return this.#cents;
    }
  }
  const codec = resolveValues({
    stringify: (value: unknown) => JSON.stringify(value),
    parse: (text: string): unknown =>
      JSON.parse(text, (name, value) => {
        if (name === "price") return new Money(value);
        return name === "tags" ? new Set(value) : value;
      }),
  });
  const context = { codec, hasRevisions: false, encode: (value: unknown) => codec.encode(value) };
  const holds = (stored: unknown, value: unknown): boolean =>
    parseCondition({ value }, context).every((condition) =>
      conditionHolds(condition, { value: codec.encode(stored), revision: 1 }),
    );
  expect(holds({ price: new Money(1) }, { price: new Money(2) })).toBe(false);
  expect(holds({ price: new Money(1) }, { price: new Money(1) })).toBe(true);
  expect(holds({ id: 1, tags: ["a", "b"] }, { tags: ["b", "a"], id: 1 })).toBe(true);
});

test("a view of a TitanStore accepts a type argument for serialized values", () => {
  const view = (db: TitanStore<string>, values: ValueSerializer<Date>) => db.view<Date>({ values });
  expectTypeOf(view).returns.toEqualTypeOf<TitanStore<Date, string, Date>>();
});
