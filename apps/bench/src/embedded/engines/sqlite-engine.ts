import { join } from "node:path";
import { plus } from "../../bank.js";
import { syncDirectory } from "../disk.js";
import { loadPeer } from "../peers.js";
import { type Engine, type EngineSettings, PEER_CACHE_BYTES, type Put } from "./engine.js";
import { TurnBatcher } from "./turn-batcher.js";

export interface SqliteDatabase {
  exec(source: string): unknown;
  prepare(source: string): SqliteStatement;
  close(): void;
}

interface SqliteStatement {
  get(...values: readonly unknown[]): unknown;
  run(...values: readonly unknown[]): unknown;
  all(...values: readonly unknown[]): unknown[];
  setReturnArrays(isOn: boolean): void;
}

export interface NodeSqlite {
  readonly DatabaseSync: new (file: string) => SqliteDatabase;
}

const SELECT = "SELECT v FROM kv WHERE k = ?";
const RANGE = "SELECT k, v FROM kv WHERE k >= ? ORDER BY k LIMIT ?";

function open(settings: EngineSettings): SqliteDatabase {
  const { DatabaseSync } = loadPeer("node:sqlite") as NodeSqlite;
  const db = new DatabaseSync(join(settings.directory, "data.db"));
  // Only matters when several processes write.
  db.exec("PRAGMA busy_timeout = 60000");
  db.exec("PRAGMA journal_mode = WAL");
  db.exec(`PRAGMA synchronous = ${settings.isDurable ? "FULL" : "OFF"}`);
  db.exec(`PRAGMA cache_size = -${PEER_CACHE_BYTES / 1024}`);
  db.exec("PRAGMA mmap_size = 2147483648");
  db.exec("CREATE TABLE IF NOT EXISTS kv (k TEXT PRIMARY KEY, v BLOB NOT NULL) WITHOUT ROWID");
  return db;
}

export function openNodeSqlite(settings: EngineSettings): Engine {
  const db = open(settings);
  const [select, range] = [db.prepare(SELECT), db.prepare(RANGE)];
  // Rows without their column names are faster.
  for (const statement of [select, range]) statement.setReturnArrays(true);
  const get = (key: string) => (select.get(key) as [Buffer] | undefined)?.[0];
  const [begin, commit] = [db.prepare("BEGIN"), db.prepare("COMMIT")];
  const transaction =
    <Argument>(work: (argument: Argument) => void) =>
    (argument: Argument): void => {
      begin.run();
      work(argument);
      commit.run();
    };
  const upsert = db.prepare("INSERT OR REPLACE INTO kv (k, v) VALUES (?, ?)");
  const write = transaction((puts: readonly Put[]) => {
    for (const { key, value } of puts) upsert.run(key, value);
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
    scan: (from, limit) => range.all(from, limit).length,
    async sync() {
      db.exec("PRAGMA wal_checkpoint(TRUNCATE)");
      await syncDirectory(settings.directory);
    },
    close: async () => db.close(),
  };
}
