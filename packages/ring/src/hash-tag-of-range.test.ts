import * as fc from "fast-check";
import { expect, test } from "vitest";
import { hashTagOfRange } from "./hash-tag-of-range.js";
import { tokenOf } from "./token.js";

function tagOf({ prefix = "", start = "", end = "" }): string | undefined {
  const range = { prefix: Buffer.from(prefix), start: Buffer.from(start), end: Buffer.from(end) };
  const tag = hashTagOfRange(range);
  return tag && Buffer.from(tag).toString();
}

test.each([
  [{ prefix: "{a}" }, "{a}"],
  [{ prefix: "jobs:{a}:{b}" }, "jobs:{a}"],
  [{ start: "{a}1", end: "{a}2" }, "{a}"],
  [{ start: "{a}", end: "{a~" }, "{a}"],
  [{ start: "{a}", end: "{a~0" }, undefined],
  [{ start: "{a}1", end: "{b}1" }, undefined],
  [{ start: "1{a}", end: "2{a}" }, undefined],
  [{ start: "{a}" }, undefined],
  [{ end: "{a}1" }, undefined],
  [{ prefix: "{a" }, undefined],
  [{ prefix: "{}{a}" }, undefined],
  [{}, undefined],
])("the hash tag of the range %j is %j", (range, tag) => {
  expect(tagOf(range)).toBe(tag);
});

test("every key of a range begins with the range's hash tag and has its token", async () => {
  const tail = fc.string({ unit: fc.constantFrom("{", "}", "~", "a"), maxLength: 3 });
  const head = fc.constantFrom("", "{", "{a", "{a}", "{a}", "{a~", "a{a}", "{}");
  const key = fc.tuple(head, tail).map((parts) => parts.join(""));
  const bound = fc.oneof(fc.constant(""), key, key);
  const ranges = fc.record({ prefix: bound, start: bound, end: bound });
  let checked = 0;
  const property = fc.property(ranges, fc.array(key, { minLength: 10 }), (range, keys) => {
    const { prefix, start, end } = range;
    const tag = tagOf(range);
    if (tag === undefined) return;
    for (const one of keys) {
      if (!one.startsWith(prefix) || one < start || (end !== "" && one >= end)) continue;
      checked += 1;
      expect([one.slice(0, tag.length), tokenOf(one)]).toEqual([tag, tokenOf(tag)]);
    }
  });
  await fc.assert(property, { numRuns: 1_000 });
  expect(checked).toBeGreaterThan(0);
});
