import { expect, test } from "vitest";
import { StoreFixture, text } from "../behaviour/store-fixture.js";
import { DISK, fill, keyOf } from "./stores.js";

const HOUR_MS = 3_600_000;

test.each([
  ["before", undefined],
  ["after", "v"],
])("a key that expires %s the start of a slow get reads as %s", async (when, expected) => {
  const fixture = new StoreFixture();
  await using db = await fixture.open(DISK);
  await fill(db, 4000, "v", { ttlMs: HOUR_MS });
  await db.merge({ all: true });
  const { clock } = fixture;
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
