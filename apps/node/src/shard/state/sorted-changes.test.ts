import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { StoreChange } from "../store/shard-store.js";
import { SortedChanges } from "./sorted-changes.js";

const key = fc
  .array(fc.constantFrom(0, 1, 127, 128, 255), { minLength: 1, maxLength: 4 })
  .map((bytes) => Buffer.from(bytes));
const range = fc.record(
  { gt: key, gte: key, prefix: key, lt: key, reverse: fc.boolean() },
  { requiredKeys: [] },
);
const step = fc.record({
  added: fc.array(key, { maxLength: 150, size: "max" }),
  deleted: fc.array(key, { maxLength: 2 }),
  range,
});

test("a search returns the latest change of each key in its range, in the range's direction", async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 5 }), (steps) => {
      const sorted = new SortedChanges([]);
      const model = new Map<string, StoreChange>();
      for (const [at, { added, deleted, range }] of steps.entries()) {
        for (const one of added) {
          const change = { type: "put", key: one, value: Uint8Array.of(at) } as const;
          sorted.set(change);
          model.set(one.toString("hex"), change);
        }
        for (const one of deleted) {
          sorted.delete(one);
          model.delete(one.toString("hex"));
        }
        const [gt, gte, prefix, lt] = [range.gt, range.gte, range.prefix, range.lt].map((bound) =>
          bound?.toString("hex"),
        );
        const expected = [...model.keys()]
          .filter((hex) => hex > (gt ?? "") && hex >= (gte ?? "") && hex < (lt ?? "z"))
          .filter((hex) => hex.startsWith(prefix ?? ""))
          .sort()
          .map((hex) => model.get(hex));
        expect(sorted.within(range)).toEqual(range.reverse ? expected.reverse() : expected);
      }
    }),
  );
});
