/** The calls whose instructions are counted. Each runs alike on a store and on a cluster. */
import assert from "node:assert/strict";
import type { TitanClient } from "@titan/client";
import type { Collection, openCollection } from "@titan/collections";

/** The methods that the rows use are the same for a store and a client. */
export type Database = TitanClient<unknown>;

const CUSTOMERS = 200;
const PAGE = 10;
/** Each customer has one page of plain keys, and one of orders. */
const RECORDS = CUSTOMERS * PAGE;
const NOTE = "x".repeat(60);

type Order = Readonly<Record<"id" | "customer" | "placed", number> & Record<"note", string>>;
type Product = Readonly<Record<"id" | "stock", number>>;

const ORDERS = { key: "id", indexes: { newest: { fields: ["customer", "placed"] } } } as const;

export interface Data {
  readonly db: Database;
  readonly orders: Collection<Order, Order, "id", (typeof ORDERS)["indexes"]>;
  readonly products: Collection<Product, Product, "id">;
}

function orderOf(id: number): Order {
  return { id, customer: id % CUSTOMERS, placed: id, note: NOTE };
}

function prefixOf(sequence: number): string {
  return `user:${String((sequence * 7919) % CUSTOMERS).padStart(4, "0")}:`;
}

export function keyOf(sequence: number): string {
  return prefixOf(sequence) + String(Math.floor(sequence / CUSTOMERS) % PAGE);
}

function listOf<Item>(length: number, make: (at: number) => Item): Item[] {
  return Array.from({ length }, (_, at) => make(at));
}

/** Stores the keys and records that the calls read. The collections share one hash tag. */
export async function fill(db: Database, open: typeof openCollection): Promise<Data> {
  const orders = (await open(db, "{shop}orders", ORDERS)) as unknown as Data["orders"];
  const products = (await open(db, "{shop}products", { key: "id" })) as unknown as Data["products"];
  for (let first = 0; first < RECORDS; first += CUSTOMERS) {
    await db.putMany(listOf(CUSTOMERS, (at) => ({ key: keyOf(first + at), value: orderOf(at) })));
  }
  await orders.putMany(listOf(RECORDS, orderOf));
  await products.putMany(listOf(CUSTOMERS, (id) => ({ id, stock: 1_000_000 })));
  return { db, orders, products };
}

export const CALLS = {
  async get({ db }: Data, sequence: number): Promise<void> {
    assert.ok(await db.get(keyOf(sequence)));
  },
  put({ db }: Data, sequence: number): Promise<unknown> {
    return db.put(keyOf(sequence), orderOf(sequence));
  },
  async listing({ db }: Data, sequence: number): Promise<void> {
    let count = 0;
    for await (const _ of db.entries({ prefix: prefixOf(sequence) })) count += 1;
    assert.equal(count, PAGE);
  },
  async page({ orders }: Data, sequence: number): Promise<void> {
    const query = { prefix: [sequence % CUSTOMERS], reverse: true, limit: PAGE } as const;
    assert.equal((await orders.by.newest.list(query)).items.length, PAGE);
  },
  insert({ orders }: Data, sequence: number): Promise<unknown> {
    return orders.insert(orderOf(RECORDS + sequence));
  },
  checkout({ db, orders, products }: Data, sequence: number): Promise<unknown> {
    return db.transaction(async (tx) => {
      assert.ok(await tx.get(keyOf(sequence)));
      const sell = (old?: Product) => old && { ...old, stock: old.stock - 1 };
      assert.ok(await products.in(tx).update(sequence % CUSTOMERS, sell));
      await orders.in(tx).insert(orderOf(RECORDS + sequence));
    });
  },
};

export interface CallRow {
  readonly place: "store" | "cluster";
  readonly call: keyof typeof CALLS;
  /** How many calls are counted. */
  readonly calls: number;
}

export const CALL_ROWS: Readonly<Record<string, CallRow>> = {
  get: { place: "store", call: "get", calls: 30_000 },
  put: { place: "store", call: "put", calls: 10_000 },
  listing: { place: "store", call: "listing", calls: 4_000 },
  page: { place: "store", call: "page", calls: 4_000 },
  insert: { place: "store", call: "insert", calls: 4_000 },
  "cluster-get": { place: "cluster", call: "get", calls: 1_000 },
  "cluster-put": { place: "cluster", call: "put", calls: 1_000 },
  "cluster-listing": { place: "cluster", call: "listing", calls: 500 },
  "cluster-page": { place: "cluster", call: "page", calls: 1_000 },
  // With more calls, the simulated disks' buffers would cause a full collection during the count.
  "cluster-insert": { place: "cluster", call: "insert", calls: 800 },
  "cluster-checkout": { place: "cluster", call: "checkout", calls: 500 },
};
