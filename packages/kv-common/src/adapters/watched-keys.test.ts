import { expect, test } from "vitest";
import { MAX_WATCHED_KEYS, WatchedKeys } from "./watched-keys.js";

test("an interrupted listing loses no removal", () => {
  const keys = new WatchedKeys();
  for (const key of ["a", "b", "c"]) keys.add(key);
  keys.beginListing();
  keys.add("a");
  keys.beginListing();
  keys.add("b");
  expect([...keys.endListing()].toSorted()).toEqual(["a", "c"]);
  expect([...keys.endListing()]).toEqual([]);
});

test("a key beyond the limit is not kept, and makes the set partial", () => {
  const keys = new WatchedKeys();
  for (let at = 0; at < MAX_WATCHED_KEYS; at++) keys.add(`${at}`);
  keys.add("0");
  expect(keys.isPartial).toBe(false);
  keys.add("further");
  keys.beginListing();
  expect([keys.isPartial, [...keys.endListing()].length]).toEqual([true, MAX_WATCHED_KEYS]);
});
