/** Each store as its README presents it: JSON values, default settings and durable writes. */
import { createRequire } from "node:module";
import { join } from "node:path";
import type * as bitcask from "@titan/bitcask";
import type { NodeSqlite } from "../embedded/engines/sqlite-engine.js";

export interface User {
  readonly name: string;
  readonly visits: number;
}

export interface Entry {
  readonly key: string;
  readonly value: User;
}

/** Calls may be synchronous. */
export interface Store {
  load(entries: readonly Entry[]): unknown;
  put(key: string, value: User): unknown;
  get(key: string): User | undefined | Promise<User | undefined>;
  /** Atomic. Omitted where the store has no such call. */
  readonly update?: (key: string, change: (user: User) => User) => unknown;
  /** Decodes the entries with a prefix that ends in a colon, and returns their number. */
  list(prefix: string): number | Promise<number>;
  /** As `list` for all keys, where that would hold all values in memory. */
  readonly scan?: () => Promise<number>;
  close(): unknown;
}

export interface Location {
  readonly directory: string;
  /** The URL of Titan's module. */
  readonly library: string;
  /** The directory where the peers are installed. */
  readonly peers: string;
}

interface Lmdb {
  put(key: string, value: User): Promise<unknown>;
  get(key: string): User;
  transaction(work: () => void): Promise<unknown>;
  getRange(range: object): Iterable<Entry>;
  close(): unknown;
}

interface Level {
  open(): Promise<void>;
  put(key: string, value: User, options: object): Promise<void>;
  batch(operations: object[], options: object): Promise<void>;
  getSync(key: string): User;
  iterator(range: object): AsyncIterable<unknown> & { all(): Promise<unknown[]> };
  close(): unknown;
}

const endOf = (prefix: string): string => `${prefix.slice(0, -1)};`;
const load = ({ peers }: Location, name: string): unknown =>
  createRequire(join(peers, "package.json"))(name);

async function openTitan({ directory, library }: Location): Promise<Store> {
  const { Bitcask } = (await import(library)) as typeof bitcask;
  const db = await Bitcask.open<User>(directory, { values: "json" });
  return {
    load: (entries) => db.putMany(entries),
    put: (key, value) => db.put(key, value),
    get: (key) => db.get(key),
    update: (key, change) => db.update(key, (user) => user && change(user)),
    async list(prefix) {
      let rows = 0;
      for await (const { value } of db.entries({ prefix })) if (value.name !== "") rows += 1;
      return rows;
    },
    close: () => db.close(),
  };
}

function openLmdb(location: Location): Store {
  const { open } = load(location, "lmdb") as { open: (path: string, options: object) => Lmdb };
  // By default, lmdb acknowledges a write before it is durable.
  const db = open(location.directory, { encoding: "json", overlappingSync: false });
  return {
    load: (entries) => Promise.all(entries.map(({ key, value }) => db.put(key, value))),
    put: (key, value) => db.put(key, value),
    get: (key) => db.get(key),
    update: (key, change) => db.transaction(() => void db.put(key, change(db.get(key)))),
    list(start) {
      let rows = 0;
      for (const { value } of db.getRange({ start, end: endOf(start) })) {
        if (value.name !== "") rows += 1;
      }
      return rows;
    },
    close: () => db.close(),
  };
}

async function openLevel(location: Location): Promise<Store> {
  const { ClassicLevel } = load(location, "classic-level") as {
    ClassicLevel: new (path: string, options: object) => Level;
  };
  const db = new ClassicLevel(location.directory, { valueEncoding: "json" });
  await db.open();
  const toPut = (entry: Entry) => ({ type: "put", ...entry });
  return {
    load: (entries) => db.batch(entries.map(toPut), { sync: true }),
    put: (key, value) => db.put(key, value, { sync: true }),
    get: (key) => db.getSync(key),
    list: async (gte) => (await db.iterator({ gte, lt: endOf(gte) }).all()).length,
    async scan() {
      let rows = 0;
      for await (const _ of db.iterator({})) rows += 1;
      return rows;
    },
    close: () => db.close(),
  };
}

function openSqlite(location: Location): Store {
  const { DatabaseSync } = load(location, "node:sqlite") as NodeSqlite;
  const db = new DatabaseSync(join(location.directory, "data.db"));
  db.exec("PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL");
  db.exec("CREATE TABLE IF NOT EXISTS kv (k TEXT PRIMARY KEY, v TEXT) WITHOUT ROWID");
  const upsert = db.prepare("INSERT OR REPLACE INTO kv VALUES (?, ?)");
  const select = db.prepare("SELECT v FROM kv WHERE k = ?");
  const range = db.prepare("SELECT k, v FROM kv WHERE k >= ? AND k < ?");
  const decode = (row: unknown) => JSON.parse((row as { v: string }).v) as User;
  const get = (key: string): User => decode(select.get(key));
  const put = (key: string, value: User): unknown => upsert.run(key, JSON.stringify(value));
  return {
    load(entries) {
      db.exec("BEGIN");
      for (const { key, value } of entries) put(key, value);
      db.exec("COMMIT");
    },
    put,
    get,
    update: (key, change) => put(key, change(get(key))),
    list: (prefix) => range.all(prefix, endOf(prefix)).map(decode).length,
    close: () => db.close(),
  };
}

export const OPENERS = {
  titan: openTitan,
  lmdb: openLmdb,
  "classic-level": openLevel,
  "node:sqlite": openSqlite,
} satisfies Record<string, (location: Location) => Store | Promise<Store>>;
