/** An index of several fields includes the records that lack one, even if it was stored without them. */
import { Bitcask } from "@titan/bitcask";
import { MemoryFileSystem } from "@titan/bitcask/testing";
import { describe, expect, test } from "vitest";
import { type Database, openCollection, type Page } from "../src/index.js";
import { nextIds } from "./live/fixtures.js";
import { allow } from "./migrations.js";
import { openStore } from "./open-store.js";

const NOT_READY = { code: "COLLECTION_INDEX_NOT_READY" };
const IN_BERN = { prefix: ["Bern"] } as const;
const USERS = [
  { id: 1, city: "Bern", age: 36 },
  { id: 2, city: "Bern" },
  { id: 3, city: "Bern", age: null },
  { id: 4, age: 20 },
];
const ids = async (page: Promise<Page<{ id?: unknown }>>) => (await page).items.map(({ id }) => id);

function open(db: Database, index: object = {}, options: object = {}) {
  const indexes = { city: { fields: ["city", "age"], ...(index as {}) } } as const;
  return openCollection(db, "c", { key: "id", indexes, ...(options as {}) });
}

/** Stores the index as releases up to 0.8.0 did by default. */
async function storeOld(db: Database, records: object[] = USERS, index: object = {}) {
  const old = await open(db, { ...index, includeMissing: false });
  await old.putMany(records);
  return old;
}

function onProgress(): never {
  throw new Error("stopped");
}

describe.each(["store", "test server"])("on the %s", (backend) => {
  test("a query by the first field covers the records without the second", async () => {
    const users = await open((await openStore(backend)).db);
    await users.putMany(USERS);
    const { city } = users.by;
    expect(await ids(city.list(IN_BERN))).toEqual([2, 3, 1]);
    expect(await ids(city.list({ prefix: [null] }))).toEqual([4]);
    expect(await city.count({ ...IN_BERN, lt: 18 })).toBe(0);
    expect(await city.deleteMany(IN_BERN)).toBe(3);
  });

  test("a deletion takes null as its lower bound only if the index declares includeMissing", async () => {
    const { db, dump } = await openStore(backend);
    const users = await open(db);
    await users.putMany(USERS);
    for (const bound of [{ gt: null }, { gte: null }])
      await expect(users.by.city.deleteMany({ ...IN_BERN, ...bound })).rejects.toThrow("is null");
    expect(JSON.stringify(await dump("c#definition"))).not.toContain("isMissingImplied");
    const declared = await open(db, { includeMissing: true });
    expect(await declared.by.city.deleteMany({ ...IN_BERN, gt: null })).toBe(1);
  });

  test("opening adds the missing entries, which never collide in a unique index", async () => {
    const { db } = await openStore(backend);
    const old = await storeOld(db, USERS, { unique: true });
    expect(await old.by.city.count(IN_BERN)).toBe(1);
    const users = await open(db, { unique: true });
    await old.put({ id: 5, city: "Bern" });
    expect(await ids(users.by.city.list(IN_BERN))).toEqual([2, 3, 5, 1]);
    await expect(users.put({ ...USERS[0], id: 6 })).rejects.toThrow("duplicate");
    expect(await users.verify()).toMatchObject({ entries: 5, problems: [] });
    await expect(old.by.city.count()).rejects.toThrow("is stored as");
  });
});

test.each([
  [{ fields: ["city", "tags[]"] }, 4],
  [{ fields: ["tags[]", "city"] }, 4],
  [{ where: { city: "Bern" } }, 3],
])("the index %j gains its missing entries", async (index, entries) => {
  const { db } = await openStore();
  await storeOld(db, USERS, index);
  const users = await open(db, index);
  expect(await users.by.city.count()).toBe(entries);
  expect(await users.verify()).toMatchObject({ entries, problems: [] });
});

test.each(["not begun", "interrupted"])(
  "while the build is %s, only a query that cannot match a missing value is answered",
  async (state) => {
    const { db } = await openStore();
    const others = Array.from({ length: 600 }, (_, at) => ({ id: 10 + at, city: "Oslo" }));
    await storeOld(db, [...USERS, ...others], { unique: true });
    const users = await open(db, { unique: true }, { build: false });
    if (state === "interrupted")
      await expect(users.build({ onProgress })).rejects.toThrow("stopped");
    const { city } = users.by;
    const leftOpen = [
      {},
      IN_BERN,
      { gte: "A" },
      { prefix: ["Bern", null] },
      { ...IN_BERN, gte: null },
    ];
    for (const query of leftOpen as never[]) {
      await expect(city.list(query)).rejects.toMatchObject(NOT_READY);
      await expect(city.count(query)).rejects.toMatchObject(NOT_READY);
    }
    await expect(city.deleteMany(IN_BERN)).rejects.toMatchObject(NOT_READY);
    for (const query of [
      { prefix: ["Bern", 36] },
      { ...IN_BERN, lt: 99 },
      { ...IN_BERN, gt: null },
    ])
      expect(await ids(city.list(query as never))).toEqual([1]);
    await expect(users.put({ ...USERS[0], id: 6 })).rejects.toThrow("duplicate");
    expect(await users.indexes()).toMatchObject([{ state: "building" }]);
    expect((await users.verify()).problems).toEqual([]);

    await using view = city.live(IN_BERN);
    const first = nextIds(view);
    await users.build();
    expect([await first, await city.count()]).toEqual([[2, 3, 1], 604]);
    expect(await users.indexes()).toMatchObject([{ state: "ready", includeMissing: true }]);
  },
);

test("a first build that was interrupted does not skip the records before its position", async () => {
  const { db } = await openStore();
  const plain = await openCollection(db, "c", { key: "id" });
  await plain.putMany(Array.from({ length: 600 }, (_, id) => ({ id, city: "Bern" })));
  await expect(open(db, { includeMissing: false }, { onProgress })).rejects.toThrow("stopped");
  expect(await (await open(db)).by.city.count(IN_BERN)).toBe(600);
});

test("an unfinished migration holds back the index if it may change the new entries", async () => {
  const { db } = await openStore();
  await storeOld(db);
  const migrations = [allow("move", (user) => (user.age ? user : { ...user, city: "Oslo" }))];
  const newer = await open(db, {}, { migrations, build: false });
  await open(db);
  await expect(newer.by.city.count(IN_BERN)).rejects.toMatchObject(NOT_READY);
  await newer.build();
  expect(await newer.by.city.count(IN_BERN)).toBe(1);
});

test("a stored record that cannot get its entry keeps neither the program nor the index from working", async () => {
  const { db } = await openStore();
  await storeOld(db, [...USERS, { id: 5, age: { years: 3 } }]);
  const users = await open(db);
  await expect(users.by.city.count()).rejects.toMatchObject(NOT_READY);
  expect(await users.by.city.count({ prefix: ["Bern", 36] })).toBe(1);
  await expect(users.build()).rejects.toThrow("record 5 of c");
  await users.patch(5, { age: 3 });
  await users.build();
  expect(await users.by.city.count()).toBe(5);
});

test("rebuild() gives a damaged record no entry", async () => {
  const { db } = await openStore();
  const users = await open(db);
  await db.put("c#r#n:a1", "not JSON");
  expect(await users.rebuild()).toMatchObject({ repaired: 0, problemCount: 1 });
  expect((await users.by.city.list()).items).toEqual([]);
});

test.each(["read-only", "full"])("a %s store opens, and gives no partial answer", async (kind) => {
  const ports = { fileSystem: new MemoryFileSystem() };
  {
    await using db = await Bitcask.open("/db", { ports });
    await storeOld(db);
  }
  await using db = await Bitcask.open("/db", { ports, readOnly: kind === "read-only" });
  ports.fileSystem.capacityBytes = 0;
  const { city } = (await open(db)).by;
  await expect(city.count(IN_BERN)).rejects.toMatchObject(NOT_READY);
  expect(await city.count({ ...IN_BERN, gte: 18 })).toBe(1);
  ports.fileSystem.capacityBytes = Infinity;
});
