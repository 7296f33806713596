import { getEventListeners } from "node:events";
import { setImmediate as idle } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { LatestState } from "../../src/api/atomic/latest-state.js";
import type { Bitcask } from "../../src/index.js";
import { StoreFixture } from "../behaviour/store-fixture.js";

const POLLS = Object.entries<(db: Bitcask) => Promise<unknown>>({
  cas: (db) => db.cas("k", { expected: "present", value: "" }),
  take: (db) => db.take({ prefix: "k" }),
  update: (db) => db.update("k", () => undefined),
});

test.each(POLLS)("a loop of %s that writes nothing yields to the event loop", async (_, poll) => {
  await using db = await new StoreFixture().open();
  let hasTurned = false;
  setImmediate(() => {
    hasTurned = true;
  });
  for (let count = 0; count < 300; count++) await poll(db);
  expect(hasTurned).toBe(true);
});

test("calls that share a signal share one listener, which is removed when the last call ends", async () => {
  const fixture = new StoreFixture();
  await using db = await fixture.open();
  const { signal } = new AbortController();
  const calls = ["a", "b"].flatMap((key) => [
    db.take({ prefix: key, waitMs: 10, signal }),
    db.update(key, () => new Promise<never>(() => {}), { timeoutMs: 10, signal }),
  ]);
  await idle();
  const listeners = getEventListeners(signal, "abort");
  fixture.clock.advance(10);
  await Promise.allSettled(calls);
  expect(listeners).toHaveLength(1);
  expect(getEventListeners(signal, "abort")).toEqual([]);
});

test("concurrent takes from several ranges do not rescan the keys already taken", async () => {
  await using db = await new StoreFixture().open();
  const prefixes = Array.from({ length: 90 }, (_, index) => `${index % 3}:`);
  await db.putMany(prefixes.map((prefix, index) => ({ key: prefix + index, value: "" })));
  const find = vi.spyOn(LatestState.prototype, "find");
  onTestFinished(() => find.mockRestore());
  const taken = await Promise.all(prefixes.map((prefix) => db.view().take({ prefix })));
  expect(new Set(taken.flat().map(({ key }) => key)).size).toBe(90);
  expect(find.mock.calls.length).toBeLessThanOrEqual(2 * 90);
});
