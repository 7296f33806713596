/** Implements the shop benchmark's store with `@titan/collections`. */
import type { TitanClient } from "@titan/client";
import type { Collection } from "@titan/collections";
import { importFrom } from "../../checkout.js";
import type { Customer, Order, Product, ShopStore, Table } from "./shop.js";

/**
 * @param prefix the prefix of the collections' names. Its braces are removed for a release that
 *   does not support hash tags.
 */
export async function openTitanShop(
  checkout: string,
  db: TitanClient<Uint8Array>,
  prefix: string,
): Promise<ShopStore> {
  const library = await importFrom(checkout, "packages/collections/dist/index.js");
  const { openCollection, unchecked } = library;
  const stock = { schema: unchecked<Product>(), key: "id" } as const;
  const products = await openCollection(db, `${prefix}products`, stock).catch((error: unknown) => {
    if (!(error instanceof TypeError && prefix.includes("{"))) throw error;
  });
  if (products === undefined) {
    console.error(`${checkout} has no hash tags in collections, so all its rows are without one`);
    return openTitanShop(checkout, db, prefix.replaceAll(/[{}]/g, ""));
  }
  const customers = await openCollection(db, `${prefix}customers`, {
    schema: unchecked<Customer>(),
    key: "id",
    indexes: { email: { fields: ["email"], unique: true } },
  });
  const orders = await openCollection(db, `${prefix}orders`, {
    schema: unchecked<Order>(),
    key: "id",
    indexes: {
      customer: { fields: ["customer", "placed"] },
      status: { fields: ["status", "placed"] },
    },
  });
  const untyped = (table: Table) =>
    ({ customers, products, orders })[table] as unknown as Collection<Record<string, number>>;
  return {
    load: (table, records) => untyped(table).putMany(records),
    customer: (id) => customers.get(id),
    customerByEmail: (email) => customers.by.email.get(email),
    newestOrders: async (customer, limit) =>
      (await orders.by.customer.list({ prefix: [customer], reverse: true, limit })).items,
    insert: (order) => orders.insert(order),
    update: (id, change) => orders.update(id, (old) => old && change(old)),
    checkout: (order) =>
      db.transaction(async (tx) => {
        const customer = await customers.in(tx).get(order.customer);
        const product = await products
          .in(tx)
          .update(order.product, (old) => old && { ...old, stock: old.stock - 1 });
        await orders.in(tx).insert({ ...order, total: product?.price ?? 0 });
        return [customer, product] as const;
      }),
    async sum(table, field) {
      let sum = 0;
      for await (const record of untyped(table).iterate()) sum += record[field] ?? Number.NaN;
      return sum;
    },
  };
}
