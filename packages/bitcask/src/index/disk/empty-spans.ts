/**
 * Caches *spans*: key ranges of the disk index in which scans have found only tombstones. Later scans
 * seek past them. Otherwise every read of a queue's head would visit all entries deleted since the last
 * compaction.
 */
import { compareKeyWords, type KeyWords, prefixOf } from "../keys/key-words.js";
import type { MemoryPool } from "./memory-pool.js";

/** A store keeps this many spans even if other stores have used up the pool's memory for them. */
const MIN_SPANS = 4;
/** The heap that a span takes besides the bytes of its keys. */
const SPAN_BYTES = 512;
/**
 * A prime stride, which scatters evictions. Evicting the oldest span would always miss when more
 * queues are read in rotation than there are spans.
 */
const EVICTION_STRIDE = 7919;

/** No key lies strictly between `low` and `high`. */
interface Span {
  readonly low: KeyWords;
  readonly high: KeyWords;
  /** The index's change count from which the span has been empty. */
  readonly since: number;
}

export class EmptySpans {
  readonly #pool: MemoryPool;
  /** Disjoint, in key order. */
  readonly #spans: Span[] = [];
  #evictions = 0;

  constructor(pool: MemoryPool) {
    this.#pool = pool;
  }

  /** Records the span between two keys, and joins it with those that it overlaps. */
  add(a: KeyWords, b: KeyWords, since: number): void {
    let [low, high] = compareKeyWords(a, b) < 0 ? [copyOf(a), copyOf(b)] : [copyOf(b), copyOf(a)];
    const from = this.#firstEndingAfter(low);
    let to = from;
    for (; to < this.#spans.length; to++) {
      const span = this.#spans[to] as Span;
      if (compareKeyWords(span.low, high) >= 0) break;
      if (compareKeyWords(span.low, low) < 0) low = span.low;
      if (compareKeyWords(span.high, high) > 0) high = span.high;
    }
    this.#replace(from, to - from, [{ low, high, since }]);
    this.#evict();
  }

  /** Splits the span that contains a new key. */
  noteKey(key: KeyWords): void {
    const at = this.#indexOf(key);
    if (at < 0) return;
    const span = this.#spans[at] as Span;
    const copy = copyOf(key);
    this.#replace(at, 1, [
      { ...span, high: copy },
      { ...span, low: copy },
    ]);
    this.#evict();
  }

  /**
   * Returns the far end, in scan direction, of the span that contains `key`. The span must have
   * been empty at the change count `changes`.
   */
  endOf(key: KeyWords, reverse: boolean, changes: number): KeyWords | undefined {
    const span = this.#spans[this.#indexOf(key)];
    if (span === undefined || span.since > changes) return undefined;
    return reverse ? span.low : span.high;
  }

  clear(): void {
    this.#replace(0, this.#spans.length, []);
  }

  /** The span that contains `key`, or -1. */
  #indexOf(key: KeyWords): number {
    const at = this.#firstEndingAfter(key);
    const isInside =
      at < this.#spans.length && compareKeyWords(key, (this.#spans[at] as Span).low) > 0;
    return isInside ? at : -1;
  }

  #firstEndingAfter(key: KeyWords): number {
    let low = 0;
    for (let high = this.#spans.length; low < high;) {
      const middle = (low + high) >>> 1;
      if (compareKeyWords((this.#spans[middle] as Span).high, key) <= 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #evict(): void {
    while (!this.#pool.hasRoomForSpans && this.#spans.length > MIN_SPANS) {
      this.#replace((++this.#evictions * EVICTION_STRIDE) % this.#spans.length, 1, []);
    }
  }

  #replace(at: number, count: number, added: readonly Span[]): void {
    const removed = this.#spans.splice(at, count, ...added);
    this.#pool.addSpans(bytesOf(added) - bytesOf(removed));
  }
}

function copyOf(key: KeyWords): KeyWords {
  return prefixOf(key, key.length);
}

function bytesOf(spans: readonly Span[]): number {
  return spans.reduce((sum, { low, high }) => sum + SPAN_BYTES + low.length + high.length, 0);
}
