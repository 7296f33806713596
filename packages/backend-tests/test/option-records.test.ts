/** An argument that is no record of options is refused, and never taken for "no options". */
import { Bitcask, type TitanStore } from "@titan/bitcask";
import { MemoryFileSystem } from "@titan/bitcask/testing";
import { createTestServer } from "@titan/client/testing";
import { live, openCollection } from "@titan/collections";
import { openQueue } from "@titan/collections/queue";
import { expect, onTestFinished, test } from "vitest";
import { BACKENDS } from "./backends.js";

type Calls = Record<string, (options: never) => unknown>;

const NO_RECORDS = [[], new Set(["a"]), new Map([["prefix", "a"]]), Promise.resolve({})];

/** @returns the calls that do not refuse such an argument by name */
async function acceptingOf(calls: Calls): Promise<string[]> {
  const accepting = new Set<string>();
  for (const [name, call] of Object.entries(calls)) {
    for (const given of NO_RECORDS) {
      try {
        const result = Object(await call(given as never)) as Partial<AsyncIterable<unknown>>;
        const iterator = result[Symbol.asyncIterator]?.();
        await Promise.all([iterator?.next(), iterator?.return?.()]);
        accepting.add(name);
      } catch (error) {
        const isNamed = error instanceof TypeError && /must be an object/.test(error.message);
        if (!isNamed) accepting.add(`${name}: ${String(error)}`);
      }
    }
  }
  return [...accepting];
}

const storeCalls = (db: TitanStore<unknown>): Calls => ({
  get: (options) => db.get("a", options),
  getEntry: (options) => db.getEntry("a", options),
  getMany: (options) => db.getMany(["a"], options),
  put: (options) => db.put("a", 2, options),
  putMany: (options) => db.putMany([["a", 2]], options),
  delete: (options) => db.delete("a", options),
  batch: (options) => db.batch([{ type: "delete", key: "a" }], options),
  update: (options) => db.update("a", () => 2, options),
  increment: (options) => db.increment("a", 1, options),
  keys: (options) => db.keys(options),
  values: (options) => db.values(options),
  entries: (options) => db.entries(options),
  count: (options) => db.count(options),
  watch: (options) => db.watch(options),
  take: (options) => db.take(options),
  deleteRange: (options) => db.deleteRange(options),
  txn: (request) => db.txn(request),
  view: (options) => db.view(options),
  transaction: (options) => db.transaction((tx) => tx.put("a", 2), options),
  "tx.entries": (range) => db.transaction((tx) => Array.fromAsync(tx.entries(range))),
  "tx.put": (options) => db.transaction((tx) => tx.put("a", 2, options)),
});

async function collectionCalls(db: TitanStore<unknown>): Promise<Calls> {
  const declared = { key: "id", indexes: { name: { fields: ["name"] } } } as const;
  const users = await openCollection(db, "users", declared);
  const queue = await openQueue(db, "mails");
  return {
    openCollection: (options) => openCollection(db, "others", options),
    "users.get": (options) => users.get(1, options),
    "users.put": (options) => users.put({ id: 1, name: "ada" }, options),
    "users.list": (query) => users.list(query),
    "users.iterate": (query) => users.iterate(query),
    "users.count": (query) => users.count(query),
    "users.live": (query) => users.live(query),
    "users.watch": (options) => users.watch(options),
    "users.deleteMany": (query) => users.deleteMany(query),
    "by.name.list": (query) => users.by.name.list(query),
    "by.name.count": (query) => users.by.name.count(query),
    live: (options) => live(db, () => 1, options),
    openQueue: (options) => openQueue(db, "jobs", options),
    "queue.add": (options) => queue.add("job", options),
    "queue.jobs": (options) => queue.jobs(options),
    "queue.retryAll": (options) => queue.retryAll(options),
  };
}

const { node: _, ...TARGETS } = BACKENDS;

test.each(Object.entries(TARGETS))("every call of the %s refuses it", async (_name, start) => {
  const backend = await start();
  onTestFinished(async () => void (await backend.close()));
  const db = backend.view("json");
  await db.put("a", 1);
  expect(await acceptingOf({ ...storeCalls(db), ...(await collectionCalls(db)) })).toEqual([]);
  expect(await db.get("a")).toBe(1);
});

test("so do the calls that only one backend has", async () => {
  const ports = { fileSystem: new MemoryFileSystem() };
  await using db = await Bitcask.open("/db", { ports });
  const server = createTestServer();
  onTestFinished(() => server.close());
  const client = server.client();
  const calls: Calls = {
    open: (options) => Bitcask.open(":memory:", options),
    keysSync: (options) => db.keysSync(options),
    merge: (options) => db.merge(options),
    backup: (options) => db.backup(options),
    checkpoint: (options) => db.checkpoint("/copy", options),
    "snapshot.keys": (options) => db.snapshot().keys(options),
    mirror: (options) => client.mirror(options),
    scan: (options) => client.scan(options),
    lock: (options) => client.lock("a", options),
    snapshot: (options) => client.snapshot(options),
  };
  expect(await acceptingOf(calls)).toEqual([]);
});
