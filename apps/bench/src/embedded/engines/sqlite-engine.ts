import { join } from "node:path";
import { plus } from "../../bank.js";
import { syncDirectory } from "../disk.js";
import { loadPeer } from "../peers.js";
import { type Engine, type EngineSettings, PEER_CACHE_BYTES, type Put } from "./engine.js";
import { TurnBatcher } from "./turn-batcher.js";

type Driver<Statement> = new (file: string) => SqliteDatabase<Statement>;

export interface SqliteDatabase<Statement = unknown> {
  exec(source: string): unknown;
  prepare(source: string): SqliteStatement & Statement;
  close(): void;
}

interface SqliteStatement {
  get(...values: readonly unknown[]): unknown;
  run(...values: readonly unknown[]): unknown;
  all(...values: readonly unknown[]): unknown[];
}

export interface NodeSqlite {
  readonly DatabaseSync: Driver<{ setReturnArrays(isOn: boolean): void }>;
}

/** Each driver has its own way to return rows without their column names, which is faster. */
interface Reads {
  readonly get: (key: string) => Buffer | undefined;
  readonly range: SqliteStatement;
}

const SELECT = "SELECT v FROM kv WHERE k = ?";
const RANGE = "SELECT k, v FROM kv WHERE k >= ? ORDER BY k LIMIT ?";

export function openBetterSqlite(settings: EngineSettings): Engine {
  const Database = loadPeer("better-sqlite3") as Driver<
    Record<"pluck" | "raw", () => SqliteStatement>
  >;
  const db = open(Database, settings);
  const select = db.prepare(SELECT).pluck();
  const get = (key: string) => select.get(key) as Buffer | undefined;
  return engineOf(db, settings, { get, range: db.prepare(RANGE).raw() });
}

export function openNodeSqlite(settings: EngineSettings): Engine {
  const { DatabaseSync } = loadPeer("node:sqlite") as NodeSqlite;
  const db = open(DatabaseSync, settings);
  const [select, range] = [db.prepare(SELECT), db.prepare(RANGE)];
  for (const statement of [select, range]) statement.setReturnArrays(true);
  const get = (key: string) => (select.get(key) as [Buffer] | undefined)?.[0];
  return engineOf(db, settings, { get, range });
}

function open<Statement>(Database: Driver<Statement>, settings: EngineSettings) {
  const db = new Database(join(settings.directory, "data.db"));
  // Only matters when several processes write.
  db.exec("PRAGMA busy_timeout = 60000");
  db.exec("PRAGMA journal_mode = WAL");
  db.exec(`PRAGMA synchronous = ${settings.isDurable ? "FULL" : "OFF"}`);
  db.exec(`PRAGMA cache_size = -${PEER_CACHE_BYTES / 1024}`);
  db.exec("PRAGMA mmap_size = 2147483648");
  db.exec("CREATE TABLE IF NOT EXISTS kv (k TEXT PRIMARY KEY, v BLOB NOT NULL) WITHOUT ROWID");
  return db;
}

function engineOf(db: SqliteDatabase, settings: EngineSettings, { get, range }: Reads): Engine {
  const [begin, commit] = [db.prepare("BEGIN"), db.prepare("COMMIT")];
  const transaction =
    <Argument>(work: (argument: Argument) => void) =>
    (argument: Argument): void => {
      begin.run();
      work(argument);
      commit.run();
    };
  const upsert = db.prepare("INSERT OR REPLACE INTO kv (k, v) VALUES (?, ?)");
  const remove = db.prepare("DELETE FROM kv WHERE k = ?");
  const write = transaction((puts: readonly Put[]) => {
    for (const { key, value } of puts) upsert.run(key, value);
  });
  const removeAll = transaction((keys: readonly string[]) => {
    for (const key of keys) remove.run(key);
  });
  const batcher = new TurnBatcher(write);
  const update = db.prepare("UPDATE kv SET v = ? WHERE k = ?");
  // Concurrent callers share one transaction and one sync, as they do in lmdb.
  const transferAll = transaction((pairs: readonly Put<string>[]) => {
    for (const { key: from, value: to } of pairs) {
      update.run(plus(get(from), -1), from);
      update.run(plus(get(to), 1), to);
    }
  });
  const transfers = new TurnBatcher(transferAll);
  return {
    transfer: (from, to) => transfers.put(from, to),
    getSync: get,
    put: (key, value) => batcher.put(key, value),
    load: async (puts) => write(puts),
    removeAll: async (keys) => removeAll(keys),
    scan: (from, limit) => range.all(from, limit).length,
    async sync() {
      db.exec("PRAGMA wal_checkpoint(TRUNCATE)");
      await syncDirectory(settings.directory);
    },
    async compact() {
      db.exec("VACUUM");
      db.exec("PRAGMA wal_checkpoint(TRUNCATE)");
    },
    close: async () => db.close(),
  };
}
