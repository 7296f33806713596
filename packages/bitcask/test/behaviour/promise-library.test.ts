/** Some programs replace the global `Promise`, as with Bluebird. Async functions do not use it. */
import { afterEach, expect, test, vi } from "vitest";
import { collect, StoreFixture } from "./store-fixture.js";

afterEach(() => void vi.unstubAllGlobals());

test("reads return values, not nested promises, when the global Promise is replaced", async () => {
  const db = (await new StoreFixture().open()).view({ values: "string" });
  const large = "x".repeat(100_000);
  const entries = [
    { key: "large", value: large },
    { key: "small", value: "v" },
  ];
  await db.putMany(entries);
  vi.stubGlobal("Promise", class<T> extends Promise<T> {});
  const first = await db.transaction((tx) => tx.entries({ reverse: true }).next());
  expect(first.value).toEqual(entries[1]);
  expect(await db.get("large")).toBe(large);
  expect(await db.getEntry("large")).toEqual(entries[0]);
  expect(await db.getMany(["large", "small"])).toEqual([large, "v"]);
  expect(await collect(db.entries())).toEqual(entries);
});
