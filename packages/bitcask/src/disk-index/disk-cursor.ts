/** Merges the memtables and runs of a snapshot. For each key, the newest layer wins. */
import { type RangeEnd, toKeyRange } from "../keydir/key-cursor.js";
import {
  type CursorOptions,
  createLocation,
  type IndexCursor,
  type Location,
} from "../keydir/key-index.js";
import { RunKey } from "../runs/run-key.js";
import { compareKeyWords, type KeyWords } from "../tables/key-words.js";
import type { DiskIndex } from "./disk-index.js";
import type { DiskSnapshot, Layers } from "./disk-snapshot.js";
import { copyLocation, MemtableCursor } from "./memtable-cursor.js";

/** Passing this many tombstones costs about as much as a seek. */
const TOMBSTONES_PER_SEEK = 32;

interface LayerCursor {
  readonly key: KeyWords;
  readonly isTombstone: boolean;
  seek(key: KeyWords | undefined, inclusive?: boolean): boolean;
  next(): boolean;
  location(out: Location): void;
  close?(): void;
}

export class DiskCursor implements IndexCursor {
  readonly #index: DiskIndex;
  readonly #snapshot: DiskSnapshot;
  readonly #ownsSnapshot: boolean;
  readonly #first: RangeEnd | undefined;
  readonly #last: RangeEnd | undefined;
  readonly #step: 1 | -1;
  readonly #time: CursorOptions["time"];
  readonly #location = createLocation();
  #remaining: number;
  #layers: LayerCursor[] = [];
  /** The layers that have entries left, newest first. */
  #open: LayerCursor[] = [];
  #current: LayerCursor | undefined;
  #isDone = false;

  constructor(index: DiskIndex, options: CursorOptions) {
    const { reverse = false, limit = Number.POSITIVE_INFINITY } = options;
    const { lower, upper } = toKeyRange(options, index.probe);
    this.#index = index;
    this.#snapshot = (options.snapshot as DiskSnapshot | undefined) ?? index.snapshot();
    this.#ownsSnapshot = options.snapshot === undefined;
    this.#first = reverse ? upper : lower;
    this.#last = reverse ? lower : upper;
    this.#step = reverse ? -1 : 1;
    this.#time = options.time;
    this.#remaining = limit;
  }

  next(): boolean {
    if (this.#isDone) return false;
    const layers = this.#snapshot.layers();
    this.#snapshot.touch();
    try {
      if (this.#remaining-- >= 1 && this.#findLive(layers)) return true;
    } catch (error) {
      this.close();
      throw this.#index.noteFailure(error);
    }
    this.close();
    return false;
  }

  key(): Uint8Array {
    if (this.#current === undefined) throw new RangeError("the cursor is not positioned on a key");
    const { words, length } = this.#current.key;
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
    this.#current = undefined;
    this.#open = [];
    for (const layer of this.#layers.splice(0)) layer.close?.();
    if (this.#ownsSnapshot) this.#snapshot.release();
  }

  #findLive(layers: Layers): boolean {
    let layer = this.#current === undefined ? this.#start(layers) : this.#advance(this.#current);
    while (layer !== undefined) {
      if (layer.isTombstone) layer = this.#skipTombstones(layer, layers.changes);
      else if (this.#hasExpired(layer)) layer = this.#advance(layer);
      else break;
    }
    this.#current = layer;
    return layer !== undefined;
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

  #skipTombstones(from: LayerCursor, changes: number): LayerCursor | undefined {
    const { emptySpans } = this.#index;
    let layer: LayerCursor | undefined = from;
    let first: RunKey | undefined;
    let last: RunKey | undefined;
    for (let count = 1; layer?.isTombstone === true; count++) {
      let end: KeyWords | undefined;
      if (count === TOMBSTONES_PER_SEEK / 2) first = new RunKey().copy(layer.key);
      if (count % TOMBSTONES_PER_SEEK === 0) {
        end = emptySpans.endOf(layer.key, this.#step < 0, changes);
        last = (last ?? new RunKey()).copy(end ?? layer.key);
      }
      layer = end === undefined ? this.#advance(layer) : this.#seek({ key: end, inclusive: true });
    }
    // An older snapshot does not see the keys written since.
    if (first && last && changes === this.#index.changes) emptySpans.add(first, last, changes);
    return layer;
  }

  #start({ active, epoch, frozen, runs }: Layers): LayerCursor | undefined {
    const reverse = this.#step < 0;
    if (active.count > 0) this.#layers.push(new MemtableCursor(active, epoch, reverse));
    if (frozen !== undefined) this.#layers.push(new MemtableCursor(frozen, undefined, reverse));
    this.#layers.push(runs.cursor({ reverse }));
    return this.#seek(this.#first);
  }

  #seek(to: RangeEnd | undefined): LayerCursor | undefined {
    this.#open = this.#layers.filter((layer) => layer.seek(to?.key, to?.inclusive));
    return this.#select();
  }

  /** Moves all layers past the key of `current`. */
  #advance(current: LayerCursor): LayerCursor | undefined {
    const open = this.#open;
    for (let index = open.length - 1; ; index--) {
      const layer = open[index] as LayerCursor;
      const hasKey = layer === current || compareKeyWords(layer.key, current.key) === 0;
      if (hasKey && !layer.next()) open.splice(index, 1);
      if (layer === current) return this.#select();
    }
  }

  /** The newest layer with the next key, if that is within the range. */
  #select(): LayerCursor | undefined {
    let best: LayerCursor | undefined;
    for (const layer of this.#open) {
      if (best === undefined || compareKeyWords(layer.key, best.key) * this.#step < 0) best = layer;
    }
    const last = this.#last;
    if (best === undefined || last === undefined) return best;
    const order = compareKeyWords(best.key, last.key) * this.#step;
    return order < 0 || (order === 0 && last.inclusive) ? best : undefined;
  }
}
