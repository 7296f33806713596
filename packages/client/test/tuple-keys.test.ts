import assert from "node:assert/strict";
import { runInNewContext } from "node:vm";
import { routingKey } from "@titan/ring";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { decodeKey, encodeKey, type KeyPart, keyPrefix } from "../src/index.js";

const seed = Number(process.env["TITAN_SEED"] ?? 1);
const numRuns = Number(process.env["TITAN_RUNS"] ?? 2000);
const [FIRST, LAST] = [new Date("0000-01-01T00:00:00Z"), new Date("9999-12-31T23:59:59.999Z")];

const part = fc.oneof(
  fc.boolean(),
  fc.double({ noNaN: true, noDefaultInfinity: true }).map((value) => value + 0),
  fc.integer({ min: -100, max: 100 }).map((value) => value / 8),
  fc.date({ min: FIRST, max: LAST, noInvalidDate: true }),
  fc.constantFrom<KeyPart>(new Date(0), new Date(0).toJSON(), "", "a", "ab", 1, 1.5, 10),
  fc.string({ unit: fc.constantFrom(...Array.from("\0 #$%&a{|}~\x7fé\uffff😀")), maxLength: 3 }),
  fc.string({ unit: "binary" }),
);
const tuple = fc.array(part, { maxLength: 2 });

const byBytes = (a: string, b: string): number => Buffer.compare(Buffer.from(a), Buffer.from(b));
const typeOf = (value: KeyPart): string => (value instanceof Date ? "date" : typeof value);

function byParts([a, ...as]: readonly KeyPart[], [b, ...bs]: readonly KeyPart[]): number {
  if (a === undefined || b === undefined) return Number(a !== undefined) - Number(b !== undefined);
  if (typeOf(a) !== typeOf(b)) return byBytes(typeOf(a), typeOf(b));
  const order = typeof a === "string" ? byBytes(a, b as string) : Number(a > b) - Number(a < b);
  return order || byParts(as, bs);
}

test(`keys, prefixes and bounds follow the order of tuples (TITAN_SEED=${seed})`, async () => {
  const property = fc.property(tuple, tuple, tuple, (common, restOfA, restOfB) => {
    const [a, b] = [common.concat(restOfA), common.concat(restOfB)];
    fc.pre(a.length > 0 && b.length > 0);
    const key = encodeKey(a);
    const orderOfStart = byParts(a.slice(0, b.length), b);
    assert.equal(byBytes(key, encodeKey(b)), byParts(a, b));
    assert.equal(key.startsWith(keyPrefix(b)), orderOfStart === 0 && a.length > b.length);
    assert.equal(byBytes(key, `${encodeKey(b)}$`), orderOfStart > 0 ? 1 : -1);
    assert.deepEqual(decodeKey(key), a);
    assert.deepEqual(decodeKey(Buffer.from(key)), a);
    assert.equal(routingKey(key), key);
  });
  await fc.assert(property, { seed, numRuns });
});

test("tuple keys are encoded in a fixed format", () => {
  expect(encodeKey(["{a} b", -42, -0, true, runInNewContext("new Date(0)")])).toBe(
    "#s:|7Ba|7D%20b#n:Y57~#n:a0#b:true#d:1970-01-01T00:00:00.000Z",
  );
  expect([keyPrefix([]), keyPrefix(["a"])]).toEqual(["#", "#s:a#"]);
});

test.each([
  [undefined, "undefined"],
  [null, "null"],
  [Number.NaN, "NaN"],
  [-Infinity, "-Infinity"],
  [1n, "a bigint"],
  [Uint8Array.of(1), "bytes"],
  [["a"], "an object or array"],
  ["\ud800", "a string with a lone surrogate"],
  [new Date(Number.NaN), "an invalid date"],
  [new Date(+LAST + 1), "+010000-01-01"],
  [new Date(+FIRST - 1), "-000001-12-31"],
])("the error for an unsupported tuple key part names that part (case %#)", (value, name) => {
  for (const encode of [encodeKey, keyPrefix]) {
    expect(() => encode(["a", value as never])).toThrow(/^key part 1 must be/);
    expect(() => encode(["a", value as never])).toThrow(`not ${name}`);
  }
});

test("a tuple key must be an array with at least one part", () => {
  expect(() => encodeKey([])).toThrow("at least one part");
  expect(() => keyPrefix("users" as never)).toThrow("expected an array");
  expect(() => decodeKey(undefined as never)).toThrow("expected a key, got undefined");
});

test.each([
  ...["", "#", "user:7", "{t}#s:a", "#s:a#", "#s:a$", "#s:%61", "#s:a b", "#x:1", "#a:null"],
  ...["#n:42", "#n:b042", "#n:", "#b:yes", "#d:2030", "#d:never", "#s:\ud800"],
])("decodeKey refuses %j, which is not an encoded tuple", (key) => {
  expect(() => decodeKey(key)).toThrow("was not made by encodeKey()");
});
