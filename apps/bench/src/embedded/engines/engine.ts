/**
 * The adapter interface through which the benchmark uses each store. An adapter follows its store's
 * documentation, and where there are several ways to do something, it uses the one that measured
 * fastest.
 */
import type { Transfer } from "../../bank.js";

export const PEERS = ["lmdb", "classic-level", "node:sqlite"] as const;
export type PeerName = (typeof PEERS)[number];
/** The stores in table order. `titan-before` is Titan as built by another checkout. */
export const STORES = ["titan", "titan-before", ...PEERS] as const;
export type StoreName = (typeof STORES)[number];

/** The names in `Name` that are not Titan's. */
export type Peer<Name extends string> = Exclude<Name, "titan" | "titan-before">;

export function isPeer<Name extends string>(store: Name): store is Peer<Name> {
  return store !== "titan" && store !== "titan-before";
}

/** What the settings of a store depend on. */
export interface EngineSettings {
  /** The data directory, which the caller has already created. */
  readonly directory: string;
  /** Whether a write is acknowledged only once it survives a power cut. */
  readonly isDurable: boolean;
  /** The number of concurrent writers. Some stores choose their settings by it. */
  readonly callers: number;
  /** The size of Titan's value cache: 0 for none, `undefined` for its default. Peers keep 128 MiB. */
  readonly valueCacheBytes: number | undefined;
  /** Whether Titan gives each result a buffer of its own, as it does by default. */
  readonly readsWithDefaults?: boolean;
  /** The total for write buffers and block cache. With it, Titan uses its disk index. */
  readonly memoryBytes?: number;
}

export interface Put<Value = Buffer> {
  readonly key: string;
  readonly value: Value;
}

/** A value that was read. The benchmark uses only its length. */
export interface ReadValue {
  readonly length: number;
}

/** An open store. Keys are strings of 16 ASCII characters. */
export interface Engine {
  /** The batch size, in puts, that measured fastest for this store. */
  readonly batchOperations?: number;
  /** Reads a value synchronously, blocking on the disk if necessary. */
  readonly getSync: (key: string) => ReadValue | undefined;
  /** Reads a value without blocking on the disk. */
  readonly get?: (key: string) => Promise<ReadValue | undefined>;
  /**
   * Writes one value for one caller. The write is durable if the store was opened with `isDurable`.
   */
  put(key: string, value: Buffer): Promise<unknown>;
  /**
   * Writes the puts that concurrent callers make in one event loop iteration. If it is absent,
   * `load` is used.
   */
  putTurn?(puts: readonly Put[]): Promise<unknown>;
  /** Durable like `put`; `undefined` in a store without transactions. */
  readonly transfer?: Transfer;
  /** A large batch of new keys. */
  load(puts: readonly Put[]): Promise<unknown>;
  /** Reads keys and values of up to `limit` rows from `from` on. @returns how many there were */
  scan(from: string, limit: number): number | Promise<number>;
  /** Loads the whole index, in a store that otherwise loads it piece by piece. */
  readonly readIndex?: (keys: Iterable<string>) => void;
  /** Makes everything written so far durable. */
  sync(): Promise<unknown>;
  close(): Promise<unknown>;
}

/** Counts the rows of a scan, and touches each key and value as a caller would. */
export function countRows(entries: Iterable<{ key: ReadValue; value: ReadValue }>): number {
  let rows = 0;
  for (const { key, value } of entries) if (key.length > 0 && value.length > 0) rows += 1;
  return rows;
}

/** Bytes for the block or page cache of peers. */
export const PEER_CACHE_BYTES = 128 * 1024 * 1024;

/** Options of LevelDB: half for the cache, and half for its two write buffers. */
export function memoryOptions({ memoryBytes }: EngineSettings): object {
  if (memoryBytes === undefined) return {};
  return { cacheSize: memoryBytes / 2, writeBufferSize: memoryBytes / 4 };
}
