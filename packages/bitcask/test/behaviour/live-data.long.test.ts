/** The cost of calls and the limit of the index follow the keys that are live. */
import assert from "node:assert/strict";
import { setImmediate as idle } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { LatestState } from "../../src/api/atomic/latest-state.js";
import { ExpirySweep } from "../../src/engine/merge/expiry-sweep.js";
import { OldVersions } from "../../src/index/memory/old-versions.js";
import type { Bitcask } from "../../src/index.js";
import { SeededRandom } from "../../src/testing/index.js";
import { StoreFixture, text } from "./store-fixture.js";

const { TITAN_SEED = "1" } = process.env;
const JOBS = { prefix: "job:" };
const COUNT = 20_000;
const BOUNDED = { sync: "never", maxKeydirBytes: 4 << 20, autoMerge: false } as const;

const jobs = (count: number, prefix = "job:") =>
  Array.from({ length: count }, (_, at) => ({ key: `${prefix}${100_000 + at}`, value: "" }));

/** How many records of the index `work` looks at. */
async function recordsRead(work: () => unknown): Promise<number> {
  using reads = vi.spyOn(OldVersions.prototype, "visibleAt");
  await work();
  return reads.mock.calls.length;
}

/** Adds keys until not one more fits. @returns how many it added */
async function fill(db: Bitcask, prefix: string, ttlMs?: number): Promise<number> {
  const before = db.stats().keys;
  for (let size = 1024, batch = 1000; size >= 1; batch++) {
    assert.ok(batch < 1200);
    try {
      await db.putMany(jobs(size, `${prefix}${batch}`), { ttlMs });
    } catch (error) {
      assert.equal((error as { code?: string }).code, "BITCASK_INDEX_FULL");
      size /= 2;
    }
  }
  return db.stats().keys - before;
}

test.each(["expired", "deleted"])(
  "scans, take() and deleteRange skip %s keys in blocks instead of reading each one",
  async (kind) => {
    using _sweep = vi.spyOn(ExpirySweep.prototype, "expect").mockReturnValue();
    const fixture = new StoreFixture();
    await using db = await fixture.open();
    await db.putMany(jobs(COUNT), { ttlMs: 10 });
    using view = db.snapshot();
    if (kind === "expired") fixture.clock.advance(10);
    else await db.deleteRange(JOBS);
    const calls = async (): Promise<void> => {
      expect([...db.keysSync(JOBS), ...db.entriesSync({ reverse: true })]).toEqual([]);
      expect([await db.take(JOBS), await db.deleteRange(JOBS)]).toEqual([[], 0]);
    };
    await calls();
    expect(await recordsRead(calls)).toBeLessThan(COUNT / 50);
    await db.put("job:110000", "back");
    expect(await db.view().take(JOBS)).toMatchObject([{ value: "back" }]);
    expect([...view.keysSync()]).toHaveLength(COUNT);
  },
);

test(`scans and snapshots are right while blocks come and go (seed ${TITAN_SEED})`, async () => {
  const random = new SeededRandom(Number(TITAN_SEED));
  const fixture = new StoreFixture();
  await using db = await fixture.open();
  const all = jobs(3000);
  const ends = new Map<string, number>();
  const views = [{ view: db.snapshot(), keys: [] as string[] }];
  for (let nowMs = 0; nowMs < 3000; nowMs += 10) {
    const from = random.nextInt(all.length);
    const some = all.slice(from, from + (random.nextInt(3) === 0 ? 900 : 1));
    const ttlMs = random.nextInt(4) * 15;
    if (ttlMs > 0) await db.putMany(some, { ttlMs });
    else await db.batch(some.map(({ key }) => ({ type: "delete", key })));
    for (const { key } of some) ends.set(key, nowMs + ttlMs);
    const live = all.map(({ key }) => key).filter((key) => (ends.get(key) ?? 0) > nowMs);
    views.push({ view: db.snapshot(), keys: live });
    if (views.length > 3) views.splice(random.nextInt(3), 1)[0]?.view.release();
    for (const { view, keys } of views) {
      const reverse = random.nextInt(2) === 0;
      assert.deepEqual(
        [...view.keysSync({ reverse })].map(text),
        reverse ? keys.toReversed() : keys,
      );
    }
    fixture.clock.advance(10);
    await idle();
  }
});

test("take() does not rescan reserved keys after a put, a delete or the expiry of a reservation", async () => {
  const fixture = new StoreFixture();
  await using raw = await fixture.open();
  const db = raw.view();
  await db.putMany(jobs(5000));
  for (let holdMs = 1; holdMs <= 20; holdMs++) await db.take({ ...JOBS, holdMs });
  while ((await db.take({ ...JOBS, limit: 1000, holdMs: 60_000 })).length > 0);
  const reads = await recordsRead(async () => {
    for (let at = 0; at < 20; at++) {
      const key = `job:${100_100 + at * 200}`;
      await Promise.all([db.put(`${key}x`, ""), db.delete(key)]);
      fixture.clock.advance(1);
      const taken = await db.take({ ...JOBS, lt: `job:9${at}`, limit: 9 });
      expect(taken).toMatchObject([{ key: `job:${100_000 + at}` }, { key: `${key}x` }]);
    }
  });
  expect(reads).toBeLessThan(1000);
});

test.each(["take", "deleteRange"] as const)(
  "concurrent calls of %s do not rescan the keys that queued calls have removed",
  async (call) => {
    await using db = await new StoreFixture().open();
    await db.putMany(jobs(500));
    using find = vi.spyOn(LatestState.prototype, "find");
    await Promise.all(jobs(500, "job:9").flatMap(({ key }) => [db.put(key, ""), db[call](JOBS)]));
    expect(db.stats().keys).toBe(call === "take" ? 500 : 0);
    expect(find.mock.calls.length).toBeLessThanOrEqual(1500);
  },
);

test("a put or an expired reservation wakes only a take() that waits on that key's range", async () => {
  const fixture = new StoreFixture();
  await using db = await fixture.open();
  const take = (prefix: string) => db.take({ prefix, waitMs: 100, holdMs: 10 });
  const others = jobs(200).map(({ key }) => take(key));
  const [first, second] = [take("mine"), take("mine")];
  await idle();
  using attempts = vi.spyOn(LatestState.prototype, "change");
  await db.put("mine", "");
  expect(await first).toHaveLength(1);
  await idle();
  fixture.clock.advance(10);
  expect(await second).toHaveLength(1);
  expect(attempts).toHaveBeenCalledTimes(3);
  fixture.clock.advance(90);
  expect((await Promise.all(others)).flat()).toEqual([]);
});

test.each(["k", "k".repeat(90)])(
  "a full index accepts a new key for each deleted one (%#)",
  async (k) => {
    await using db = await new StoreFixture().open(BOUNDED);
    const count = await fill(db, `${k}a`);
    const full = db.stats();
    expect(full.keydirUsedBytes).toBeGreaterThan(full.keydirBytes / 2);
    await db.take({ prefix: k, limit: 3 });
    expect(await fill(db, `${k}b`)).toBeGreaterThanOrEqual(3);
    const view = db.snapshot();
    await db.deleteRange({ prefix: k });
    view.release();
    expect(await fill(db, `${k}c`)).toBeGreaterThanOrEqual(count);
    expect(db.stats().keydirUsedBytes).toBeLessThanOrEqual(BOUNDED.maxKeydirBytes);
    await db.deleteRange({ prefix: k });
    expect(db.stats().keydirUsedBytes).toBe(0);
  },
);

test.each(["close", "crash"])("deletions make room in a full index after a %s", async (end) => {
  const fixture = new StoreFixture();
  const before = await fixture.open(BOUNDED);
  await fill(before, "a");
  if (end === "close") await before.close();
  else fixture.kill();
  await using db = await fixture.open(BOUNDED);
  await db.take({ prefix: "a", limit: 3 });
  expect(await fill(db, "b")).toBeGreaterThanOrEqual(3);
});

test("expired keys free index space at once, and do not prevent the store from reopening", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open(BOUNDED);
  for (const prefix of "abcd") {
    expect(await fill(db, prefix, 50)).toBeGreaterThan(30_000);
    fixture.clock.advance(50);
    await expect.poll(() => db.stats().keys, { timeout: 20_000 }).toBe(0);
  }
  expect(db.stats().keydirBytes).toBeLessThan(1.5 * BOUNDED.maxKeydirBytes);
  fixture.kill();
  await using again = await fixture.open(BOUNDED);
  await again.merge();
  expect(await fill(again, "e")).toBeGreaterThan(30_000);
});
