/** Reads through the value cache, and of many keys at once. */
import { expect, test } from "vitest";
import { deflateCodec } from "../../src/index.js";
import { StoreFixture, text } from "./store-fixture.js";

test("cached reads stay correct after overwrites, deletes, expiry and merges", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open({ valueCacheBytes: 1024 * 1024 });
  await db.put("a", "1");
  await db.put("b", "1", { ttlMs: 1000 });
  for (let round = 0; round < 2; round++) {
    expect(text(db.getSync("a"))).toBe("1");
    expect(text(await db.get("b"))).toBe("1");
  }
  expect(db.stats().cache).toMatchObject({ hits: 2, misses: 2 });
  const value = db.getSync("a");
  value?.fill(0);
  expect(text(db.getSync("a"))).toBe("1");
  await db.put("a", "2");
  expect(text(db.getSync("a"))).toBe("2");
  await db.merge();
  const { misses } = db.stats().cache;
  expect(text(db.getSync("a"))).toBe("2");
  expect(db.stats().cache.misses).toBe(misses);
  fixture.clock.advance(1000);
  expect(db.getSync("b")).toBeUndefined();
  await db.delete("a");
  expect(db.getSync("a")).toBeUndefined();
  await db.close();
});

test("getMany returns small and large values in order, all as of the time of the call", async () => {
  const db = await new StoreFixture().open({ valueCacheBytes: 4 * 1024 * 1024 });
  const large = Buffer.alloc(100_000, "x");
  await db.batch([
    { type: "put", key: "small", value: "1" },
    { type: "put", key: "large", value: large },
    { type: "put", key: "é", value: "accent" },
  ]);
  for (let round = 0; round < 2; round++) {
    const reading = db.getMany(["large", "none", "small", Buffer.from("é"), "é", "small"]);
    const writing = db.batch([
      { type: "delete", key: "large" },
      { type: "put", key: "small", value: "2" },
    ]);
    const values = await reading;
    expect(values.map((value) => value?.length)).toEqual([100_000, undefined, 1, 6, 6, 1]);
    expect(text(values[2])).toBe("1");
    await writing;
    await db.batch([
      { type: "put", key: "large", value: large },
      { type: "put", key: "small", value: "1" },
    ]);
  }
  expect(await db.getMany([])).toEqual([]);
  await expect(db.getMany(["small", ""])).rejects.toMatchObject({ code: "BITCASK_KEY_EMPTY" });
  await expect(db.getMany(["\ud800"])).rejects.toMatchObject({ code: "BITCASK_INVALID_STRING" });
  await db.close();
  await expect(db.getMany(["small"])).rejects.toMatchObject({ code: "BITCASK_CLOSED" });
});

test("by default gets fill the cache but writes and scans do not, and a size of 0 disables it", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open();
  await db.put("a", "1");
  expect([...db.entriesSync()]).toHaveLength(1);
  expect(db.stats().cache).toEqual({ bytes: 0, hits: 0, misses: 1 });
  for (let round = 0; round < 2; round++) db.getSync("a")?.fill(0);
  expect(text(db.getSync("a"))).toBe("1");
  expect(db.stats().cache.hits).toBe(2);
  expect([...db.entriesSync()].map(({ value }) => text(value))).toEqual(["1"]);
  expect(db.stats().cache).toMatchObject({ hits: 3, misses: 2 });
  await db.close();
  await using off = await fixture.open({ valueCacheBytes: 0 });
  off.getSync("a");
  expect(off.stats().cache).toEqual({ bytes: 0, hits: 0, misses: 0 });
});

test("scans begin to fill an explicitly sized cache after a few hundred rows", async () => {
  await using db = await new StoreFixture().open({ valueCacheBytes: 1024 * 1024 });
  await Promise.all(Array.from({ length: 100 }, (_, at) => db.put(`key ${at}`, `${at}`)));
  const first = [...db.entriesSync()];
  expect(db.stats().cache).toEqual({ bytes: 0, hits: 0, misses: 100 });
  for (let round = 0; round < 3; round++) expect([...db.entriesSync()]).toEqual(first);
  const { hits, misses } = db.stats().cache;
  expect([...db.entriesSync()]).toEqual(first);
  expect(db.stats().cache).toMatchObject({ hits: hits + 100, misses });
});

test("a cached value has the same class as a value read from disk", async () => {
  await using db = await new StoreFixture().open({ compression: { codec: deflateCodec() } });
  await db.put("compressed", "x".repeat(5000));
  await db.put("expiring", "x".repeat(5000), { ttlMs: 1000 });
  await db.put("plain", "x");
  for (const key of ["compressed", "expiring", "plain"]) {
    expect(db.getSync(key)).toStrictEqual(db.getSync(key));
  }
  expect(db.stats().cache.hits).toBe(3);
});

test("the cached value of a key that expired and was removed does not reappear", async () => {
  const fixture = new StoreFixture();
  await using db = await fixture.open();
  await db.put("a", "old", { ttlMs: 10 });
  db.getSync("a");
  fixture.clock.advance(5000);
  await db.merge();
  expect(db.stats().keys).toBe(0);
  await db.put("a", "new");
  expect(text(db.getSync("a"))).toBe("new");
});

test("the default cache is kept while there are reads, and emptied under a write-only load", async () => {
  await using db = await new StoreFixture().open({ sync: "never" });
  for (const readCount of [300, 0]) {
    for (let round = 0; round < 6; round++) {
      await Promise.all(Array.from({ length: 1000 }, () => db.put("a", `${round}`)));
      await db.getMany(Array.from({ length: readCount }, () => "a"));
    }
    expect(db.stats().cache.misses).toBe(1);
  }
  expect(db.stats().cache.bytes).toBe(0);
});

test.each(["deleted", "expired", "resized"])(
  "%s values are freed from the cache's memory",
  async (fate) => {
    const fixture = new StoreFixture();
    await using db = await fixture.open({ valueCacheBytes: 16 * 1024 * 1024, sync: "never" });
    const kept: string[] = [];
    for (let step = 0; step < 1000; step++) {
      // Every segment gets a few values that stay, so none becomes empty by itself.
      const isKept = step % 10 === 0;
      const key = fate === "resized" && !isKept ? "document" : `key:${step}`;
      await db.put(
        key,
        key.padEnd(8000 + step),
        fate === "expired" && !isKept ? { ttlMs: 10 } : {},
      );
      db.getSync(key);
      if (isKept) kept.push(key);
      else if (fate === "deleted") await db.delete(key);
      if (step % 50 < 49) continue;
      fixture.clock.advance(5000);
      await db.merge();
    }
    const { bytes, misses } = db.stats().cache;
    expect(bytes).toBeLessThan(2 * 1024 * 1024);
    expect(kept.map((key) => text(db.getSync(key))?.trimEnd())).toEqual(kept);
    expect(db.stats().cache.misses).toBe(misses);
    for (const key of kept) await db.delete(key);
    expect(db.stats().cache.bytes).toBeLessThanOrEqual(256 * 1024);
  },
);

test("by default, documents are cached at their second read", async () => {
  const db = await new StoreFixture().open();
  const keys = Array.from({ length: 5000 }, (_, at) => `document ${at}`);
  await db.putMany(keys.map((key) => [key, Buffer.alloc(2000, key)] as const));
  await db.getMany(keys);
  expect(db.stats().cache.bytes).toBeLessThanOrEqual(1024 * 1024);
  await db.getMany(keys);
  const { hits } = db.stats().cache;
  await db.getMany(keys);
  expect(db.stats().cache.hits - hits).toBeGreaterThan(0.95 * keys.length);
  await db.close();
});
