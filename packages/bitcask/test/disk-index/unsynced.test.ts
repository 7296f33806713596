import { turnOfEventLoop } from "@titan/platform";
import { expect, test } from "vitest";
import { Bench, text } from "../behaviour/bench-store.js";

test("a flush makes the data that it covers durable, even without syncs", async () => {
  const bench = new Bench();
  const options = { index: "disk", memtableEntries: 4, sync: "never" } as const;
  const db = await bench.open(options);
  for (const key of "abcdef") await db.put(key, key);
  while (db.stats().index?.flushes === 0) await turnOfEventLoop();
  bench.cutPower();
  await using again = await bench.open(options);
  expect(["a", "d"].map((key) => text(again.getSync(key)))).toEqual(["a", "d"]);
});
