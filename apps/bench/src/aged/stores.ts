/** Each store with text values and its default sizes. No write waits for a sync. */
import { createRequire } from "node:module";
import { join } from "node:path";
import type * as bitcask from "@titan/bitcask";
import type { NodeSqlite } from "../embedded/engines/sqlite-engine.js";
import type { Location } from "../everyday/stores.js";

export interface Entry {
  readonly key: string;
  readonly value: string;
}

/** Calls may be synchronous. */
export interface Store {
  putAll(entries: readonly Entry[]): unknown;
  deleteAll(keys: readonly string[]): unknown;
  get(key: string): string | undefined | Promise<string | undefined>;
  /** The bytes that merges have written for each byte of records. Only Titan reports it. */
  readonly mergeRatio?: () => number;
  close(): unknown;
}

interface Lmdb {
  put(key: string, value: string): Promise<unknown>;
  remove(key: string): Promise<unknown>;
  get(key: string): string | undefined;
  close(): unknown;
}

interface Level {
  open(): Promise<void>;
  batch(operations: object[]): Promise<void>;
  get(key: string): Promise<string | undefined>;
  close(): unknown;
}

interface RocksTransaction {
  putSync(key: string, value: string): void;
  removeSync(key: string): void;
}

interface Rocks {
  transactionSync(work: (transaction: RocksTransaction) => void): void;
  getSync(key: string): string | undefined;
  close(): unknown;
}

const load = ({ peers }: Location, name: string): unknown =>
  createRequire(join(peers, "package.json"))(name);

async function openTitan({ directory, library }: Location): Promise<Store> {
  const { Bitcask } = (await import(library)) as typeof bitcask;
  let inputBytes = 0;
  let outputBytes = 0;
  const onEvent = (event: bitcask.BitcaskEvent): void => {
    if (event.type === "merge-begun") inputBytes = event.totalBytes;
    if (event.type === "merge-ended") outputBytes += inputBytes - event.bytesReclaimed;
  };
  const db = await Bitcask.open(directory, { values: "string", sync: "never", onEvent });
  return {
    putAll: (entries) => db.putMany(entries),
    deleteAll: (keys) => db.batch(keys.map((key) => ({ type: "delete", key }))),
    get: (key) => db.get(key),
    mergeRatio: () => outputBytes / db.stats().writes.bytes,
    close: () => db.close(),
  };
}

function openRocks(location: Location): Store {
  const { RocksDatabase } = load(location, "@harperfast/rocksdb-js") as {
    RocksDatabase: { open(path: string): Rocks };
  };
  const db = RocksDatabase.open(location.directory);
  return {
    putAll: (entries) =>
      db.transactionSync((transaction) => {
        for (const { key, value } of entries) transaction.putSync(key, value);
      }),
    deleteAll: (keys) =>
      db.transactionSync((transaction) => {
        for (const key of keys) transaction.removeSync(key);
      }),
    get: (key) => db.getSync(key),
    close: () => db.close(),
  };
}

function openLmdb(location: Location): Store {
  const { open } = load(location, "lmdb") as { open: (path: string, options: object) => Lmdb };
  const db = open(location.directory, { encoding: "string", noSync: true });
  return {
    putAll: (entries) => Promise.all(entries.map(({ key, value }) => db.put(key, value))),
    deleteAll: (keys) => Promise.all(keys.map((key) => db.remove(key))),
    get: (key) => db.get(key),
    close: () => db.close(),
  };
}

async function openLevel(location: Location): Promise<Store> {
  const { ClassicLevel } = load(location, "classic-level") as {
    ClassicLevel: new (path: string) => Level;
  };
  const db = new ClassicLevel(location.directory);
  await db.open();
  return {
    putAll: (entries) => db.batch(entries.map((entry) => ({ type: "put", ...entry }))),
    deleteAll: (keys) => db.batch(keys.map((key) => ({ type: "del", key }))),
    get: (key) => db.get(key),
    close: () => db.close(),
  };
}

function openSqlite(location: Location): Store {
  const { DatabaseSync } = load(location, "node:sqlite") as NodeSqlite;
  const db = new DatabaseSync(join(location.directory, "data.db"));
  db.exec("PRAGMA journal_mode = WAL; PRAGMA synchronous = OFF");
  db.exec("CREATE TABLE IF NOT EXISTS kv (k TEXT PRIMARY KEY, v TEXT) WITHOUT ROWID");
  const insert = db.prepare("INSERT INTO kv VALUES (?, ?)");
  const remove = db.prepare("DELETE FROM kv WHERE k = ?");
  const select = db.prepare("SELECT v FROM kv WHERE k = ?");
  return {
    putAll(entries) {
      db.exec("BEGIN");
      for (const { key, value } of entries) insert.run(key, value);
      db.exec("COMMIT");
    },
    deleteAll(keys) {
      db.exec("BEGIN");
      for (const key of keys) remove.run(key);
      db.exec("COMMIT");
    },
    get: (key) => (select.get(key) as { v: string } | undefined)?.v,
    close: () => db.close(),
  };
}

export const OPENERS = {
  titan: openTitan,
  "@harperfast/rocksdb-js": openRocks,
  lmdb: openLmdb,
  "classic-level": openLevel,
  "node:sqlite": openSqlite,
} satisfies Record<string, (location: Location) => Store | Promise<Store>>;
