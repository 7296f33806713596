/** Ordered walks over a frozen view of the store. */

import { checkOptions, turnOfEventLoop } from "@titan/platform";
import type { DataFile } from "../../files/data-file.js";
import type { FileView } from "../../files/file-set.js";
import {
  type CursorOptions,
  createLocation,
  type IndexCursor,
  type IndexSnapshot,
} from "../../index/key-index.js";
import { MAX_KEY_BYTES } from "../../index/keys/key-probe.js";
import { toBytes } from "../../model/bytes.js";
import type { KeyedEntry } from "../../model/entries.js";
import { rejection } from "../../model/errors.js";
import { checkOnDamage, type ScanOptions } from "../../model/options.js";
import type { StoreTime } from "../../model/time/store-time.js";
import { WorkSlices } from "../../model/work-slices.js";
import { SCAN_OPTIONS } from "../call-arguments.js";
import type { StoreParts } from "../store-parts.js";
import { isLostValue, type RecordReader } from "./record-reader.js";

const NO_KEY = new Uint8Array(0);
const ROWS_PER_STEP = 32;
const END = Symbol("end of the scan");
export const BOUND_NAMES = ["gt", "gte", "lt", "lte", "prefix"] as const;
type BoundName = (typeof BOUND_NAMES)[number];

interface ScannedRecord {
  readonly key: Uint8Array;
  readonly value: Uint8Array | undefined;
  readonly sequence: number;
  readonly expiresAt: number;
}

interface ScannedStore extends Pick<StoreParts, "keydir" | "files" | "time"> {
  readonly parts: Pick<StoreParts, "options">;
  readonly reader: RecordReader;
  assertReadable(): void;
}

/**
 * The scans of a store or of a snapshot; `Bitcask` documents them. Bad options and
 * `BITCASK_UNORDERED` are thrown at the call, not at the first step.
 */
export class Scans {
  readonly #store: ScannedStore;
  /** Without one, each scan freezes the store at its first step. */
  readonly #view: FrozenView | undefined;

  constructor(store: ScannedStore, view?: FrozenView) {
    this.#store = store;
    this.#view = view;
  }

  entries(options?: ScanOptions): AsyncIterableIterator<KeyedEntry> {
    const { reader, time } = this.#store;
    return walkAsync(this.#walk(options, true), ({ key, location, file }) => {
      const expiresAtMs = time.shown(location.expiresAt);
      const value = reader.readSoon(key, location, file);
      if (!(value instanceof Promise)) return { key, value, expiresAtMs };
      return value.then((bytes) => ({ key, value: bytes, expiresAtMs }));
    });
  }

  values(options?: ScanOptions): AsyncIterableIterator<Uint8Array> {
    const walk = this.#walk(options, true);
    return walkAsync(walk, (row) => this.#store.reader.readSoon(row.key, row.location, row.file));
  }

  keys(options?: ScanOptions): AsyncIterableIterator<Uint8Array> {
    return walkAsync(this.#walk(options, false), ({ key }) => key);
  }

  /** Entries with their sequence numbers, and their expiries in the store's time. */
  records(options: ScanOptions, hasValues: boolean): AsyncIterableIterator<ScannedRecord> {
    return walkAsync<ScannedRecord>(this.#walk(options, hasValues), async (row) => {
      const { key, location } = row;
      const { sequence, expiresAt } = location;
      const value = hasValues
        ? await this.#store.reader.readSoon(key, location, row.file)
        : undefined;
      return { key, value, sequence, expiresAt };
    });
  }

  entriesSync(options?: ScanOptions): IterableIterator<KeyedEntry> {
    const { reader, time } = this.#store;
    return walkSync(this.#walk(options, true), ({ key, location, file }) => {
      const value = reader.readSync(key, location, file);
      return { key, value, expiresAtMs: time.shown(location.expiresAt) };
    });
  }

  keysSync(options?: ScanOptions): IterableIterator<Uint8Array> {
    return walkSync(this.#walk(options, false), ({ key }) => key);
  }

  #walk(options: ScanOptions = {}, hasValues: boolean): Walk {
    return new Walk(this.#store, options, hasValues, this.#view);
  }
}

/** An iterator by hand, because an async generator would cost each row two more promises. */
function walkAsync<T>(
  walk: Walk,
  toResult: (walk: Walk) => T | Promise<T>,
): AsyncIterableIterator<T> {
  const takeRow = (): Promise<IteratorResult<T>> => {
    try {
      const pause = walk.isOnDisk ? walk.pause() : undefined;
      if (pause !== undefined) return pause.then(takeRow);
      const value = walk.step(toResult);
      if (value === END) return Promise.resolve({ done: true, value: undefined });
      if (!(value instanceof Promise)) {
        walk.endIfLast();
        return Promise.resolve({ done: false, value });
      }
      return value.then(
        (result) => {
          walk.endIfLast();
          return { done: false, value: result };
        },
        (error: unknown) => {
          if (walk.leavesOut(error)) return takeRow();
          walk.end();
          throw error;
        },
      );
    } catch (error) {
      walk.end();
      return rejection(error);
    }
  };
  return {
    next: takeRow,
    return() {
      walk.end();
      return Promise.resolve({ done: true, value: undefined });
    },
    [Symbol.asyncIterator]() {
      return this;
    },
  };
}

function walkSync<T>(walk: Walk, toResult: (walk: Walk) => T): IterableIterator<T> {
  return {
    next() {
      try {
        const value = walk.step(toResult);
        if (value === END) return { done: true, value: undefined };
        walk.endIfLast();
        return { done: false, value };
      } catch (error) {
        walk.end();
        throw error;
      }
    },
    return() {
      walk.end();
      return { done: true, value: undefined };
    },
    [Symbol.iterator]() {
      return this;
    },
  };
}

/** A cursor over a frozen view, which is taken at the first step unless the caller brings one. */
class Walk {
  readonly #store: ScannedStore;
  readonly #range: CursorOptions | undefined;
  readonly #hasValues: boolean;
  #remaining: number;
  #cursor: IndexCursor | undefined;
  /** The caller's view, or the walk's own from its first step on. */
  #view: FrozenView | undefined;
  readonly #ownsView: boolean;
  readonly #onDamage: ScanOptions["onDamage"];
  #hasEnded = false;
  #slices: WorkSlices | undefined;
  #steps = 0;
  /** Concurrent calls all wait for this, so their rows stay in order. */
  #pause: Promise<void> | undefined;
  readonly isOnDisk: boolean;
  readonly location = createLocation();
  key: Uint8Array = NO_KEY;

  constructor(store: ScannedStore, options: ScanOptions, hasValues: boolean, view?: FrozenView) {
    this.#store = store;
    this.#hasValues = hasValues;
    this.isOnDisk = store.keydir.persistent !== undefined;
    this.#view = view;
    this.#ownsView = view === undefined;
    checkOptions(options, SCAN_OPTIONS, "a scan");
    this.#onDamage = checkOnDamage(options);
    this.#range = toRange(options);
    this.#remaining = toLimit(options);
    store.keydir.assertOrdered();
  }

  /** The file of the row at hand. */
  get file(): DataFile {
    if (this.#view === undefined) throw new Error("assertion: the scan is not positioned on a row");
    return this.#view.file(this.location.fileId);
  }

  /** What `toResult` makes of the next row that it can read; {@link END} behind the last. */
  step<T>(toResult: (walk: Walk) => T): T | typeof END {
    while (this.#next()) {
      if (this.#onDamage === undefined) return toResult(this);
      try {
        return toResult(this);
      } catch (error) {
        if (!this.leavesOut(error)) throw error;
      }
    }
    return END;
  }

  /** Approaches the next row of a disk index. @returns a promise if the event loop is due a turn */
  pause(): Promise<void> | undefined {
    if (this.#pause !== undefined) return this.#pause;
    if (++this.#steps % ROWS_PER_STEP === 0) {
      this.#slices ??= new WorkSlices(this.#store.parts.options.clock);
      this.#pause = this.#slices.pause();
    }
    this.#pause ??= this.#cursorIfUnfinished()?.skip?.() ? turnOfEventLoop() : undefined;
    void this.#pause?.then(() => {
      this.#pause = undefined;
    });
    return this.#pause;
  }

  #cursorIfUnfinished(): IndexCursor | undefined {
    if (this.#hasEnded) return undefined;
    this.#store.assertReadable();
    if (this.#remaining === 0 || this.#range === undefined) return undefined;
    this.#view ??= this.#freeze();
    return this.#cursor ?? this.#open(this.#range, this.#view);
  }

  /** Goes to the next row. @returns false at the end; the walk is then released */
  #next(): boolean {
    const cursor = this.#cursorIfUnfinished();
    if (!cursor?.next()) return this.end();
    cursor.location(this.location);
    this.key = cursor.key();
    this.#remaining -= 1;
    return true;
  }

  /**
   * Ends the walk once its limit is reached, because a caller that asked for one row may never call
   * again. A read in progress pins its file by itself.
   */
  endIfLast(): void {
    if (this.#remaining === 0) this.end();
  }

  /** Reports an unreadable row to `onDamage`. @returns whether the scan goes on without it */
  leavesOut(error: unknown): boolean {
    // Called as a method, it would get the walk, and so the store's insides, as its `this`.
    const onDamage = this.#onDamage;
    if (onDamage === undefined || !isLostValue(error)) return false;
    try {
      onDamage(error);
    } catch (thrown) {
      this.end();
      throw thrown;
    }
    this.#remaining += 1;
    return true;
  }

  /** Releases everything. Idempotent. */
  end(): false {
    this.#hasEnded = true;
    this.#cursor?.close();
    if (this.#ownsView) this.#view?.release();
    this.#cursor = undefined;
    this.#view = undefined;
    return false;
  }

  #freeze(): FrozenView {
    const view = new FrozenView(this.#store);
    view.snapshot.markAsScan();
    if (!this.#hasValues) view.releaseFiles();
    return view;
  }

  #open(range: CursorOptions, view: FrozenView): IndexCursor {
    const { keydir, reader } = this.#store;
    const onPrefetch = this.#hasValues ? reader.prefetchValues : undefined;
    this.#cursor = keydir.cursor({
      ...range,
      snapshot: view.snapshot,
      time: view,
      expected: this.#remaining,
      onPrefetch,
    });
    return this.#cursor;
  }
}

/** @returns `undefined` for a range that no key can be in */
export function toRange(options: ScanOptions): CursorOptions | undefined {
  const { reverse } = options;
  if (reverse !== undefined && typeof reverse !== "boolean") {
    throw new TypeError("reverse must be a boolean");
  }
  const range: { -readonly [Bound in BoundName]?: Uint8Array } = {};
  for (const name of BOUND_NAMES) {
    const given = options[name];
    if (given === undefined) continue;
    const bytes = toBytes(given, name);
    const isReachable = bytes.length <= MAX_KEY_BYTES;
    if (!isReachable && name === "prefix") return undefined;
    // A bound longer than any key is cut, which selects the same keys if it becomes `gt` or `lte`.
    const side = isReachable ? name : name.startsWith("g") ? "gt" : "lte";
    // It is copied, because the caller may change it before the first step.
    const bound = Uint8Array.from(bytes.subarray(0, MAX_KEY_BYTES));
    const other = range[side];
    const direction = side.startsWith("g") ? 1 : -1;
    if (other === undefined || Buffer.compare(bound, other) * direction > 0) range[side] = bound;
  }
  return { ...range, reverse: reverse ?? false };
}

function toLimit({ limit }: ScanOptions): number {
  if (limit === undefined || limit === Number.POSITIVE_INFINITY) return Number.POSITIVE_INFINITY;
  if (!Number.isSafeInteger(limit) || limit < 0) {
    throw new RangeError(`limit must be an integer of 0 or more: ${limit}`);
  }
  return limit;
}

/** The store at one moment: a snapshot of the keydir, and the files that it points into. */
export class FrozenView {
  readonly snapshot: IndexSnapshot;
  readonly #files: FileView;
  readonly #time: StoreTime;
  /** Expiry is judged as of one time, so that no key vanishes while the view is open. */
  readonly #now: number;

  /** @throws BitcaskError `BITCASK_TOO_MANY_SNAPSHOTS` */
  constructor(parts: ScannedStore) {
    this.snapshot = parts.keydir.snapshot();
    this.#files = parts.files.openView();
    // The files are released too if the snapshot is given up or garbage collected.
    this.snapshot.releaseWith(this.#files);
    this.#time = parts.time;
    this.#now = parts.time.now();
  }

  file(fileId: number): DataFile {
    return this.#files.get(fileId);
  }

  /** The time of the view. It goes back with the store's when a wrong clock is corrected. */
  now(): number {
    return Math.min(this.#now, this.#time.now());
  }

  noteExpired(expiresAt: number): void {
    this.#time.noteExpired(expiresAt);
  }

  /** Whether a key of this expiry was absent when the view was taken. */
  hasExpired(expiresAt: number): boolean {
    return expiresAt !== 0 && expiresAt <= this.#now && this.#time.hasExpired(expiresAt);
  }

  /** Lets merges remove the files, for a view of which only keys are read. */
  releaseFiles(): void {
    this.#files.release();
  }

  /** Idempotent. */
  release(): void {
    this.snapshot.release();
  }
}
