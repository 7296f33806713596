/**
 * Chooses between blocking and thread-pool I/O for the asynchronous reads of a store with a disk index,
 * which is likely to exceed the page cache. Reads block while the page cache serves them, because that
 * is faster, and use the thread pool otherwise.
 *
 * The *probe* is the key index's reusable lookup buffer. The caller loads the key into it before a get.
 */

import { isThenable } from "@titan/kv-common";
import type { DataFile } from "../../files/data-file.js";
import type { Location } from "../../index/key-index.js";
import type { PersistentIndex } from "../../index/persistent-index.js";
import type { Key } from "../../model/entries.js";
import type { StoreParts } from "../store-parts.js";
import type { DiskLatency } from "./disk-latency.js";
import type { FrozenView } from "./scan.js";

/**
 * Beyond this many thread-pool reads, gets block instead. This bounds the memory of a large `getMany`.
 */
const MAX_READS_IN_FLIGHT = 1024;

export type SoonValue = Uint8Array | Promise<Uint8Array | undefined> | undefined;
export type OnFound = (location: Readonly<Location>) => void;

/** The primitive operations that `RecordReader` provides. `get` and `find` use the key in the probe. */
export interface BasicReads {
  /** Blocks for the lookup, and for a small value. */
  get(key: Key, onFound?: OnFound): SoonValue;
  find(): Location | undefined;
  fileOf(location: Readonly<Location>): DataFile;
  /** Takes the value from the cache, or reads it in the thread pool. It may then be cached. */
  read(key: Key, location: Readonly<Location>, file: DataFile): Uint8Array | Promise<Uint8Array>;
}

export class AdaptiveReader {
  readonly latency: DiskLatency;
  readonly #parts: StoreParts;
  readonly #index: PersistentIndex;
  readonly #basic: BasicReads;
  readonly #view: FrozenView | undefined;

  constructor(parts: StoreParts, latency: DiskLatency, basic: BasicReads, view?: FrozenView) {
    this.latency = latency;
    this.#parts = parts;
    this.#index = parts.keydir.persistent as PersistentIndex;
    this.#basic = basic;
    this.#view = view;
  }

  get isSlow(): boolean {
    return this.latency.isSlow || this.#index.isSlow;
  }

  /** The value of the key in the probe. */
  get(key: Key, onFound?: OnFound): SoonValue {
    const { latency } = this;
    const basic = this.#basic;
    if (latency.isSampleDue()) return latency.measure(() => basic.get(key, onFound));
    if (!latency.isSlow || this.#parts.files.readsInFlight >= MAX_READS_IN_FLIGHT)
      return basic.get(key, onFound);
    if (this.#index.wouldBlock(this.#view?.snapshot)) return this.#findAndRead(key, onFound);
    const found = basic.find();
    if (found === undefined) return undefined;
    onFound?.(found);
    return basic.read(key, found, basic.fileOf(found));
  }

  /** The value of a scan's row. */
  row(
    key: Uint8Array,
    location: Readonly<Location>,
    file: DataFile,
    readSync: () => Uint8Array,
  ): Uint8Array | Promise<Uint8Array> {
    const { latency } = this;
    if (latency.isSampleDue()) return latency.measure(readSync);
    // Caching every row would displace the values that gets need.
    return latency.isSlow
      ? this.#basic.read(key, { ...location, isNewest: false }, file)
      : readSync();
  }

  /**
   * Prefetches keys into the caches if the disk is slow, for a caller that must then read them
   * synchronously. It never rejects, since the caller's own read will report any error.
   */
  warm(keys: readonly Key[], get: (key: Key) => SoonValue): Promise<void> | undefined {
    const reads: Promise<unknown>[] = [];
    for (const key of keys) {
      if (!this.latency.isSlow && !this.latency.isSampleDue()) continue;
      try {
        const value = get(key);
        if (isThenable(value)) reads.push(value.then(ignore, ignore));
      } catch {
        // The caller's own read will throw the same error.
      }
    }
    return reads.length === 0 ? undefined : Promise.all(reads).then(ignore);
  }

  #findAndRead(givenKey: Key, onFound?: OnFound): Promise<Uint8Array | undefined> {
    const { files, time } = this.#parts;
    const index = this.#index;
    const view = this.#view;
    const { changes } = index;
    const key = typeof givenKey === "string" ? givenKey : Uint8Array.from(givenKey);
    return files.readInView(async (pinned) => {
      const finding = index.findAsync(view?.snapshot);
      // The lookup reflects the time of the call, so expiry must be judged at that time too. The
      // key may be renewed meanwhile.
      const calledAtMs = (view ?? time).now();
      const found = await finding;
      if (found === undefined) return undefined;
      if (found.expiresAt <= calledAtMs && time.hasExpired(found.expiresAt)) return undefined;
      found.isNewest = view === undefined && changes === index.changes;
      onFound?.(found);
      return this.#basic.read(key, found, pinned.get(found.fileId));
    }, view?.files);
  }
}

function ignore(): void {}
