import type { Key, StoredEntry } from "../atomic/requests.js";
import type { Bitcask, KeyedEntry } from "../bitcask.js";
import type { ReadOptions, ScanOptions } from "../options.js";
import type { Snapshot } from "../read/snapshot.js";
import type { StoreTime } from "../time/store-time.js";
import type { Coding } from "./coding.js";

/** The reads that a typed store and its snapshots share. `TypedBitcask` documents them. */
export class TypedReads<V, K extends Key> {
  readonly #source: Bitcask | Snapshot;
  readonly #coding: Coding<V, K, never>;
  readonly #time: StoreTime;

  constructor(source: Bitcask | Snapshot, coding: Coding<V, K, never>, time: StoreTime) {
    this.#source = source;
    this.#coding = coding;
    this.#time = time;
  }

  async get(key: Key): Promise<V | undefined> {
    const bytes = await this.#source.get(key);
    return bytes && this.#coding.value(bytes, key);
  }

  getSync(key: Key): V | undefined {
    const bytes = this.#source.getSync(key);
    return bytes && this.#coding.value(bytes, key);
  }

  async getMany(keys: readonly Key[], options?: ReadOptions): Promise<(V | undefined)[]> {
    const values = await this.#source.getMany(keys, options);
    return values.map((bytes, index) => bytes && this.#coding.value(bytes, keys[index] as Key));
  }

  async has(key: Key): Promise<boolean> {
    return this.#source.has(key);
  }

  hasSync(key: Key): boolean {
    return this.#source.has(key);
  }

  entries(options?: ScanOptions): AsyncIterableIterator<StoredEntry<V, K>> {
    const rows = this.#source.entries(options);
    return mapScan(rows, (row) => toStoredEntry(row, this.#coding, this.#time));
  }

  entriesSync(options?: ScanOptions): IterableIterator<StoredEntry<V, K>> {
    const rows = this.#source.entriesSync(options);
    return mapScanSync(rows, (row) => toStoredEntry(row, this.#coding, this.#time));
  }

  keys(options?: ScanOptions): AsyncIterableIterator<K> {
    return mapScan(this.#source.keys(options), (key) => this.#coding.key(key));
  }

  keysSync(options?: ScanOptions): IterableIterator<K> {
    return mapScanSync(this.#source.keysSync(options), (key) => this.#coding.key(key));
  }

  values(options?: ScanOptions): AsyncIterableIterator<V> {
    return mapScan(this.#source.entries(options), (row) => this.#coding.value(row.value, row.key));
  }
}

/** A {@link Snapshot} with the types of the store that made it. It has to be released. */
export class TypedSnapshot<V, K extends Key = string> extends TypedReads<V, K> {
  readonly #snapshot: Snapshot;

  constructor(snapshot: Snapshot, coding: Coding<V, K, never>, time: StoreTime) {
    super(snapshot, coding, time);
    this.#snapshot = snapshot;
  }

  /** False once released or given up. */
  get isOpen(): boolean {
    return this.#snapshot.isOpen;
  }

  /** As {@link Snapshot.release}. */
  release(): void {
    this.#snapshot.release();
  }

  [Symbol.dispose](): void {
    this.release();
  }
}

export function toStoredEntry<V, K extends Key>(
  { key, value, expiresAtMs }: KeyedEntry,
  coding: Coding<V, K, never>,
  time: StoreTime,
): StoredEntry<V, K> {
  const entry = { key: coding.key(key), value: coding.value(value, key) };
  if (expiresAtMs === undefined) return entry;
  return { ...entry, ttlMs: Math.max(1, time.fromWall(expiresAtMs) - time.now()) };
}

/** Scans whose rows are converted. A conversion that throws ends the scan and releases its view. */
/** Converts the rows of a scan. A conversion that throws ends the scan and releases its view. */
async function* mapScan<T, U>(
  rows: AsyncIterable<T>,
  convert: (row: T) => U,
): AsyncIterableIterator<U> {
  for await (const row of rows) yield convert(row);
}

function* mapScanSync<T, U>(rows: Iterable<T>, convert: (row: T) => U): IterableIterator<U> {
  for (const row of rows) yield convert(row);
}
