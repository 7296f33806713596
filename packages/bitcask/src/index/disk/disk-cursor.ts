/**
 * A cursor over the live keys of a snapshot of the disk index (an LSM tree). It skips *hidden* keys,
 * which are those that are deleted or expired. It records long stretches of tombstones as empty
 * *spans*, so that later cursors can seek past them.
 */

import {
  type CursorOptions,
  createLocation,
  type IndexCursor,
  type Location,
} from "../key-index.js";
import { type RangeEnd, toKeyRange } from "../key-range.js";
import { bytesOfWords, type KeyWords } from "../keys/key-words.js";
import type { DiskIndex } from "./disk-index.js";
import type { DiskSnapshot } from "./disk-snapshot.js";
import type { LayerEntry } from "./layer-merge.js";
import { copyLocation } from "./memtable-cursor.js";
import { RunKey } from "./runs/run-key.js";
import { ScanMerge } from "./scan-merge.js";

/** Passing this many tombstones costs about as much as a seek. */
const TOMBSTONES_PER_SEEK = 32;
/** Passing this many deleted or expired keys takes about a millisecond. */
const HIDDEN_PER_STEP = 4096;

export class DiskCursor implements IndexCursor {
  readonly #index: DiskIndex;
  readonly #snapshot: DiskSnapshot;
  readonly #ownsSnapshot: boolean;
  /** Set if the next move is a seek. If `to` is undefined, it seeks to the first key in scan order. */
  #seek: { readonly to: RangeEnd | undefined } | undefined;
  readonly #last: RangeEnd | undefined;
  readonly #reverse: boolean;
  readonly #time: CursorOptions["time"];
  readonly #location = createLocation();
  /** The merged iterator over all layers. It is positioned at the last visited key, live or hidden. */
  #merge: ScanMerge | undefined;
  #remaining: number;
  /** Whether the last visited key is live and `next` has not reported it yet. */
  #isAhead = false;
  /**
   * The number of consecutive tombstones up to the last visited key. `#spanStart` is an early one
   * of them.
   */
  #tombstones = 0;
  #spanStart: RunKey | undefined;
  #isDone = false;
  /** Whether the caller uses `prefetch`, and whether it has done so for the next move. */
  #prefetches = false;
  #isPrefetched = false;
  hiddenKeys = 0;

  constructor(index: DiskIndex, options: CursorOptions) {
    const { reverse = false, limit = Number.POSITIVE_INFINITY } = options;
    const { lower, upper } = toKeyRange(options, index.probe);
    this.#index = index;
    this.#snapshot = (options.snapshot as DiskSnapshot | undefined) ?? index.snapshot();
    this.#ownsSnapshot = options.snapshot === undefined;
    this.#seek = { to: reverse ? upper : lower };
    this.#last = reverse ? lower : upper;
    this.#reverse = reverse;
    this.#time = options.time;
    this.#remaining = limit;
  }

  next(): boolean {
    while (this.skip());
    this.#isAhead = false;
    this.#remaining -= 1;
    return !this.#isDone;
  }

  skip(): boolean {
    if (this.#isDone) return false;
    const { changes } = this.#snapshot.layers();
    if (this.#isAhead) return false;
    this.#snapshot.touch();
    try {
      if (this.#remaining < 1 || this.#advance(changes) === undefined) this.close();
    } catch (error) {
      this.close();
      throw this.#index.noteFailure(error);
    }
    return !this.#isDone && !this.#isAhead;
  }

  prefetch(): Promise<void> | undefined {
    this.#prefetches = true;
    const isSettled = this.#isDone || this.#isAhead || this.#isPrefetched || this.#remaining < 1;
    if (isSettled || !this.#index.isSlow) return undefined;
    const { runs } = this.#snapshot.layers();
    const merge = this.#merge as ScanMerge;
    const tiers = this.#seek === undefined ? merge.tiersToRead() : runs.tiers;
    if (tiers.length === 0) return undefined;
    const to = this.#seek ? this.#seek.to : { key: merge.current?.key, inclusive: false };
    this.#isPrefetched = true;
    return runs.prefetchSeek(to?.key, to?.inclusive ?? true, this.#reverse, tiers);
  }

  key(): Uint8Array {
    const entry = this.#merge?.current;
    if (entry === undefined) throw new RangeError("the cursor is not positioned on a key");
    return bytesOfWords(entry.key);
  }

  location(out: Location): void {
    copyLocation(this.#location, out);
    out.expiresAt = this.#index.expiries.of(out);
    out.isNewest = this.#snapshot.layers().changes === this.#index.changes;
  }

  close(): void {
    this.#isDone = true;
    this.#merge?.close();
    if (this.#ownsSnapshot) this.#snapshot.release();
  }

  /**
   * Advances to the next live key. It stops early at a hidden key after `HIDDEN_PER_STEP` of them,
   * or before a slow read.
   */
  #advance(changes: number): LayerEntry | undefined {
    this.#merge ??= new ScanMerge(
      this.#snapshot.view(),
      this.#index.pool,
      this.#reverse,
      this.#last,
    );
    const merge = this.#merge;
    this.#isPrefetched = false;
    let layer = this.#move(merge);
    while (layer !== undefined) {
      if (!layer.isTombstone) this.#tombstones = 0;
      this.#isAhead = !layer.isTombstone && !this.#hasExpired(layer);
      if (this.#isAhead || ++this.hiddenKeys % HIDDEN_PER_STEP === 0) break;
      const end = layer.isTombstone ? this.#noteTombstone(layer.key, changes) : undefined;
      if (end !== undefined) this.#seek = { to: { key: end, inclusive: true } };
      const avoidsReads = this.#prefetches && this.#index.isSlow;
      if (avoidsReads && (end !== undefined || merge.tiersToRead().length > 0)) break;
      layer = this.#move(merge);
    }
    return layer;
  }

  #move(merge: ScanMerge): LayerEntry | undefined {
    const seek = this.#seek;
    if (seek === undefined) return merge.next();
    this.#seek = undefined;
    return merge.seek(seek.to);
  }

  #hasExpired(layer: LayerEntry): boolean {
    layer.location(this.#location);
    if (this.#location.expiresAt === 0 || this.#time === undefined) return false;
    // Reading the time may correct the expiry, so it comes first.
    const nowMs = this.#time.now();
    const expiresAt = this.#index.expiries.of(this.#location);
    if (expiresAt > nowMs) return false;
    this.#time.noteExpired(expiresAt);
    return true;
  }

  /** @returns the end of a span without keys that the cursor can jump to */
  #noteTombstone(key: KeyWords, changes: number): KeyWords | undefined {
    const count = ++this.#tombstones;
    if (count === TOMBSTONES_PER_SEEK / 2) this.#spanStart = new RunKey().copy(key);
    if (count % TOMBSTONES_PER_SEEK !== 0) return undefined;
    const { emptySpans } = this.#index;
    const end = emptySpans.endOf(key, this.#reverse, changes);
    // An older snapshot does not see the keys written since.
    if (changes === this.#index.changes) {
      emptySpans.add(this.#spanStart as RunKey, end ?? key, changes);
    }
    return end;
  }
}
