import { expect, test, vi } from "vitest";
import type { Bitcask } from "../../src/index.js";
import { collect, StoreFixture, text } from "./store-fixture.js";

const keyOf = (index: number): string => `k${String(index).padStart(4, "0")}`;
const times = <T>(length: number, make: (index: number) => T): T[] =>
  Array.from({ length }, (_, index) => make(index));

async function filled(count: number, options: Parameters<StoreFixture["open"]>[0] = {}) {
  const fixture = new StoreFixture();
  const db = await fixture.open(options);
  await db.putMany(times(count, (index) => ({ key: keyOf(index), value: `{"n":${index}}` })));
  await fixture.write("probe", Buffer.alloc(1));
  const handle = await fixture.fileSystem.open(fixture.path("probe"), "read");
  const handles = Object.getPrototypeOf(handle) as typeof handle;
  vi.restoreAllMocks();
  const readSync = Reflect.get(handles, "readSync");
  return { db, readSync, reads: vi.spyOn(handles, "readSync") };
}

const valuesOf = (db: Bitcask, reverse = false) =>
  Array.from(db.entriesSync({ reverse }), ({ value }) => text(value));

test.each([false, true])(
  "a scan reads adjacent records with one disk read (reverse: %s)",
  async (reverse) => {
    const { db, reads } = await filled(1000, { valueCacheBytes: 0 });
    const expected = times(1000, (index) => `{"n":${index}}`);
    expect(valuesOf(db, reverse)).toEqual(reverse ? expected.reverse() : expected);
    expect(reads.mock.calls.length).toBeLessThan(10);
  },
);

test("a read error beyond the end of a record does not fail the read of that record", async () => {
  const { db, reads, readSync } = await filled(50, { valueCacheBytes: 0 });
  reads.mockImplementation(function (this: unknown, into, position, from = 0, to = into.length) {
    if (to - from > 100) throw Object.assign(new Error("bad block"), { code: "EIO" });
    return readSync.call(this, into, position, from, to);
  });
  expect(valuesOf(db)).toEqual(times(50, (index) => `{"n":${index}}`));
});

test("interleaved scans each keep their own snapshot, even across a merge", async () => {
  const { db } = await filled(200, { valueCacheBytes: 0, dataFileMaxBytes: 4096 });
  const early = db.entriesSync();
  for (let row = 0; row < 5; row++) early.next();
  await db.putMany(times(200, (index) => ({ key: keyOf(index), value: `new ${index}` })));
  let index = 0;
  for (const { value } of db.entriesSync()) {
    if (index === 100) await db.merge({ all: true });
    expect(text(value)).toBe(`new ${index}`);
    if (index < 195) expect(text(early.next().value?.value)).toBe(`{"n":${index + 5}}`);
    index += 1;
  }
  expect(index).toBe(200);
});

test("a repeated scan is cached, and returns independent copies of the values", async () => {
  const { db, reads } = await filled(100);
  const typed = db.view<{ n: number }>({ values: "json" });
  const list = () => collect(typed.values({ prefix: "k001" }));
  await list();
  expect(db.stats().cache.bytes).toBe(0);
  await list();
  reads.mockClear();
  for (const value of await list()) value.n = -1;
  expect(await list()).toEqual(times(10, (index) => ({ n: 10 + index })));
  expect(reads).not.toHaveBeenCalled();
  await db.close();
});

test("text read from the cache equals text read from disk", async () => {
  const { db } = await filled(0, { valueCacheBytes: 1 << 20 });
  const typed = db.view({ values: "string" });
  const values = ["", "\uFEFFmark", "\uFFFD", "é😀"];
  await typed.putMany(values.map((value) => ({ key: `a${value}`, value })));
  await db.put("bad", Uint8Array.of(0xc3));
  for (let round = 0; round < 3; round++) {
    for (const value of values) expect(await typed.get(`a${value}`)).toBe(value);
    const entries = await collect(typed.entries({ prefix: "a" }));
    expect(entries.map(({ key }) => key)).toEqual(entries.map(({ value }) => `a${value}`));
    const failure = { code: "BITCASK_DECODE_FAILED" };
    await expect(typed.get("bad")).rejects.toMatchObject(failure);
    await expect(collect(typed.values())).rejects.toMatchObject(failure);
  }
});

test("concurrent next() calls on a typed scan resolve in order, and an error ends the scan", async () => {
  const { db } = await filled(0);
  const large = JSON.stringify("x".repeat(100_000));
  const values = [large, "1", `${large}]`, "2"];
  await db.putMany(values.map((value, index) => ({ key: keyOf(index), value })));
  const typed = db.view({ values: "json" });
  const take = async (rows: AsyncIterator<{ key: string }>) =>
    (await Promise.allSettled(times(4, () => rows.next()))).map((one) =>
      one.status === "rejected" ? "error" : (one.value.value as { key: string } | undefined)?.key,
    );
  expect(await take(typed.entries())).toEqual(["k0000", "k0001", "error", undefined]);
  const skipping = typed.entries({ onError: () => {} });
  expect(await take(skipping)).toEqual(["k0000", "k0001", "k0003", undefined]);
});

test("a typed scan waits for a promise that its codec returns", async () => {
  const { db } = await filled(2);
  const values = {
    name: "later",
    encode: () => new Uint8Array(0),
    decode: (bytes: Uint8Array) => Promise.resolve(bytes.length),
  };
  expect(await collect(db.view({ values }).values())).toEqual([7, 7]);
});

test("a scan does not count as repeated for caching because another store has scanned the same keys", async () => {
  for (let store = 0; store < 3; store++) {
    await using db = (await filled(10)).db;
    expect(valuesOf(db)).toHaveLength(10);
    expect(db.stats().cache.bytes).toBe(0);
  }
});
