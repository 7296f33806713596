/** Each stand-in against the original in Node.js. */
import * as buffer from "node:buffer";
import * as crypto from "node:crypto";
import * as util from "node:util";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { Bytes } from "./bytes.js";
import { createHash, isDeepStrictEqual, isUtf8, randomInt, types } from "./index.js";

const RUNS = { numRuns: 200 };
const encodings = fc.constantFrom("utf8", "latin1", "hex", "base64", "base64url");

test("bytes are encoded, decoded and ordered as by Buffer", async () => {
  const short = fc.uint8Array({ maxLength: 3, max: 2 });
  const property = fc.property(
    fc.uint8Array(),
    encodings,
    short,
    short,
    (bytes, encoding, a, b) => {
      const text = Buffer.from(bytes).toString(encoding);
      expect(Bytes.from(bytes).toString(encoding)).toBe(text);
      expect([...Bytes.from(text, encoding)]).toEqual([...Buffer.from(text, encoding)]);
      expect(isUtf8(bytes)).toBe(buffer.isUtf8(bytes));
      expect(Bytes.compare(a, b)).toBe(Buffer.compare(a, b));
    },
  );
  await fc.assert(property, RUNS);
});

test("the byte helpers copy bytes, view an ArrayBuffer without copying, and do not throw on malformed text", () => {
  const source = Uint8Array.of(1, 2, 3);
  const [copy, view] = [Bytes.from(source), Bytes.from(source.buffer, 1, 2)];
  source[1] = 9;
  expect([[...copy], [...view]]).toEqual([
    [1, 2, 3],
    [9, 3],
  ]);
  expect([...Bytes.from("01zz02", "hex")]).toEqual([1]);
  expect([...Bytes.from("A!Q*", "base64url")]).toEqual([1]);
  expect(Bytes.from("\ufeffa").toString()).toBe("\ufeffa");
});

test("values are compared and classified as by node:util", async () => {
  const kinds = { withMap: true, withSet: true, withBoxedValues: true };
  const values = fc.anything({
    ...kinds,
    withTypedArray: true,
    withSparseArray: true,
    withNullPrototype: true,
    maxDepth: 2,
    maxKeys: 2,
    key: fc.constantFrom("a", "b"),
    values: [
      fc.constantFrom(0, -0, Number.NaN, "", null, undefined),
      fc.nat(1).map((ms) => new Date(ms)),
    ],
  });
  const property = fc.property(fc.clone(values, 2), values, ([value, twin], other) => {
    expect(isDeepStrictEqual(value, other)).toBe(util.isDeepStrictEqual(value, other));
    expect(isDeepStrictEqual(value, twin)).toBe(true);
    for (const [name, check] of Object.entries(types)) {
      expect(check(value), name).toBe(util.types[name as keyof typeof types](value));
    }
  });
  await fc.assert(property, RUNS);
  const [a, b] = [{ next: {} }, { next: {} }];
  [a.next, b.next] = [a, b];
  expect(isDeepStrictEqual(a, b)).toBe(true);
});

test("hashes are those of node:crypto, and random numbers stay within their bound", () => {
  const hash = crypto.createHash("sha256").update("titan_é").digest();
  expect([...createHash("sha256").update("titan_é").digest()]).toEqual([...hash]);
  expect(new Set(Array.from({ length: 200 }, () => randomInt(3)))).toEqual(new Set([0, 1, 2]));
});
