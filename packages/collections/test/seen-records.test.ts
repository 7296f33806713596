import { expect, test } from "vitest";
import { SeenRecords } from "../src/records/seen-records.js";

const COUNT = process.env["MODE"] === "quick" ? 20_000 : 1_100_000;

test("an iteration remembers every record, and mistakes none for another", () => {
  const seen = new SeenRecords(false);
  const countNew = (): number => {
    let count = 0;
    for (let id = 0; id < COUNT; id++) if (seen.add(`#n:${id}`)) count += 1;
    return count;
  };
  expect([countNew(), countNew()]).toEqual([COUNT, 0]);
});
