import { setImmediate as idle } from "node:timers/promises";
import { expect, test } from "vitest";
import { StoreFixture } from "../behaviour/store-fixture.js";

const WAIT = { prefix: "q", waitMs: 1000 };

test("waiting take() calls are served in order, and the remaining ones return nothing on timeout", async () => {
  const fixture = new StoreFixture();
  await using raw = await fixture.open();
  const db = raw.view();
  const [first, second, third] = [1, 2, 3].map(() => db.take(WAIT));
  await idle();
  await db.putMany(["other", "q1", "q2"].map((key) => ({ key, value: "" })));
  expect([await first, await second]).toMatchObject([[{ key: "q1" }], [{ key: "q2" }]]);
  fixture.clock.advance(1000);
  expect(await third).toEqual([]);
});

test("a waiting take gets a put that was committed together with its first, empty attempt", async () => {
  await using db = await new StoreFixture().open();
  const [, taken] = await Promise.all([db.put("other", ""), db.take(WAIT), db.put("q", "")]);
  expect(taken).toHaveLength(1);
});

test("a waiting take() gets an entry whose reservation expires, even if an earlier take() was aborted", async () => {
  const fixture = new StoreFixture();
  await using db = await fixture.open();
  await db.put("q", "");
  await db.take({ prefix: "q", holdMs: 10 });
  const controller = new AbortController();
  const aborted = db.take({ ...WAIT, signal: controller.signal });
  const next = db.take(WAIT);
  await idle();
  controller.abort();
  await expect(aborted).rejects.toMatchObject({ code: "BITCASK_ABORTED", outcome: "not-applied" });
  await idle();
  fixture.clock.advance(10);
  expect(await next).toHaveLength(1);
});

test("closing the store rejects waiting takes and leaves no timer", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open();
  const asleep = db.take(WAIT);
  await idle();
  const results = await Promise.allSettled([asleep, db.take(WAIT), db.close()]);
  const closed = { reason: { code: "BITCASK_CLOSED", outcome: "not-applied" } };
  expect(results).toMatchObject([closed, closed, { status: "fulfilled" }]);
  expect(fixture.clock.timerCount).toBe(0);
});
