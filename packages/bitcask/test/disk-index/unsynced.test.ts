import { yieldToEventLoop } from "@titan/platform";
import { expect, test } from "vitest";
import { StoreFixture, text } from "../behaviour/store-fixture.js";

test("a memtable flush makes the data that it indexes durable, even with syncing off", async () => {
  const fixture = new StoreFixture();
  const options = { index: "disk", memtableEntries: 4, sync: "never" } as const;
  const db = await fixture.open(options);
  for (const key of "abcdef") await db.put(key, key);
  while (db.stats().index?.flushes === 0) await yieldToEventLoop();
  fixture.cutPower();
  await using again = await fixture.open(options);
  expect(["a", "d"].map((key) => text(again.getSync(key)))).toEqual(["a", "d"]);
});
