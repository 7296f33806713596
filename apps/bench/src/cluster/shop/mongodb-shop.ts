/** The shop on a MongoDB replica set of three members. */
import { spawn } from "node:child_process";
import { mkdtemp } from "node:fs/promises";
import { join } from "node:path";
import { freeAddresses, waitUntil } from "@titan/testkit";
import { untilAnswered } from "../../load.js";
import { adopt } from "../../processes.js";
import { loadClient } from "../servers/npm-clients.js";
import type { Stage } from "../stage.js";
import type { Customer, Order, Product, ShopStore } from "./shop.js";

type Stored<Item> = Omit<Item, "id"> & { readonly _id: number };

interface Cursor<Item> {
  toArray(): Promise<Item[]>;
}

interface Documents<Item> {
  createIndex(fields: object, options?: object): Promise<unknown>;
  insertOne(document: object, options?: object): Promise<unknown>;
  insertMany(documents: object[]): Promise<unknown>;
  findOne(filter: object, options?: object): Promise<Stored<Item>>;
  findOneAndUpdate(filter: object, change: object, options: object): Promise<Stored<Item>>;
  updateOne(filter: object, change: object): Promise<{ matchedCount: number }>;
  find(filter: object, options: object): Cursor<Stored<Item>>;
  aggregate(stages: object[]): Cursor<{ sum: number }>;
}

interface Session {
  withTransaction<Result>(work: () => Promise<Result>, options: object): Promise<Result>;
}

interface MongoClient {
  db(name: string): {
    command(command: object): Promise<{ members: { stateStr: string }[] }>;
    collection<Item>(name: string): Documents<Item>;
  };
  withSession<Result>(work: (session: Session) => Promise<Result>): Promise<Result>;
  close(): Promise<void>;
}

const writeConcern = { w: "majority", journal: true };

const toDocument = ({ id, ...rest }: { readonly id: number }): object => ({ _id: id, ...rest });
const toRecord = <Item>({ _id, ...rest }: Stored<Item>): Item => ({ id: _id, ...rest }) as Item;

async function startReplicaSet(stage: Stage): Promise<MongoClient> {
  const driver = loadClient("mongodb") as {
    MongoClient: new (url: string, options?: object) => MongoClient;
  };
  const hosts = await freeAddresses(3);
  for (const address of hosts) {
    const [host = "", port = ""] = address.split(":");
    const directory = await mkdtemp(join(stage.settings.directory, "mongodb-"));
    const args = ["--replSet", "shop", "--bind_ip", host, "--port", port, "--dbpath", directory];
    stage.use(adopt(spawn("mongod", [...args, "--nounixsocket"], { stdio: "ignore" })));
  }
  const first = stage.use(new driver.MongoClient(`mongodb://${hosts[0]}/?directConnection=true`));
  const admin = first.db("admin");
  const members = hosts.map((host, _id) => ({ _id, host }));
  await untilAnswered(() => admin.command({ replSetInitiate: { _id: "shop", members } }));
  const hasFormed = async (): Promise<boolean> => {
    const states = (await admin.command({ replSetGetStatus: 1 })).members.map(
      (one) => one.stateStr,
    );
    return states.sort().join() === "PRIMARY,SECONDARY,SECONDARY";
  };
  await waitUntil(hasFormed, { what: "MongoDB's replica set", timeoutMs: 120_000 });
  const options = { replicaSet: "shop", writeConcern, readConcern: { level: "majority" } };
  return stage.use(new driver.MongoClient(`mongodb://${hosts.join()}`, options));
}

export async function startMongoShop(stage: Stage): Promise<ShopStore> {
  const client = await startReplicaSet(stage);
  const db = client.db("shop");
  const customers = db.collection<Customer>("customers");
  const products = db.collection<Product>("products");
  const orders = db.collection<Order>("orders");
  await customers.createIndex({ email: 1 }, { unique: true });
  await orders.createIndex({ customer: 1, placed: 1 });
  await orders.createIndex({ status: 1, placed: 1 });
  const checkout = async (order: Order, session: Session) => {
    const customer = await customers.findOne({ _id: order.customer }, { session });
    const sale = { $inc: { stock: -1 } };
    const product = await products.findOneAndUpdate({ _id: order.product }, sale, { session });
    await orders.insertOne({ ...toDocument(order), total: product.price }, { session });
    return [toRecord(customer), toRecord(product)] as const;
  };
  const isolation = { readConcern: { level: "snapshot" }, writeConcern };
  return {
    load: (table, records) => db.collection(table).insertMany(records.map(toDocument)),
    customer: async (_id) => toRecord(await customers.findOne({ _id })),
    customerByEmail: async (email) => toRecord(await customers.findOne({ email })),
    newestOrders: async (customer, limit) =>
      (await orders.find({ customer }, { sort: { placed: -1 }, limit }).toArray()).map(toRecord),
    insert: (order) => orders.insertOne(toDocument(order)),
    async update(_id, change) {
      for (;;) {
        const old = toRecord(await orders.findOne({ _id }));
        const next = change(old);
        const $set = { status: next.status, version: next.version };
        const { matchedCount } = await orders.updateOne({ _id, version: old.version }, { $set });
        if (matchedCount === 1) return next;
      }
    },
    checkout: (order) =>
      client.withSession((one) => one.withTransaction(() => checkout(order, one), isolation)),
    async sum(table, field) {
      const stages = [{ $group: { _id: 0, sum: { $sum: `$${field}` } } }];
      return (await db.collection(table).aggregate(stages).toArray())[0]?.sum ?? 0;
    },
  };
}
