import { expect, test } from "vitest";
import { WatchedKeys } from "./watched-keys.js";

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

test("the removal of any of many keys is reported", () => {
  const keys = new WatchedKeys();
  for (let at = 0; at <= 150_000; at++) keys.add(`${at}`);
  keys.beginListing();
  for (let at = 0; at < 150_000; at++) keys.add(`${at}`);
  expect([...keys.endListing()]).toEqual(["150000"]);
});
