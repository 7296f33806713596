/** The shop on PostgreSQL with two standbys, one of which must have synced each commit. */
import { type Connection, startPostgres } from "../servers/postgresql.js";
import type { Stage } from "../stage.js";
import type { Customer, Order, Product, ShopStore } from "./shop.js";

const SCHEMA = `
  CREATE TABLE customers (id int PRIMARY KEY, email text UNIQUE, name text, address text);
  CREATE TABLE products (id int PRIMARY KEY, name text, price int, stock int);
  CREATE TABLE orders (id int PRIMARY KEY, customer int, product int, placed int, status text,
    version int, total int, note text);
  CREATE INDEX ON orders (customer, placed);
  CREATE INDEX ON orders (status, placed)`;
const INSERT = "INSERT INTO orders VALUES ($1, $2, $3, $4, $5, $6, $7, $8)";
const UPDATE =
  "UPDATE orders SET status = $3, version = $4 WHERE id = $1 AND version = $2 RETURNING id";
const NEWEST = "SELECT * FROM orders WHERE customer = $1 ORDER BY placed DESC LIMIT";
const CUSTOMER = "SELECT * FROM customers WHERE id = $1";
const SELL = "UPDATE products SET stock = stock - 1 WHERE id = $1 RETURNING *";

export async function startPostgresShop(stage: Stage, connections: number): Promise<ShopStore> {
  const { pool } = await startPostgres(stage, connections, [1, 2]);
  await pool.query(SCHEMA);
  // A statement with a name is prepared once on each connection.
  const names = new Map<string, string>();
  const all = async <Row>(on: Connection, text: string, values: unknown[]): Promise<Row[]> => {
    if (!names.has(text)) names.set(text, `s${names.size}`);
    return (await on.query({ name: names.get(text), text, values })).rows as Row[];
  };
  const one = async <Row>(on: Connection, text: string, ...values: unknown[]) =>
    (await all<Row>(on, text, values))[0];
  const insert = (on: Connection, order: Order): Promise<unknown> => {
    const { id, customer, product, placed, status, version, total, note } = order;
    return all(on, INSERT, [id, customer, product, placed, status, version, total, note]);
  };
  return {
    load(table, records) {
      const rows = `SELECT * FROM json_populate_recordset(NULL::${table}, $1)`;
      return one(pool, `INSERT INTO ${table} ${rows}`, JSON.stringify(records));
    },
    analyze: () => pool.query("ANALYZE"),
    customer: (id) => one(pool, CUSTOMER, id),
    customerByEmail: (email) => one(pool, "SELECT * FROM customers WHERE email = $1", email),
    newestOrders: (customer, limit) => all(pool, `${NEWEST} ${limit}`, [customer]),
    insert: (order) => insert(pool, order),
    async update(id, change) {
      for (;;) {
        const old = (await one<Order>(pool, "SELECT * FROM orders WHERE id = $1", id)) as Order;
        const next = change(old);
        if (await one(pool, UPDATE, id, old.version, next.status, next.version)) return next;
      }
    },
    async checkout(order) {
      const connection = await pool.connect();
      try {
        await connection.query("BEGIN");
        const customer = await one<Customer>(connection, CUSTOMER, order.customer);
        const product = await one<Product>(connection, SELL, order.product);
        await insert(connection, { ...order, total: product?.price ?? 0 });
        await connection.query("COMMIT");
        return [customer, product];
      } finally {
        connection.release();
      }
    },
    sum: async (table, field) =>
      Number((await one<{ sum: string }>(pool, `SELECT sum(${field}) FROM ${table}`))?.sum),
  };
}
