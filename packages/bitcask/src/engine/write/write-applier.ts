/**
 * Makes written records visible to reads.
 *
 * For a put that overwrites "a", it points the keydir (the key index) to the new record, counts the
 * old record's bytes as dead, updates the cached value of "a" if there is one, and notifies the
 * watches.
 */

import type { DataFile } from "../../files/data-file.js";
import type { FileSet } from "../../files/file-set.js";
import {
  COMPRESSED,
  CONTROL,
  createRecordHeader,
  ENCRYPTED,
  readUint64,
  TOMBSTONE,
} from "../../files/format/record-format.js";
import { createLocation, type KeyIndex, PREFETCH_KEYS } from "../../index/key-index.js";
import { KeySlice } from "../../index/keys/key-probe.js";
import { asBuffer } from "../../model/bytes.js";
import type { StoreTime } from "../../model/time/store-time.js";
import {
  correctedExpiry,
  type ExpiryCorrection,
  withCorrection,
} from "../../model/time/time-record.js";
import type { ValueCache } from "../read/value-cache.js";
import type { StoreParts } from "../store-parts.js";
import { expiryChange, type WatchFeed } from "../watch-feed.js";
import type { RecordBuffer } from "./record-buffer.js";

/** Prefetching fewer keys than this does not pay. */
const MIN_PREFETCHED_KEYS = 8;

export class WriteApplier {
  readonly #keydir: KeyIndex;
  readonly #files: FileSet;
  readonly #time: StoreTime;
  readonly #feed: WatchFeed;
  readonly #cache: ValueCache | undefined;
  /** A disk index stores expiries as the records do, and corrects them on reading. */
  readonly #hasDiskIndex: boolean;
  readonly #header = createRecordHeader();
  readonly #location = createLocation();
  readonly #displaced = createLocation();
  /** The keys of the next records. */
  readonly #nextKeys = Array.from({ length: PREFETCH_KEYS }, () => new KeySlice());

  /**
   * Whether the latest records looked up the cache. New keys do not, so the cache is not prefetched
   * while they are written.
   */
  #hasUsedCache = false;
  /**
   * The expiry corrections made since opening. They are applied to records that were still queued
   * when they were made.
   */
  #corrections: readonly ExpiryCorrection[] = [];

  /** Called for each record that has an expiry. */
  onExpiring: ((expiresAt: number) => void) | undefined;
  /** Called for each record that is deleted or may have been overwritten. */
  onDisplaced: (() => void) | undefined;

  constructor({ keydir, files, time }: StoreParts, feed: WatchFeed, cache?: ValueCache) {
    this.#hasDiskIndex = keydir.persistent !== undefined;
    if (keydir.persistent !== undefined) keydir.persistent.isWatched = () => feed.isWatched;
    this.#keydir = keydir;
    this.#files = files;
    this.#time = time;
    this.#feed = feed;
    this.#cache = cache;
  }

  /** Corrects the expiries in the keydir, and those of records that are still queued. */
  correctExpiries(correction: ExpiryCorrection): void {
    for (const _ of this.#keydir.expiries.correct(correction, (probe) => this.#cache?.drop(probe)));
    if (this.#hasDiskIndex) this.#cache?.clear();
    this.#corrections = withCorrection(this.#corrections, correction);
  }

  /**
   * Applies the sealed records in `[from, to)`, which lie in `file` from `position` on.
   * @returns whether the last record was a tombstone that removed a key
   */
  apply(
    records: RecordBuffer,
    from: number,
    to: number,
    file: DataFile,
    position: number,
  ): boolean {
    const header = this.#header;
    const location = this.#location;
    const cache = this.#cache?.isEmpty === false ? this.#cache : undefined;
    let lookups = 0;
    let existed = false;
    let fetchedUpTo = from;
    for (let at = from, index = 0; at < to; at += header.recordSize, index++) {
      if (at === fetchedUpTo) fetchedUpTo = this.#prefetch(records, at, to);
      records.readHeader(at, header);
      const key = this.#nextKeys[index % PREFETCH_KEYS] as KeySlice;
      if (header.flags & CONTROL) {
        this.#time.markRecorded(readUint64(records.bytes, key.start + 1));
        continue;
      }
      if (header.flags & TOMBSTONE) {
        lookups += 1;
        existed = this.#remove(key, header.sequence);
        continue;
      }
      location.expiresAt = header.expiresAt;
      if (this.#corrections.length > 0) {
        header.expiresAt = correctedExpiry(this.#corrections, header.sequence, header.expiresAt);
        if (!this.#hasDiskIndex) location.expiresAt = header.expiresAt;
      }
      location.fileId = file.id;
      location.position = position + (at - from);
      location.size = header.recordSize;
      location.sequence = header.sequence;
      const previous = this.#keydir.set(key, location, this.#displaced);
      const isOverwrite = previous === "location";
      if (isOverwrite) this.#markDisplacedAsDead();
      else if (previous === "unknown") this.onDisplaced?.();
      if (header.expiresAt !== 0) this.onExpiring?.(header.expiresAt);
      file.liveBytes += header.recordSize;
      if (cache !== undefined && (previous !== "none" || cache.hasExpiries)) {
        this.#refresh(cache, records, at);
        lookups += 1;
      }
      if (this.#feed.isWatched) this.#publishPut(records, key, isOverwrite);
    }
    cache?.noteWrites(lookups);
    return existed;
  }

  /**
   * Lists the keys of the next records, and prefetches their slots in the keydir, so that their
   * cache misses overlap.
   * @returns where those records end
   */
  #prefetch(records: RecordBuffer, from: number, to: number): number {
    const header = this.#header;
    const nextKeys = this.#nextKeys;
    let count = 0;
    let at = from;
    while (at < to && count < nextKeys.length) {
      records.readHeader(at, header);
      const key = nextKeys[count] as KeySlice;
      key.set(records.bytes, at + header.keyStart, header.keySize);
      key.hash = undefined;
      count += 1;
      at += header.recordSize;
    }
    if (count >= MIN_PREFETCHED_KEYS && this.#keydir.prefetcher !== undefined) {
      const hashes = this.#keydir.prefetcher.fetch(nextKeys, 0, count);
      for (let index = 0; index < count; index++)
        (nextKeys[index] as KeySlice).hash = hashes[index];
      if (this.#hasUsedCache) this.#cache?.touch(hashes, count);
      this.#hasUsedCache = false;
    }
    return at;
  }

  /** Updates the cached value of the key that was just set, so that a hot key stays cached. */
  #refresh(cache: ValueCache, records: RecordBuffer, at: number): void {
    const { probe } = this.#keydir;
    this.#hasUsedCache = true;
    const address = cache.find(probe);
    if (address === 0) return;
    const { flags, keyStart, keySize, valueSize, expiresAt } = this.#header;
    const from = at + keyStart + keySize;
    if (flags & (COMPRESSED | ENCRYPTED)) cache.drop(probe);
    else cache.replace(probe, { value: records.viewOf(from, valueSize), expiresAt }, address);
  }

  #remove(key: KeySlice, sequence: number): boolean {
    const previous = this.#keydir.delete(key, sequence, this.#displaced);
    this.#hasUsedCache = true;
    this.#cache?.drop(this.#keydir.probe);
    if (previous === "none") return false;
    this.#markDisplacedAsDead();
    const existed = !this.#time.hasExpired(this.#displaced.expiresAt);
    if (this.#feed.isWatched) {
      const keyText = textOf(key);
      this.#feed.publish(
        existed
          ? { type: "delete", keyText, revision: sequence }
          : expiryChange(keyText, sequence, this.#displaced),
      );
    }
    return existed;
  }

  #publishPut(records: RecordBuffer, key: KeySlice, isOverwrite: boolean): void {
    const { flags, valueSize, expiresAt, sequence: revision } = this.#header;
    const keyText = textOf(key);
    // The old value may have expired without having been swept yet.
    if (isOverwrite && this.#time.hasExpired(this.#displaced.expiresAt)) {
      this.#feed.publish(expiryChange(keyText, revision, this.#displaced));
    }
    const value = records.viewOf(key.start + key.length, valueSize);
    const isCompressed = (flags & COMPRESSED) !== 0;
    this.#feed.publish({ type: "put", keyText, revision, expiresAt, value, isCompressed });
  }

  #markDisplacedAsDead(): void {
    this.#files.get(this.#displaced.fileId).liveBytes -= this.#displaced.size;
    this.onDisplaced?.();
  }
}

function textOf({ bytes, start, length }: KeySlice): string {
  return asBuffer(bytes).toString("latin1", start, start + length);
}
