import { describe, expect, test, vi } from "vitest";
import { StoreFixture } from "./store-fixture.js";

describe.each(["memory", "disk"] as const)("with a %s index, count", (index) => {
  async function open() {
    const fixture = new StoreFixture();
    const db = await fixture.open({ index });
    await db.putMany(Array.from({ length: 500 }, (_, at) => [`k${1000 + at}`, "v"] as const));
    return { db, fixture };
  }

  /** Makes each step seem to use up a slice of time. */
  function slowDown({ clock }: StoreFixture): void {
    let nowMs = clock.monotonicMs();
    vi.spyOn(clock, "monotonicMs").mockImplementation(() => (nowMs += 10));
  }

  test("leaves out deleted and expired keys, and reads no value", async () => {
    const { db, fixture } = await open();
    await db.delete("k1000");
    await db.put("k1001", "v", { ttlMs: 1_000 });
    expect(await db.count()).toBe(499);
    fixture.clock.advance(1_000);
    const { cache } = db.stats();
    expect([await db.count(), await db.view().count({ lt: "k1010" })]).toEqual([498, 8]);
    expect(db.stats().cache).toEqual(cache);
    await db.close();
    await using reader = await fixture.open({ readOnly: true });
    expect(await reader.count()).toBe(498);
  });

  test("reflects the state at the time of the call, or of its snapshot", async () => {
    const { db, fixture } = await open();
    using snapshot = db.view().snapshot();
    slowDown(fixture);
    const [count] = await Promise.all([db.count(), db.put("z", "v")]);
    expect([count, await snapshot.count(), await db.count()]).toEqual([500, 500, 501]);
    await db.close();
    await expect(db.count()).rejects.toMatchObject({ code: "BITCASK_CLOSED" });
  });

  test("yields to the event loop, and stops when aborted", async () => {
    const { db, fixture } = await open();
    const end = new AbortController();
    slowDown(fixture);
    setImmediate(() => end.abort());
    const counting = db.count({ signal: end.signal });
    await expect(counting).rejects.toMatchObject({ code: "BITCASK_ABORTED" });
    await db.close();
  });
});
