/** What libraries that were written for classic-level pass and expect. */
import { expect, test, vi } from "vitest";
import { Bitcask } from "../../src/index.js";
import { BitcaskLevel } from "../../src/level/index.js";
import { LevelFixture } from "./memory-level.js";

const level = (options: object = {}) => new LevelFixture().create(options);

test.each<[object, object]>([
  [{ compression: true }, { compression: { codec: { name: "deflate" } } }],
  [{ compression: false }, { compression: undefined }],
  [{ compression: null, sync: null, cacheSize: null }, { valueCacheBytes: undefined }],
  [{ cacheSize: 1e6 + 0.5 }, { valueCacheBytes: 1e6 }],
  [{ cacheSize: Infinity }, { valueCacheBytes: 2 ** 32 }],
  [{ cacheSize: 1e6, valueCacheBytes: 0 }, { valueCacheBytes: 0 }],
  [{ maxOpenFiles: 1000 }, { maxOpenFiles: 1000 }],
  [{ maxOpenFiles: -1 }, { maxOpenFiles: undefined }],
  [{ maxOpenFiles: Infinity }, { maxOpenFiles: 1_000_000 }],
  [{ sync: false }, { sync: "never" }],
  [{ sync: true }, { sync: "always" }],
  [{ writeBufferSize: 1, blockSize: 1, blockRestartInterval: 1, maxFileSize: 1 }, {}],
  [{ multithreading: true, prefix: "level-js-", version: 1, db: {} }, {}],
])("the classic-level options %o map to the store options %o", async (options, expected) => {
  using open = vi.spyOn(Bitcask, "open");
  await using db = level(options);
  await db.put("k", "v".repeat(1000));
  await db.close();
  await db.open(options);
  expect(db.getSync("k")).toBe("v".repeat(1000));
  expect(open.mock.calls.map(([, given]) => given)).toMatchObject([expected, expected]);
});

test("a second open with multithreading fails with advice to use shared: true", async () => {
  const fixture = new LevelFixture();
  await using db = fixture.create();
  await db.open();
  await expect(fixture.create({ multithreading: true } as object).open()).rejects.toMatchObject({
    cause: { code: "LEVEL_LOCKED", message: expect.stringContaining("{ shared: true }") },
  });
});

test.each([null, 0, 1, true])(
  "every call accepts classic-level's options and sync: %s",
  async (sync) => {
    await using db = level({ sync: "never" });
    const options: object = { sync, fillCache: false, highWaterMarkBytes: 1, keyAsBuffer: false };
    await db.open();
    const before = db.stats().writes.syncs;
    await db.put("a", "1", options);
    expect(db.stats().writes.syncs > before).toBe(Boolean(sync));
    await db.batch([{ type: "put", key: "b", value: "2", ...options }], options);
    await db.batch().put("c", "3", options).write(options);
    await db.del("a", options);
    expect([await db.get("b", options), await db.has("a", options)]).toEqual(["2", false]);
    expect(await db.values(options).all()).toEqual(await db.getMany(["b", "c"], options));
    await db.clear(options);
    expect(await db.keys().all()).toEqual([]);
  },
);

test("a ttl or prefix option is refused, since it would have no effect", async () => {
  await using db = level();
  const range = { prefix: "a", gte: "a", lt: "b" };
  await expect(db.put("a", "1", { ttl: 5 } as object)).rejects.toThrow("use ttlMs");
  expect(await db.has("a")).toBe(false);
  expect(() => db.keys(range)).toThrow('"prefix"');
  await expect(db.clear(range)).rejects.toThrow('"prefix"');
  await expect(db.put("c", "1", { EX: 5 } as object)).rejects.toThrow('"EX"');
});

test.each(["gt", "gte", "lt", "lte"])(
  "clear refuses %s: undefined, also in sublevels",
  async (name) => {
    await using db = level();
    const levels = [db, db.sublevel("a"), db.sublevel("a").sublevel("b")];
    for (const one of levels) {
      await one.put("k", "1");
      await expect(one.clear({ [name]: undefined })).rejects.toThrow(`${name} is undefined`);
    }
    expect(await db.keys().all()).toHaveLength(3);
  },
);

test.each<unknown>(
  [
    "b",
    ["b"],
    null,
    Buffer.from("b"),
    { startsWith: "b" },
    { keys: ["b"] },
    { key: "b" },
    { range: { gte: "x" } },
    { count: 1 },
    { lt: null },
    { limit: "1" },
    { limit: undefined },
    { limit: Number.NaN },
    { limit: 1.5 },
    { limit: -2 },
    Object.create({ gte: "x" }),
  ].map((options) => [options]),
)("clear refuses %o, also in sublevels", async (options) => {
  await using db = level();
  for (const one of [db, db.sublevel("a"), db.sublevel("a").sublevel("b")]) {
    await one.put("k", "1");
    await expect(one.clear(options as object)).rejects.toThrow(TypeError);
  }
  expect(await db.keys().all()).toHaveLength(3);
});

test("a batch's ttlMs covers each put without its own, also in sublevels", async () => {
  await using db = new BitcaskLevel(":memory:");
  const expiry: object = { ttlMs: 1 };
  for (const one of [db, db.sublevel("s") as unknown as typeof db]) {
    await one.open();
    await one
      .batch()
      .put("a", "1")
      .put("own", "1", { ttlMs: 600_000 } as object)
      .write(expiry);
    await one.batch([{ type: "put", key: "b", value: "1", ttlMs: undefined }], expiry);
    await expect(
      one
        .batch()
        .put("c", "1")
        .write({ ttl: 1 } as object),
    ).rejects.toThrow("use ttlMs");
  }
  await expect.poll(() => db.keys().all(), { timeout: 20_000 }).toEqual(["!s!own", "own"]);
});

test("an array batch's ttlMs does not cover the puts that a hook adds", async () => {
  await using db = new BitcaskLevel(":memory:");
  db.hooks.prewrite.add((_, batch) => batch.add({ type: "put", key: "log", value: "1" }));
  await db.batch([{ type: "put", key: "a", value: "1" }], { ttlMs: 1 });
  await expect.poll(() => db.keys().all(), { timeout: 20_000 }).toEqual(["log"]);
});

test.each<object>([{ ttlMs: 5 }, { ttl: 5 }, { encrypt: {} }])(
  "a database and a sublevel refuse %o, which they would ignore",
  async (options) => {
    await expect(level(options).open()).rejects.toMatchObject({ cause: { name: "TypeError" } });
    await using db = level();
    expect(() => db.sublevel("a", options)).toThrow(TypeError);
    await expect(db.put("k", "1", { encryption: {} } as object)).rejects.toThrow("constructor");
  },
);

test.each([10, 100_000])(
  "highWaterMarkBytes limits an iterator's batch size with values of %i bytes",
  async (size) => {
    await using db = level();
    const keys = Array.from("abcdefgh");
    await db.batch(keys.map((key) => ({ type: "put", key, value: "é".repeat(size / 2) })));
    const options = { highWaterMarkBytes: 2 * (size + 1), limit: 7 };
    // The second round finds small values in the cache.
    for (let round = 0; round < 2; round++) {
      const iterator = db.iterator(options);
      const batch = async (count: number) => (await iterator.nextv(count)).map(([key]) => key);
      expect([await batch(9), await batch(1)]).toEqual([["a", "b", "c"], ["d"]]);
      iterator.seek("b");
      expect([await batch(9), await batch(9)]).toEqual([["b", "c", "d"], []]);
      expect(await db.keys(options).all()).toEqual(keys.slice(0, 7));
      await db.getMany(keys);
    }
    expect(await db.values().nextv(9)).toHaveLength(8);
  },
);

test("text keeps a byte order mark and replaces invalid bytes, cached or not", async () => {
  await using db = level();
  const samples = ["efbbbf61", "f09f98", "ff61c3"].map((hex) => Buffer.from(hex, "hex"));
  const binary = { keyEncoding: "buffer", valueEncoding: "buffer" };
  for (const bytes of samples) await db.put(bytes, bytes, binary);
  for (let round = 0; round < 2; round++) {
    expect(await db.iterator().all()).toEqual(samples.map((one) => [String(one), String(one)]));
    expect(await db.getMany(samples, binary)).toEqual(samples);
  }
});
