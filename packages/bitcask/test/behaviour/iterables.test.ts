/** Calls that take a list take any iterable, and read it once. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { Bitcask } from "../../src/index.js";
import { KeyvBitcask } from "../../src/keyv/index.js";
import { openShared } from "../../src/shared/index.js";

/** The types ask for arrays, but JavaScript callers pass these. */
const FORMS = Object.entries({
  Set: <T>(items: T[]) => new Set(items) as unknown as T[],
  iterator: <T>(items: T[]) => items.values() as unknown as T[],
});
const textOf = (value: unknown): unknown =>
  value instanceof Uint8Array ? Buffer.from(value).toString() : value;

let folder = "";
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), "bitcask-iterables-"));
});
afterAll(() => rm(folder, { recursive: true }));

const OPTIONS = { sync: "never", values: "string" } as const;
describe.each(
  Object.entries({
    bytes: (path: string) => Bitcask.open(path, { sync: "never" }),
    typed: (path: string) => Bitcask.open(path, OPTIONS),
    shared: (path: string) => openShared(path, OPTIONS),
  }),
)("a store (%s)", (name, open) => {
  let db: Awaited<ReturnType<typeof open>>;
  beforeAll(async () => {
    db = await open(join(folder, name));
  });
  afterAll(() => db.close());

  test.each(FORMS)("accepts a %s as the input of bulk writes and reads", async (form, as) => {
    const keys = [`${form} a`, "missing", `${form} b`];
    const puts = [0, 2].map((at) => ({ type: "put" as const, key: `${keys[at]}`, value: `${at}` }));
    await db.batch(as(puts));
    const snapshot = await Promise.resolve(db.snapshot());
    for (const source of [db, snapshot]) {
      expect((await source.getMany(as(keys))).map(textOf)).toEqual(["0", undefined, "2"]);
    }
    await Promise.resolve(snapshot.release());
  });

  test("takes a generator that reuses its object and buffers", async () => {
    const entry = { key: Buffer.alloc(2), value: "" };
    function* reusing<T>(prefix: string, item: T): Generator<T> {
      for (const digit of ["1", "2"]) {
        entry.key.write(prefix + digit);
        entry.value = digit;
        yield item;
      }
    }
    await db.putMany(reusing("p", entry));
    await db.batch(reusing("b", Object.assign(entry, { type: "put" })) as never);
    for (const prefix of ["p", "b"]) {
      const values = await db.getMany(reusing(prefix, entry.key) as never);
      expect(values.map(textOf)).toEqual(["1", "2"]);
    }
  });

  test("refuses an argument that is not a list in bulk calls", async () => {
    await expect(db.getMany("ab" as never)).rejects.toThrow("getMany() requires an array of keys");
    await expect(db.batch({} as never)).rejects.toThrow("batch() requires an array of operations");
  });

  test("keeps the last entry when putMany gets duplicate keys", async () => {
    const entries = Array.from({ length: 3000 }, (_, at) => [`key ${at % 2}`, `${at}`] as const);
    await db.putMany(entries.values());
    expect((await db.getMany(["key 0", "key 1"])).map(textOf)).toEqual(["2998", "2999"]);
  });
});

test("putMany encodes a value before its generator changes it", async () => {
  await using db = await Bitcask.open(join(folder, "json"), { sync: "never", values: "json" });
  function* entries(): Generator<[string, { count: number }]> {
    for (const value = { count: 1 }; value.count <= 2; value.count++)
      yield [`${value.count}`, value];
  }
  await db.putMany(entries());
  expect(await db.getMany(["1", "2"])).toEqual([{ count: 1 }, { count: 2 }]);
});

test.each(FORMS)("the Keyv adapter takes a %s", async (form, as) => {
  const keyv = new KeyvBitcask(join(folder, form));
  expect(await keyv.setMany(as([{ key: "a", value: "1" }]))).toEqual([true]);
  expect(await keyv.getMany(as(["b", "a"]))).toEqual([undefined, "1"]);
  expect(await keyv.hasMany(as(["b", "a"]))).toEqual([false, true]);
  expect(await keyv.deleteMany(as(["a"]))).toEqual([true]);
  await keyv.disconnect();
});
