import { Bitcask, type BitcaskOptions } from "@titan/bitcask";
import { MemoryFileSystem } from "@titan/bitcask/testing";
import { onTestFinished } from "vitest";
import { openCollection } from "../src/index.js";

export const SHOP = {
  key: "id",
  indexes: { city: { fields: ["city"] }, code: { fields: ["code"], unique: true } },
} as const;

/** The stored keys of order 1. */
export const RECORD = "orders#r#n:a1";
export const CITY_ENTRY = "orders#i#city.1#s:c1#n:a1";
export const CODE_ENTRY = "orders#i#code.2#s:x1";

export const orderOf = (id: number) => ({ id, city: `c${id % 10}`, code: `x${id}` });

/** A collection of orders in an embedded store, for one test. */
export async function openShop(count: number, options: BitcaskOptions = {}) {
  const ports = { fileSystem: new MemoryFileSystem() };
  const db = await Bitcask.open("/db", { ...options, values: "string", ports });
  onTestFinished(() => db.close());
  const orders = await openCollection(db, "orders", SHOP);
  await orders.putMany(Array.from({ length: count }, (_, id) => orderOf(id)));
  /** How many values the store has read so far. */
  const reads = () => db.stats().cache.hits + db.stats().cache.misses;
  return { db, orders, reads, ports };
}
