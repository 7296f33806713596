import { expect, test } from "vitest";
import { yieldedRecords } from "../src/records/queries/seen-records.js";

const COUNT = 1_100_000;

test("an iteration tracks every record that it has yielded, and never confuses two records", () => {
  const seen = yieldedRecords(false);
  const countNew = (): number => {
    let count = 0;
    for (let id = 0; id < COUNT; id++) if (seen.add(`#n:${id}`)) count += 1;
    return count;
  };
  expect([countNew(), countNew()]).toEqual([COUNT, 0]);
});

test("an iteration fails at its limit of remembered records, unless it is in a transaction", () => {
  const [alone, inTransaction] = [yieldedRecords(false, 2), yieldedRecords(true, 2)];
  expect(["a", "b", "a"].map((id) => alone.add(id))).toEqual([true, true, false]);
  expect(() => alone.add("c")).toThrow("cannot remember more than 2 records");
  expect(["a", "b", "c", "c"].map((id) => inTransaction.add(id))).not.toContain(false);
});
