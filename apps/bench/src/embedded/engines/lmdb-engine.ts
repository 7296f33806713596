import { join } from "node:path";
import { plus } from "../../bank.js";
import { syncDirectory } from "../disk.js";
import { loadPeer } from "../peers.js";
import { countRows, type Engine, type EngineSettings, type Put } from "./engine.js";

interface Lmdb {
  readonly open: (options: Record<string, unknown>) => LmdbDatabase;
}

interface LmdbDatabase {
  getBinaryFast(key: string): Buffer | undefined;
  put(key: string, value: Buffer): Promise<unknown>;
  putSync(key: string, value: Buffer): void;
  transaction(work: () => void): Promise<unknown>;
  transactionSync(work: () => void): void;
  getRange(options: { start: string; limit: number }): Iterable<{ key: string; value: Buffer }>;
  readonly flushed: PromiseLike<unknown>;
  close(): Promise<void>;
}

/** From so many callers on, `overlappingSync` is the faster setting (measured: 123k to 147k/s). */
const OVERLAPPING_CALLERS = 1024;
/**
 * The size of a transaction. Larger ones leave a long list of free pages, which makes later updates
 * very slow.
 */
const TRANSACTION_OPERATIONS = 1000;

export function openLmdb(settings: EngineSettings): Engine {
  const isOverlapping = settings.callers >= OVERLAPPING_CALLERS;
  const { open: openDatabase } = loadPeer("lmdb") as Lmdb;
  const db = openDatabase({
    path: join(settings.directory, "data.mdb"),
    encoding: "binary",
    noMemInit: true,
    ...(settings.isDurable
      ? { overlappingSync: isOverlapping }
      : { noSync: true, useWritemap: true }),
  });
  const putDurably = async (key: string, value: Buffer): Promise<void> => {
    await db.put(key, value);
    await db.flushed;
  };
  // When there is no sync to wait for, synchronous transactions are faster than those on lmdb's
  // write thread.
  const putAll = async (puts: readonly Put[]): Promise<void> => {
    db.transactionSync(() => {
      for (const { key, value } of puts) db.putSync(key, value);
    });
  };
  return {
    batchOperations: TRANSACTION_OPERATIONS,
    getSync: (key) => db.getBinaryFast(key),
    put: isOverlapping ? putDurably : (key, value) => db.put(key, value),
    // lmdb runs the callbacks of concurrent callers in one transaction, with one sync.
    transfer: (from, to) =>
      db.transaction(() => {
        db.putSync(from, plus(db.getBinaryFast(from), -1));
        db.putSync(to, plus(db.getBinaryFast(to), 1));
      }),
    load: putAll,
    scan: (start, limit) => countRows(db.getRange({ start, limit })),
    // With noSync the pages are in the page cache only; any descriptor of the file can sync them.
    sync: () => syncDirectory(settings.directory),
    close: () => db.close(),
  };
}
