import * as fc from "fast-check";
import { expect, test } from "vitest";
import { compareKeys, decodeParts, encodePart } from "../src/format/key-values.js";
import type { Scalar } from "../src/model/field-types.js";

const seed = Number(process.env["TITAN_SEED"] ?? 1);
const numRuns = Number(process.env["TITAN_RUNS"] ?? 3000);
const encode = (values: readonly unknown[]) => values.map((one) => encodePart(one, "x")).join("");
const bytes = (a: string, b: string) => Buffer.compare(Buffer.from(a), Buffer.from(b));

const scalar = fc.oneof(
  fc.boolean(),
  fc.double({ noNaN: true, noDefaultInfinity: true }).map((value) => value + 0),
  fc.integer({ min: -2000, max: 2000 }).map((value) => value / 8),
  fc.string({
    unit: fc.constantFrom(...Array.from("\0 !#$%&a5z{|}~\x7f\x80é\uffff😀")),
    maxLength: 3,
  }),
  fc.string({ unit: "binary" }),
);

function naturalOrder(a: Scalar, b: Scalar): number {
  if (typeof a !== typeof b) return typeof a < typeof b ? -1 : 1;
  if (typeof a === "string") return bytes(a, b as string);
  return Number(a > b) - Number(a < b);
}

test("encoded keys sort in the order of their values, decode exactly and contain no braces", async () => {
  const pair = fc.tuple(scalar, scalar);
  const property = fc.property(pair, pair, fc.boolean(), (a, other, isTie) => {
    const b = isTie ? ([a[0], other[1]] as const) : other;
    const expected = naturalOrder(a[0], b[0]) || naturalOrder(a[1], b[1]);
    expect(bytes(encode(a), encode(b))).toBe(expected);
    expect(Math.sign(compareKeys(encode(a), encode(b)))).toBe(expected);
    expect(decodeParts(encode(a))).toEqual(a);
    expect(encode(a)).not.toMatch(/[{} \n$]/);
  });
  await fc.assert(property, { seed, numRuns });
});

test.each([
  [false, "#b:false"],
  [-0, "#n:a0"],
  [0.5, "#n:a0.5"],
  [1.5e-7, "#n:a0.00000015"],
  [341_730, "#n:f341730"],
  [1e25, `#n:z0261${"0".repeat(25)}`],
  [-42, "#n:Y57~"],
  [-1e25, `#n:A9738${"9".repeat(25)}~`],
  ["New York #1", "#s:New%20York%20%231"],
  ["{Zürich}", "#s:|7BZürich|7D"],
  [new Date(0), "#s:1970-01-01T00:00:00.000Z"],
])("key format 1 encodes %j as %s", (value, part) => {
  expect(encode([value])).toBe(part);
});

test.each([
  NaN,
  Infinity,
  10n ** 999n,
  Uint8Array.of(1),
  null,
  {},
  [],
  "\ud800",
  "x".repeat(1025),
  new Date(NaN),
  new Date(8e15),
])("unsupported value %# cannot be indexed", (value) => {
  expect(() => encodePart(value, "x")).toThrow(
    expect.objectContaining({ code: "COLLECTION_NOT_INDEXABLE" }),
  );
});
