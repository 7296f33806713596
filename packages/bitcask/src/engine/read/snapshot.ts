import type { CallOptions, Probed } from "@titan/kv-common";
import { checkKey } from "../../model/bytes.js";
import type { KeyedEntry } from "../../model/entries.js";
import { rejection } from "../../model/errors.js";
import type { ReadOptions, ScanOptions } from "../../model/options.js";
import { toReadLimits } from "../call-arguments.js";
import { limitWait } from "../call-deadline.js";
import type { Store } from "../store.js";
import type { KeyProbeRequest } from "./key-probes.js";
import { type ManyValues, readMany } from "./read-many.js";
import type { RecordReader } from "./record-reader.js";
import { type CountedKeys, FrozenView, Scans } from "./scan.js";

/**
 * Marks a snapshot as serving one scan, so that it may be ended when too many are open. Adapters
 * use it for iterators, which their users may abandon half-way.
 */
export let markAsScan: (snapshot: Snapshot) => Snapshot;

/** The internals of a store or snapshot that typed reads use. Reads throw once it is closed. */
export interface ReadAccess {
  readerFor(key: Uint8Array | string): RecordReader;
  readMany(keys: readonly (Uint8Array | string)[], options: ReadOptions): ManyValues;
  scans(): Scans;
  readonly checkCaller: () => void;
}

export let accessToSnapshot: (snapshot: Snapshot) => ReadAccess;

/**
 * The store as it was when {@link Bitcask.snapshot} was called. Every read and scan of the snapshot
 * sees that moment, regardless of later writes, merges and expiries.
 *
 * Release a snapshot when you are done. It retains about 50 bytes for each key that is overwritten or
 * deleted meanwhile, and it keeps the files that merges replace on disk. The store may evict a
 * forgotten snapshot once it retains two old versions per key, and at least a million in total. After
 * eviction or release, reads fail with `BITCASK_SNAPSHOT_GONE`.
 */
export class Snapshot {
  /** Gives these functions access without a public member. */
  static {
    accessToSnapshot = (snapshot) => ({
      readerFor: (key) => snapshot.#readerFor(key),
      readMany: (keys, options) => snapshot.#readMany(keys, options),
      scans: () => snapshot.#scans,
      checkCaller: () => snapshot.#store.checkCaller(),
    });
    markAsScan = (snapshot) => {
      snapshot.#view.snapshot.markAsScan();
      return snapshot;
    };
  }

  readonly #store: Store;
  readonly #view: FrozenView;
  readonly #reader: RecordReader;
  readonly #scans: Scans;

  /** Use `Bitcask.snapshot`. */
  constructor(store: never);
  /** @internal */
  constructor(store: Store);
  constructor(store: Store) {
    this.#store = store;
    this.#view = new FrozenView(store);
    this.#reader = store.reader.at(this.#view);
    this.#scans = new Scans(store, this.#view);
  }

  /** False once it has been released or evicted. */
  get isOpen(): boolean {
    return this.#view.snapshot.isOpen;
  }

  /** As {@link Bitcask.getSync}. */
  getSync(key: Uint8Array | string): Uint8Array | undefined {
    const reader = this.#readerFor(key);
    return reader.handOut(reader.getSync(key));
  }

  /** As {@link Bitcask.get}. */
  get(key: Uint8Array | string, options?: CallOptions): Promise<Uint8Array | undefined> {
    try {
      const reader = this.#readerFor(key);
      if (options === undefined) return Promise.resolve(reader.handOut(reader.getSoon(key)));
      return limitWait(this.#store, toReadLimits(options, "get()"), () =>
        reader.handOut(reader.getSoon(key)),
      );
    } catch (error) {
      return rejection(error);
    }
  }

  /** As {@link Bitcask.getMany}. */
  async getMany(
    keys: readonly (Uint8Array | string)[],
    options: ReadOptions = {},
  ): Promise<(Uint8Array | undefined)[]> {
    return (await this.#readMany(keys, options)).map((value) => this.#reader.handOut(value));
  }

  /** As {@link Bitcask.has}. */
  has(key: Uint8Array | string): boolean {
    return this.#readerFor(key).has(key);
  }

  /** As {@link Bitcask.entries}. */
  entries(options?: ScanOptions): AsyncIterableIterator<KeyedEntry> {
    return this.#scans.entries(options);
  }

  /** As {@link Bitcask.keys}. */
  keys(options?: ScanOptions): AsyncIterableIterator<Uint8Array> {
    return this.#scans.keys(options);
  }

  /** As {@link Bitcask.values}. */
  values(options?: ScanOptions): AsyncIterableIterator<Uint8Array> {
    return this.#scans.values(options);
  }

  /** As {@link Bitcask.count}. */
  async count(options?: ScanOptions): Promise<number> {
    this.#store.checkCaller();
    return this.#scans.count(options);
  }

  /** @internal As `count`, with the key after which another call can continue. Nodes use it. */
  countPart(options?: ScanOptions): Promise<CountedKeys> {
    return this.#scans.countPart(options);
  }

  /** @internal Answers a probe of a selection, unless that would block for long. Nodes use it. */
  probe(probe: KeyProbeRequest, reverse: boolean): Probed | undefined {
    return this.#scans.probe(probe, reverse);
  }

  /** As {@link Bitcask.entriesSync}. */
  entriesSync(options?: ScanOptions): IterableIterator<KeyedEntry> {
    return this.#scans.entriesSync(options);
  }

  /** As {@link Bitcask.keysSync}. */
  keysSync(options?: ScanOptions): IterableIterator<Uint8Array> {
    return this.#scans.keysSync(options);
  }

  /** Releases the snapshot; its scans in progress end with an error. Idempotent. */
  release(): void {
    this.#view.release();
  }

  [Symbol.dispose](): void {
    this.release();
  }

  #checkRead(): void {
    this.#store.checkCaller();
    this.#store.assertReadable();
  }

  #readMany(keys: readonly (Uint8Array | string)[], options: ReadOptions): ManyValues {
    this.#checkRead();
    return readMany(this.#store, keys, options, this.#reader);
  }

  #readerFor(key: Uint8Array | string): RecordReader {
    this.#checkRead();
    checkKey(key, this.#store.options.maxKeyBytes);
    return this.#reader;
  }
}
