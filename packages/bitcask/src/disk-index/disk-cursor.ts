/** Walks the live keys of a snapshot of a disk index. */

import {
  type CursorOptions,
  createLocation,
  type IndexCursor,
  type Location,
} from "../keydir/key-index.js";
import { RunKey } from "../runs/run-key.js";
import { type RangeEnd, toKeyRange } from "../tables/key-range.js";
import type { KeyWords } from "../tables/key-words.js";
import type { DiskIndex } from "./disk-index.js";
import type { DiskSnapshot } from "./disk-snapshot.js";
import { type LayerCursor, LayerMerge } from "./layer-merge.js";
import { copyLocation } from "./memtable-cursor.js";
import type { Layers } from "./pinned-layers.js";

/** Passing this many tombstones costs about as much as a seek. */
const TOMBSTONES_PER_SEEK = 32;
/** Passing this many deleted or expired keys takes about a millisecond. */
const HIDDEN_PER_STEP = 4096;

export class DiskCursor implements IndexCursor {
  readonly #index: DiskIndex;
  readonly #snapshot: DiskSnapshot;
  readonly #ownsSnapshot: boolean;
  readonly #first: RangeEnd | undefined;
  readonly #last: RangeEnd | undefined;
  readonly #reverse: boolean;
  readonly #time: CursorOptions["time"];
  readonly #location = createLocation();
  /** Weak, so that an idle cursor keeps no memtables that its snapshot has dropped. */
  readonly #merges = new WeakMap<Layers, LayerMerge>();
  #remaining: number;
  /** The key that was visited last, live or not. */
  #key: KeyWords | undefined;
  /** Whether that is a live key which `next` has yet to report. */
  #isAhead = false;
  /** The number of adjacent tombstones up to that key, and an early one of them. */
  #tombstones = 0;
  #spanStart: RunKey | undefined;
  #isDone = false;
  /** The number of deleted or expired keys passed so far. */
  hiddenKeys = 0;

  constructor(index: DiskIndex, options: CursorOptions) {
    const { reverse = false, limit = Number.POSITIVE_INFINITY } = options;
    const { lower, upper } = toKeyRange(options, index.probe);
    this.#index = index;
    this.#snapshot = (options.snapshot as DiskSnapshot | undefined) ?? index.snapshot();
    this.#ownsSnapshot = options.snapshot === undefined;
    this.#first = reverse ? upper : lower;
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
    if (this.#isDone || this.#isAhead) return false;
    const layers = this.#snapshot.layers();
    this.#snapshot.touch();
    try {
      this.#key = this.#remaining >= 1 ? this.#advance(layers)?.key : undefined;
    } catch (error) {
      this.close();
      throw this.#index.noteFailure(error);
    }
    if (this.#key === undefined) this.close();
    return !this.#isDone && !this.#isAhead;
  }

  key(): Uint8Array {
    if (this.#key === undefined) throw new RangeError("the cursor is not positioned on a key");
    const { words, length } = this.#key;
    const bytes = new Uint8Array(length);
    for (let at = 0; at < length; at++)
      bytes[at] = (words[at >>> 2] as number) >>> (24 - 8 * (at & 3));
    return bytes;
  }

  location(out: Location): void {
    copyLocation(this.#location, out);
    out.expiresAt = this.#index.expiries.of(out);
    out.isNewest = this.#snapshot.layers().changes === this.#index.changes;
  }

  close(): void {
    this.#isDone = true;
    this.#key = undefined;
    if (this.#snapshot.isOpen) this.#merges.get(this.#snapshot.layers())?.close();
    if (this.#ownsSnapshot) this.#snapshot.release();
  }

  /** Goes to the next live key, or stops at a hidden one after a step's work. */
  #advance(layers: Layers): LayerCursor | undefined {
    let merge = this.#merges.get(layers);
    let layer = merge?.next();
    if (merge === undefined) {
      merge = new LayerMerge(layers, this.#reverse, this.#last);
      this.#merges.set(layers, merge);
      layer = merge.seek(this.#key ? { key: this.#key, inclusive: false } : this.#first);
    }
    while (layer !== undefined) {
      if (!layer.isTombstone) this.#tombstones = 0;
      this.#isAhead = !layer.isTombstone && !this.#hasExpired(layer);
      if (this.#isAhead || ++this.hiddenKeys % HIDDEN_PER_STEP === 0) break;
      const end = layer.isTombstone ? this.#noteTombstone(layer.key, layers.changes) : undefined;
      layer = end === undefined ? merge.next() : merge.seek({ key: end, inclusive: true });
    }
    return layer;
  }

  #hasExpired(layer: LayerCursor): boolean {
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
      emptySpans.add(this.#spanStart as RunKey, end ?? new RunKey().copy(key), changes);
    }
    return end;
  }
}
