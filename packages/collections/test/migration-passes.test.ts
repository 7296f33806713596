/** A migration parses a record once in each pass, and shares the result between its steps. */
import { expect, test, vi } from "vitest";
import { type Migration, openCollection } from "../src/index.js";
import { openShop, RECORD, SHOP } from "./embedded-shop.js";

const named = (up: Migration) => [{ name: "first", up, olderVersions: "allow" as const }];
const WITH_CURRENCY = { ...SHOP, migrations: named((order) => ({ ...order, currency: "EUR" })) };

test("a record is parsed once in a migration's dry run and once in the migration itself", async () => {
  const { db } = await openShop(400);
  const parse = vi.spyOn(JSON, "parse");
  await openCollection(db, "orders", WITH_CURRENCY);
  expect(parse.mock.calls.filter(([text]) => text.includes('"x200"'))).toHaveLength(2);
});

test("an index build does not fill the store's cache with the records that it scans", async () => {
  const { db } = await openShop(400);
  const indexes = { ...SHOP.indexes, both: { fields: ["city", "code"] } } as const;
  const orders = await openCollection(db, "orders", { key: "id", indexes });
  const { misses } = db.stats().cache;
  await orders.get(200);
  expect(db.stats().cache.misses).toBe(misses + 1);
});

test("a migration that mutates its argument updates the index entries of nested values", async () => {
  const { db } = await openShop(0);
  const indexes = { city: { fields: ["address.city"] }, sku: { fields: ["items[].sku"] } } as const;
  const old = await openCollection(db, "carts", { key: "id", indexes });
  await old.put({ id: 1, address: { city: "old" }, items: [{ sku: "old" }] });
  const migrations = named((cart) => {
    cart.address.city = "new";
    cart.items[0].sku = "new";
    return cart;
  });
  const carts = await openCollection(db, "carts", { key: "id", indexes, migrations });
  expect(await carts.verify()).toMatchObject({ entries: 2, problems: [] });
  for (const index of [carts.by.city, carts.by.sku])
    expect(await index.count({ prefix: ["new"] })).toBe(1);
});

test("a migration keeps a field named __proto__ as an ordinary field", async () => {
  const { db } = await openShop(0);
  const fields = '"id":1,"__proto__":{"city":"c1"},"inner":[{"__proto__":null}]';
  await db.put(RECORD, `{${fields}}`);
  const orders = await openCollection(db, "orders", WITH_CURRENCY);
  expect(await db.get(RECORD)).toBe(`{${fields},"currency":"EUR","#version":1}`);
  expect(await orders.verify()).toMatchObject({ entries: 0, problems: [] });
});

test.each([
  ["an infinite number", '"n":[{"m":1e999}]', "n[0].m: JSON cannot represent Infinity"],
  ["an indexed object", '"city":{}', "not an object"],
  ["a long indexed string", `"city":"${"x".repeat(1025)}"`, "has 1025 characters"],
  ["an indexed lone surrogate", '"city":"\\ud800"', "lone surrogate"],
  [
    "an indexed date in the year 10000",
    '"city":"+010000-01-01T00:00:00.000Z"',
    "outside the years",
  ],
])(
  "a put or migration of a record with %s is refused, even if that value is unchanged",
  async (_, field, message) => {
    const { db, orders } = await openShop(0);
    const text = `{"id":1,${field}}`;
    await db.put(RECORD, text);
    await expect(orders.put(JSON.parse(text))).rejects.toThrow(message);
    await expect(openCollection(db, "orders", WITH_CURRENCY)).rejects.toThrow(message);
    expect(await db.get(RECORD)).toBe(text);
  },
);
