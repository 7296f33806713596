/** A small shop. Its operations run on any store, and check each answer against what was acknowledged. */
import { SeededRandom, seedFrom } from "@titan/bitcask/testing";
import { pick, repeat } from "../../load.js";

export type Customer = Readonly<{ id: number; email: string; name: string; address: string }>;
export type Product = Readonly<{ id: number; name: string; price: number; stock: number }>;
export type Order = Readonly<
  Record<"id" | "customer" | "product" | "placed" | "version" | "total", number> &
    Record<"status" | "note", string>
>;
export type Table = "customers" | "products" | "orders";

/** Customers have a unique index on `email`; orders have one each on `customer` and `status`, with `placed`. */
export interface ShopStore {
  load(table: Table, records: readonly { readonly id: number }[]): Promise<unknown>;
  /** Runs once, after the first records are loaded. */
  analyze?(): Promise<unknown>;
  customer(id: number): Promise<Customer | undefined>;
  customerByEmail(email: string): Promise<Customer | undefined>;
  newestOrders(customer: number, limit: number): Promise<readonly Order[]>;
  insert(order: Order): Promise<unknown>;
  /** Reads an order and stores the new `status` and `version`, without losing a concurrent change. */
  update(id: number, change: (order: Order) => Order): Promise<Order | undefined>;
  /** Atomically reads the customer, takes the product from the stock, and inserts the order at its price. */
  checkout(order: Order): Promise<readonly [Customer | undefined, Product | undefined]>;
  /** The sum of a field over all records. */
  sum(table: Table, field: string): Promise<number>;
}

export const RECORDS_PER_LOAD = 100;
const CUSTOMERS = 2_000;
const PRODUCTS = 1_000;
const PAGE = 10;
const FIRST_ORDERS = PAGE * CUSTOMERS;
const STOCK = 1_000_000;
const FIRST_TIME = 1e9;
const STATUSES = ["new", "paid", "packed", "shipped"];
/** Of 20 operations, 15 are reads. */
const SHARES = { get: 7, lookUp: 3, newest: 5, insert: 1, update: 2, checkout: 2 };
const MIX = Object.entries(SHARES).flatMap(([name, share]) =>
  Array.from({ length: share }, () => name as keyof typeof SHARES),
);

const textOf = (id: number): string => `${id} `.padEnd(100, "x");
const priceOf = (product: number): number => 100 + product;

function customerOf(id: number): Customer {
  return { id, email: `customer${id}@example.com`, name: `Customer ${id}`, address: textOf(id) };
}

function productOf(id: number): Product {
  return { id, name: `Product ${id}`, price: priceOf(id), stock: STOCK };
}

export class Shop {
  readonly name: string;
  readonly #store: ShopStore;
  /** The IDs of each customer's acknowledged orders. */
  readonly #placed = Array.from({ length: CUSTOMERS }, (): number[] => []);
  readonly #updates = new Uint32Array(FIRST_ORDERS);
  readonly #random = new SeededRandom(seedFrom(process.env, 1));
  #orders = 0;
  #sold = 0;

  constructor(name: string, store: ShopStore) {
    this.name = name;
    this.#store = store;
  }

  async fill(): Promise<void> {
    const load = (table: Table, count: number, make: (id: number) => Customer | Product) => {
      const batch = (at: number) =>
        Array.from({ length: RECORDS_PER_LOAD }, (_, id) => make(at * RECORDS_PER_LOAD + id));
      return repeat((at) => this.#store.load(table, batch(at)), 1, count / RECORDS_PER_LOAD);
    };
    await load("customers", CUSTOMERS, customerOf);
    await load("products", PRODUCTS, productOf);
    await repeat(() => this.load(), 1, FIRST_ORDERS / RECORDS_PER_LOAD);
    await this.#store.analyze?.();
  }

  async get(): Promise<void> {
    const id = this.#random.nextInt(CUSTOMERS);
    this.#check((await this.#store.customer(id))?.address === textOf(id), "a wrong customer");
  }

  async lookUp(): Promise<void> {
    const { email, address } = customerOf(this.#random.nextInt(CUSTOMERS));
    const found = await this.#store.customerByEmail(email);
    this.#check(found?.address === address, "a wrong customer");
  }

  async newest(): Promise<void> {
    const customer = this.#random.nextInt(CUSTOMERS);
    const known = pick(this.#placed, customer).slice(-PAGE);
    const orders = await this.#store.newestOrders(customer, PAGE);
    const ids = orders.map(({ id }) => id);
    const isInPlace = (order: Order, at: number): boolean =>
      order.customer === customer &&
      order.note === textOf(order.id) &&
      order.id < (ids[at - 1] ?? Infinity);
    this.#check(orders.length === PAGE && orders.every(isInPlace), "a wrong page");
    const isComplete = known.every((id) => id < pick(ids, PAGE - 1) || ids.includes(id));
    this.#check(isComplete, "a page without an acknowledged order");
  }

  async insert(): Promise<void> {
    const order = this.#newOrder(this.#random.nextInt(CUSTOMERS));
    await this.#store.insert(order);
    this.#acknowledge(order);
  }

  async update(): Promise<void> {
    const id = this.#random.nextInt(FIRST_ORDERS);
    const known = this.#updates[id] as number;
    const order = await this.#store.update(id, (old) => {
      const version = old.version + 1;
      return { ...old, version, status: pick(STATUSES, version) };
    });
    this.#check(order !== undefined && order.version > known, "an outdated order");
    this.#updates[id] = (this.#updates[id] as number) + 1;
  }

  async checkout(product?: number): Promise<void> {
    const order = this.#newOrder(this.#random.nextInt(CUSTOMERS), product);
    const [customer, bought] = await this.#store.checkout(order);
    const isRight = customer?.id === order.customer && bought?.price === priceOf(order.product);
    this.#check(isRight, "a wrong checkout");
    this.#acknowledge(order);
    this.#sold += 1;
  }

  /** Half of these buy the same product. */
  contendedCheckout(): Promise<void> {
    return this.checkout(this.#random.nextInt(2) === 0 ? 0 : undefined);
  }

  async load(): Promise<void> {
    const next = (): Order => this.#newOrder(this.#orders % CUSTOMERS);
    const orders = Array.from({ length: RECORDS_PER_LOAD }, next);
    await this.#store.load("orders", orders);
    for (const order of orders) this.#acknowledge(order);
  }

  mixed(): Promise<void> {
    return this[pick(MIX, this.#random.nextInt(MIX.length))]();
  }

  async checkTotals(): Promise<void> {
    for (const [table, field, expected] of [
      ["orders", "placed", this.#orders * (FIRST_TIME + (this.#orders - 1) / 2)],
      ["orders", "version", this.#updates.reduce((sum, one) => sum + one)],
      ["products", "stock", PRODUCTS * STOCK - this.#sold],
    ] as const) {
      const sum = await this.#store.sum(table, field);
      this.#check(sum === expected, `${sum} as the sum of ${field}, instead of ${expected}`);
    }
  }

  #newOrder(customer: number, product = this.#random.nextInt(PRODUCTS)): Order {
    const id = this.#orders++;
    const [placed, note] = [FIRST_TIME + id, textOf(id)];
    return { id, customer, product, placed, status: "new", version: 0, total: 0, note };
  }

  #acknowledge({ customer, id }: Order): void {
    pick(this.#placed, customer).push(id);
  }

  #check(isRight: boolean, what: string): void {
    if (!isRight) throw new Error(`${this.name} returned ${what}`);
  }
}
