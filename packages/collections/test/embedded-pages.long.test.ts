import { expect, test } from "vitest";
import { openCollection } from "../src/index.js";
import { CITY_ENTRY, CODE_ENTRY, openShop, orderOf, SHOP } from "./embedded-shop.js";
import { openStore } from "./open-store.js";

const INCONSISTENT = { code: "COLLECTION_INCONSISTENT" };
const CITY = { prefix: ["c1"] } as const;

test("a query page reads the collection's definition and records, but not the values of index entries", async () => {
  const { orders, reads } = await openShop(100);
  const before = reads();
  expect((await orders.by.city.list(CITY)).items).toHaveLength(10);
  expect(reads() - before).toBe(11);
});

test("a query finds a record whose index entry has a wrong ID of equal length; verify reports it", async () => {
  const { db, orders } = await openShop(5);
  await db.put(CITY_ENTRY, "#n:a2");
  expect((await orders.by.city.list(CITY)).items).toEqual([orderOf(1)]);
  expect((await orders.verify()).problems).toContainEqual(
    expect.objectContaining({ type: "stale-entry", storedKey: CITY_ENTRY }),
  );
});

test("a query fails on an index entry with a wrong ID of another length, or in a unique index", async () => {
  const { db, orders } = await openShop(5);
  await db.put(CITY_ENTRY, "#n:b22");
  await db.put(CODE_ENTRY, "#n:a2");
  await expect(orders.by.city.list(CITY)).rejects.toMatchObject(INCONSISTENT);
  await expect(orders.by.code.list()).rejects.toMatchObject(INCONSISTENT);
});

test("a query through a client reads each index entry's value, and fails if it is wrong", async () => {
  const { db } = await openStore("test server");
  const orders = await openCollection(db, "orders", SHOP);
  await orders.put(orderOf(1));
  expect((await orders.by.city.list(CITY)).items).toEqual([orderOf(1)]);
  await db.put(CITY_ENTRY, "#n:a2");
  await expect(orders.by.city.list(CITY)).rejects.toMatchObject(INCONSISTENT);
});

test("a query finds a record whose index entry has a corrupt value on disk, and verify fails", async () => {
  const {
    orders,
    ports: { fileSystem },
  } = await openShop(5, { valueCacheBytes: 0 });
  const path = fileSystem.paths().find((name) => name.endsWith(".data"))!;
  const file = await fileSystem.open(path, "read-write");
  const bytes = Buffer.alloc(await file.size());
  await file.read(bytes, 0);
  await file.write(Buffer.from("?"), bytes.indexOf(CITY_ENTRY) + CITY_ENTRY.length);
  await file.close();
  expect((await orders.by.city.list(CITY)).items).toEqual([orderOf(1)]);
  await expect(orders.verify()).rejects.toMatchObject({ code: "BITCASK_CORRUPT" });
});

test.each(
  [1, 16, 256].flatMap((readers) => [false, true].map((readOnly) => ({ readers, readOnly }))),
)(
  "$readers busy readers yield to the event loop every 256 pages (in transactions: $readOnly)",
  async ({ readers, readOnly }) => {
    const { db, orders } = await openShop(5);
    let [pages, pagesAtTurn, longest] = [0, 0, 0];
    let timer = setImmediate(function onTurn() {
      pagesAtTurn = pages;
      timer = setImmediate(onTurn);
    });
    const read = async () => {
      while (pages < 1000) {
        if (readOnly) await db.transaction((tx) => orders.in(tx).by.city.list(CITY), { readOnly });
        else await orders.by.city.list(CITY);
        pages += 1;
        longest = Math.max(longest, pages - pagesAtTurn);
      }
    };
    await Promise.all(Array.from({ length: readers }, read)).finally(() => clearImmediate(timer));
    // Each reader may also finish the page that has waited for the turn.
    expect(longest).toBeLessThanOrEqual(256 + readers);
  },
);
