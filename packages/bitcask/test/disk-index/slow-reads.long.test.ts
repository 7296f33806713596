import { expect, test } from "vitest";
import { Bench, text } from "../behaviour/bench-store.js";
import { DISK, fill, keyOf } from "./stores.js";

const HOUR_MS = 3_600_000;

test.each([
  ["before", undefined],
  ["after", "v"],
])("a key that expires %s the start of a slow get reads as %s", async (when, expected) => {
  const bench = new Bench();
  await using db = await bench.open(DISK);
  await fill(db, 4000, "v", { ttlMs: HOUR_MS });
  await db.merge({ all: true });
  const { clock } = bench;
  const wallMs = clock.wallMs();
  const startMs = clock.monotonicMs();
  let elapsedMs = 0;
  clock.monotonicMs = () => startMs + elapsedMs++;
  clock.wallMs = () => wallMs + elapsedMs;
  for (let key = 0; key < 3000; key += 100) db.has(keyOf(key));
  for (let key = 0; key < 5; key++) await db.get(keyOf(key));
  if (when === "before") elapsedMs += HOUR_MS;
  const value = db.get(keyOf(3900));
  elapsedMs += HOUR_MS;
  expect(text(await value)).toBe(expected);
});
