/** What abstract-level's suite cannot know of: durability, expiry, errors, iterators among writes. */
import { expect, test } from "vitest";
import { Bitcask } from "../../src/index.js";
import { BitcaskLevel } from "../../src/level/index.js";
import { LevelFixture, LOCATION } from "./memory-level.js";

/** What a promise is rejected with. */
async function failureOf(promise: Promise<unknown>): Promise<Error & Record<string, unknown>> {
  const outcome = await promise.then(
    () => "no failure",
    (error: unknown) => error,
  );
  expect(outcome).toBeInstanceOf(Error);
  return outcome as Error & Record<string, unknown>;
}

/** Resolves once all that can continue without the clock has done so. */
function settled(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

test("a write with sync: true survives a power cut, and a write with sync: false may not", async () => {
  const fixture = new LevelFixture();
  const db = fixture.create({ sync: "never" });
  await db.put("kept", "1", { sync: true });
  await db.put("lost", "2");
  fixture.cutPower();

  const after = fixture.create();
  expect(await after.get("kept")).toBe("1");
  expect(await after.get("lost")).toBeUndefined();
});

test("sync: false skips the fsync in a store that is durable by default, and sync() performs it later", async () => {
  const fixture = new LevelFixture();
  const db = fixture.create();
  await db.put("a", "1");
  const before = db.stats().writes.syncs;
  await db.put("b", "2", { sync: false });
  await db.batch([{ type: "put", key: "c", value: "3" }], { sync: false });
  await db.del("a", { sync: false });
  expect(db.stats().writes.syncs).toBe(before);
  await db.sync();
  fixture.cutPower();

  expect(await fixture.create().iterator().all()).toEqual([
    ["b", "2"],
    ["c", "3"],
  ]);
});

test("a key with ttlMs is absent from reads and iterators once it has expired", async () => {
  const fixture = new LevelFixture();
  const db = fixture.create();
  await db.put("short", "1", { ttlMs: 100 });
  await db.batch(
    [
      { type: "put", key: "batched", value: "2" },
      { type: "put", key: "own", value: "3", ttlMs: 500 },
    ],
    { ttlMs: 100 },
  );
  await db.put("forever", "4");
  fixture.clock.advance(100);

  expect(await db.getMany(["short", "batched", "own", "forever"])).toEqual([
    undefined,
    undefined,
    "3",
    "4",
  ]);
  expect(await db.keys().all()).toEqual(["forever", "own"]);
});

test("a store written through Level reads the same through Bitcask, and the other way round", async () => {
  const fixture = new LevelFixture();
  const db = fixture.create();
  await db.put("text", "ü");
  await db.close();

  const ports = { fileSystem: fixture.fileSystem, clock: fixture.clock };
  const processes = fixture.machine.start(1);
  const store = await Bitcask.open(LOCATION, { ports: { ...ports, processes } });
  expect(Buffer.from((await store.get("text")) ?? []).toString()).toBe("ü");
  await store.put("bytes", Uint8Array.of(0xff));
  await store.close();

  const again = fixture.create();
  expect(await again.get("bytes", { valueEncoding: "view" })).toEqual(Uint8Array.of(0xff));
});

test("an exhausted iterator still reads its original snapshot after a backward seek", async () => {
  const db = new LevelFixture().create();
  await db.put("b", "1");
  const iterator = db.keys();
  iterator.seek("c");
  expect(await iterator.next()).toBeUndefined();
  await db.put("a", "later");

  iterator.seek("a");
  expect(await iterator.nextv(9)).toEqual(["b"]);
});

test("an iterator made while a write is in progress does not show it, not even after a seek", async () => {
  const fixture = new LevelFixture();
  const db = fixture.create();
  await db.put("k", "0");
  const fault = { type: "delay", milliseconds: 50 } as const;
  fixture.fileSystem.faults.add({ kind: "sync", path: /\.data$/, times: 2, fault });
  // Large enough for the store not to block for them.
  const large = "x".repeat(512 * 1024);
  const first = db.put("a", large);
  await settled();
  // The first waits for the disk, so the second has to take the next turn.
  const second = db.put("b", large);
  fixture.clock.advance(50);
  await first;
  expect(db.getSync("b")).toBeUndefined();
  const iterator = db.keys();
  await settled();
  fixture.clock.advance(50);
  await second;
  expect(await db.get("b")).toBe(large);

  expect(await iterator.next()).toBe("a");
  iterator.seek("a");
  expect(await iterator.nextv(9)).toEqual(["a", "k"]);
});

test("the caller may modify a seek target before the next read", async () => {
  const db = new LevelFixture().create<Uint8Array>({ keyEncoding: "view" });
  await db.put(Uint8Array.of(1), "one");
  await db.put(Uint8Array.of(2), "two");
  const iterator = db.values();
  const target = Uint8Array.of(2);
  iterator.seek(target);
  target[0] = 1;
  expect(await iterator.next()).toBe("two");
});

test("clear removes a range of many batches, up to its limit, in either direction", async () => {
  const db = new LevelFixture().create({ maxBatchBytes: 1000 });
  const keys = Array.from({ length: 100 }, (_, index) => `key-${String(index).padStart(3, "0")}`);
  await Promise.all(keys.map((key) => db.put(key, "")));
  await db.clear({ gte: "key-010", lt: "key-090", reverse: true, limit: 60 });
  expect(await db.keys().all()).toEqual([...keys.slice(0, 30), ...keys.slice(90)]);
});

test("a second open fails with LEVEL_LOCKED, and error.cause.cause names the lock holder", async () => {
  const fixture = new LevelFixture();
  const db = fixture.create();
  await db.open();
  const failure = await failureOf(fixture.create().open());
  expect(failure).toMatchObject({
    code: "LEVEL_DATABASE_NOT_OPEN",
    cause: { code: "LEVEL_LOCKED", cause: { code: "BITCASK_LOCKED" } },
  });
});

test("keys and values that cannot be stored are refused with an error code, and nothing is written", async () => {
  const db = new LevelFixture().create({ maxKeyBytes: 4, maxValueBytes: 4, maxBatchBytes: 200 });
  const loneSurrogate = await failureOf(db.put("\ud800", ""));
  expect(loneSurrogate).toMatchObject({ code: "LEVEL_INVALID_KEY", outcome: "not-applied" });
  expect(await failureOf(db.put("12345", ""))).toMatchObject({ code: "LEVEL_INVALID_KEY" });
  expect(await failureOf(db.put("k", "12345"))).toMatchObject({ code: "LEVEL_INVALID_VALUE" });
  const batch = Array.from({ length: 20 }, (_, index) => ({
    type: "put" as const,
    key: String(index),
    value: "",
  }));
  expect(await failureOf(db.batch(batch))).toMatchObject({
    code: "LEVEL_INVALID_VALUE",
    cause: { code: "BITCASK_BATCH_TOO_LARGE" },
  });
  expect(await failureOf(db.get("\ud800"))).toMatchObject({ code: "LEVEL_INVALID_KEY" });
  expect(() => db.getSync("\ud800")).toThrow(
    expect.objectContaining({ code: "LEVEL_INVALID_KEY" }),
  );
  expect(await db.keys().all()).toEqual([]);
});

test("a failed fsync fails that write and all later ones with LEVEL_IO_ERROR and an unknown outcome", async () => {
  const fixture = new LevelFixture();
  const db = fixture.create();
  await db.put("a", "1");
  fixture.fileSystem.faults.add({ kind: "sync", fault: { type: "error", code: "EIO" } });
  expect(await failureOf(db.put("b", "2"))).toMatchObject({
    code: "LEVEL_IO_ERROR",
    outcome: "unknown",
    cause: { code: "BITCASK_SYNC_FAILED" },
  });
  expect(await failureOf(db.get("a"))).toMatchObject({ code: "LEVEL_IO_ERROR" });
});

test("an invalid sync or ttlMs fails a put with a TypeError or RangeError", async () => {
  const db = new LevelFixture().create();
  const put = db.put.bind(db) as (key: string, value: string, options: object) => Promise<void>;
  expect(await failureOf(put("a", "1", { sync: "always" }))).toBeInstanceOf(TypeError);
  expect(await failureOf(put("a", "1", { ttlMs: 0 }))).toBeInstanceOf(RangeError);
  expect(await db.get("a")).toBeUndefined();
});

test("a nonsensical location or option is refused", async () => {
  expect(() => new BitcaskLevel("")).toThrow(TypeError);
  const fixture = new LevelFixture();
  expect(await failureOf(fixture.create({ maxKeyBytes: 0 }).open())).toMatchObject({
    cause: expect.any(RangeError) as unknown,
  });
});

test("an explicit snapshot serves every kind of read, from a sublevel too, until it is closed", async () => {
  const db = new LevelFixture().create();
  const part = db.sublevel("part");
  await db.batch([
    { type: "put", key: "a", value: "1" },
    { type: "put", key: "b", value: "1" },
    { type: "put", key: "in", value: "1", sublevel: part },
  ]);
  const snapshot = db.snapshot();
  await db.put("a", "2");
  await db.del("b");
  await db.put("c", "2");
  await part.put("in", "2");
  await db.merge();
  expect(await db.get("a", { snapshot })).toBe("1");
  expect(db.getSync("b", { snapshot })).toBe("1");
  expect(await db.getMany(["a", "b", "c"], { snapshot })).toEqual(["1", "1", undefined]);
  expect(await db.has("c", { snapshot })).toBe(false);
  expect(await db.hasMany(["b", "c"], { snapshot })).toEqual([true, false]);
  expect(await part.get("in", { snapshot })).toBe("1");
  const iterator = db.iterator({ gte: "a", snapshot });
  expect(await iterator.next()).toEqual(["a", "1"]);
  iterator.seek("b");
  expect(await iterator.next()).toEqual(["b", "1"]);
  iterator.seek("a");
  expect(await iterator.all()).toEqual([
    ["a", "1"],
    ["b", "1"],
  ]);
  await snapshot.close();
  expect(await failureOf(db.get("a", { snapshot }))).toMatchObject({
    code: "LEVEL_SNAPSHOT_NOT_OPEN",
  });
  expect(await db.get("a")).toBe("2");
  await db.close();
});

test("sync, merge and stats are available, and the asynchronous ones wait for the open", async () => {
  const fixture = new LevelFixture();
  const db = fixture.create();
  expect(db.status).toBe("opening");
  expect(() => db.stats()).toThrow(expect.objectContaining({ code: "LEVEL_DATABASE_NOT_OPEN" }));
  await Promise.all([db.sync(), db.merge()]);
  await db.put("a", "1");
  await db.put("a", "2");
  expect(db.stats()).toMatchObject({ keys: 1 });
  expect(db.location).toBe(LOCATION);
  await db.close();
  expect(await failureOf(db.sync())).toMatchObject({ code: "LEVEL_DATABASE_NOT_OPEN" });
});

test("closing with iterators open releases the directory and leaves no file open", async () => {
  const fixture = new LevelFixture();
  const db = fixture.create();
  await db.batch([
    { type: "put", key: "a", value: "1" },
    { type: "put", key: "b", value: "2" },
  ]);
  const iterator = db.iterator();
  await iterator.next();
  await db.put("c", "3");
  await db.close();
  expect(await failureOf(iterator.next())).toMatchObject({ code: "LEVEL_ITERATOR_NOT_OPEN" });
  expect(fixture.fileSystem.openHandleCount).toBe(0);
  const again = fixture.create();
  expect(await again.get("c")).toBe("3");
});
