import assert from "node:assert/strict";
import { runInNewContext } from "node:vm";
import { jsonValues } from "@titan/kv-common";
import * as fc from "fast-check";
import { expect, test } from "vitest";

const seed = Number(process.env["TITAN_SEED"] ?? 1);
const REFUSAL = /JSON cannot represent|would not read back with its type/;
const json = jsonValues<unknown>();
const roundTrip = (value: unknown): unknown => json.decode(json.encode(value));

class Wallet {
  readonly #cents = 5;
  cents(): number {
    return this.#cents;
  }
}

const LOSSY: readonly unknown[] = [
  Number.NaN,
  -Infinity,
  Symbol("s"),
  () => 1,
  new Set(),
  new Map([[1, 2]]),
  Object.assign(new Map([[1, 2]]), { label: "a" }),
  new WeakMap(),
  /a/,
  new Error("e"),
  Promise.resolve(),
  new Float32Array(1),
  new ArrayBuffer(1),
  new URLSearchParams("a=1"),
  [1].values(),
  new Date(Number.NaN),
  new Wallet(),
  Object(1),
  Object.create({ inherited: 1 }),
  Object.assign([], { total: 1 }),
  { toJSON: () => new Set([1]) },
  runInNewContext("new Set([1])"),
];

test(`a lossy part is refused with its path at any depth (TITAN_SEED=${seed})`, async () => {
  const property = fc.property(
    fc.array(fc.boolean()),
    fc.jsonValue({ maxDepth: 2 }),
    (steps, sibling) => {
      const path = steps.map((isList) => (isList ? "[1]" : ".part")).join("");
      for (const lossy of LOSSY) {
        const root = steps.reduceRight(
          (part: unknown, isList) => (isList ? [sibling, part] : { sibling, part }),
          lossy,
        );
        assert.throws(
          () => json.encode({ root }),
          (error: Error) =>
            error.message.startsWith(`root${path}: `) && REFUSAL.test(error.message),
        );
      }
    },
  );
  await fc.assert(property, { seed, numRuns: 30 });
});

test(`any value reads back or is refused (TITAN_SEED=${seed})`, async () => {
  const anything = fc.anything({
    values: [
      fc.double(),
      fc.string({ unit: "binary" }),
      fc.constantFrom(null, true, -0, "\ud800", "negative zero"),
    ],
    withBigInt: true,
    withMap: true,
    withSet: true,
    withSparseArray: true,
    withTypedArray: true,
    maxKeys: 3,
  });
  const property = fc.property(anything, (value) => {
    let back: unknown;
    try {
      back = roundTrip(value);
    } catch (error) {
      assert.match(String(error), /^TypeError: .*JSON cannot represent/s);
      return;
    }
    assert.deepEqual(back, value);
  });
  await fc.assert(property, { seed, numRuns: 500 });
});

test("JSON values with array holes, undefined items or cycles are refused, but shared references are allowed", () => {
  expect(() => json.encode({ "a b": [1, undefined] })).toThrow('["a b"][1]: ');
  expect(() => json.encode(Object.assign([], { length: 1 }))).toThrow("[0]: ");
  const list: unknown[] = [];
  expect(roundTrip([list, list])).toEqual([[], []]);
  list.push({ list });
  expect(() => json.encode(list)).toThrow("[0].list: JSON cannot represent a circular reference");
});

test("JSON encoding handles dates, omitted fields, negative zero and cross-realm objects", () => {
  expect(roundTrip({ at: new Date(0), gone: undefined })).toStrictEqual({
    at: new Date(0),
  });
  expect(roundTrip([-0, 0, "negative zero"])).toEqual([-0, 0, "negative zero"]);
  expect(roundTrip(runInNewContext("({ a: [{ b: 1 }] })"))).toEqual({ a: [{ b: 1 }] });
});

test("an instance of a class is refused, with or without methods", () => {
  class Point {
    readonly x = 1;
  }
  class Account extends Point {
    #balance = 5;
    withdraw(amount: number): number {
      this.#balance -= amount;
      return this.#balance;
    }
  }
  class Square extends Point {
    get corners(): number {
      return 4;
    }
  }
  class Tile extends Square {}
  for (const instance of [new Point(), new Account(), new Square(), new Tile()])
    expect(() => roundTrip({ instance })).toThrow(/^instance: .*store a plain copy/);
});
