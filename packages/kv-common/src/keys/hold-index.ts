/**
 * The keys that `take` has put on hold, and a fast way to find the *free* keys, which are the
 * others.
 *
 * A busy queue begins with many held keys, which every `take` would have to walk past. So a walk
 * records each *run*, a span in which it found no free key, and later walks jump over the runs.
 *
 * Invariant: a run contains no free key. So the store or shard that owns this index calls `release`
 * for every key that it writes.
 */
import { SortedMap, type TextSpan } from "./sorted-map.js";

/**
 * There may be this many more runs than holds. Beyond that, all runs are dropped, and the next
 * walks find them again.
 */
const SPARE_RUNS = 4096;

interface Hold {
  readonly key: string;
  readonly untilMs: number;
}

export interface KeySource {
  /** The keys of a span, in the direction of the walk. */
  keysIn(span: TextSpan): Iterable<string>;
  /** Whether a listed key should be treated as missing until it is written again. */
  isAbsent?(key: string): boolean;
}

export class HoldIndex {
  readonly #byKey = new Map<string, Hold>();
  readonly #byEnd = new SortedMap<Hold, undefined>(
    (a, b) => a.untilMs < b.untilMs || (a.untilMs === b.untilMs && a.key < b.key),
  );
  /** The runs, which never overlap, ordered by their ends. */
  readonly #runs = new SortedMap<string, TextSpan>();
  #releases = 0;

  get size(): number {
    return this.#byKey.size;
  }

  get hasRuns(): boolean {
    return this.#runs.size > 0;
  }

  get earliestEndMs(): number {
    return this.#byEnd.first()?.[0].untilMs ?? Number.POSITIVE_INFINITY;
  }

  hold(key: string, untilMs: number): void {
    this.#remove(key);
    const hold = { key, untilMs };
    this.#byKey.set(key, hold);
    this.#byEnd.set(hold, undefined);
  }

  /** Makes a key free, whether it was held or is new. @returns when its hold would have ended */
  release(key: string): number | undefined {
    this.#releases += 1;
    const run = this.#runAt(key);
    if (run !== undefined) {
      this.#runs.delete(run.to);
      this.#addRun(run.from, key);
      this.#addRun(successor(key), run.to);
    }
    return this.#remove(key);
  }

  /** Releases the holds that have ended. @returns their keys */
  expire(nowMs: number): string[] {
    const keys: string[] = [];
    for (;;) {
      const hold = this.#byEnd.first()?.[0];
      if (hold === undefined || hold.untilMs > nowMs) return keys;
      this.release(hold.key);
      keys.push(hold.key);
    }
  }

  /** Forgets all runs. It must be called if keys may have appeared without a call of `release`. */
  dropRuns(): void {
    this.#releases += 1;
    this.#runs.clear();
  }

  /** The keys of a span that are not held. Keys may be written while the caller pauses. */
  *freeKeys(span: TextSpan, reverse: boolean, source: KeySource): Generator<string, void> {
    const releases = this.#releases;
    // No key between `start` and `position` is free.
    let start = reverse ? span.to : span.from;
    let position = start;
    const record = (): void => {
      // A key that was released during the walk may be missing from the listing of `source`, so the
      // span cannot be recorded as a run.
      if (releases !== this.#releases) return;
      if (reverse) this.#addRun(position, start);
      else this.#addRun(start, position);
    };
    let run = reverse ? undefined : this.#runAt(start);
    do {
      if (run !== undefined) position = reverse ? run.from : run.to;
      run = undefined;
      const rest = reverse ? { from: span.from, to: position } : { from: position, to: span.to };
      for (const key of rest.from < rest.to ? source.keysIn(rest) : []) {
        run = this.#runAt(key);
        if (run !== undefined) break;
        const next = reverse ? key : successor(key);
        if (!this.#byKey.has(key) && source.isAbsent?.(key) !== true) {
          record();
          yield key;
          start = next;
        }
        position = next;
      }
    } while (run !== undefined);
    record();
  }

  #remove(key: string): number | undefined {
    const hold = this.#byKey.get(key);
    if (hold === undefined) return undefined;
    this.#byKey.delete(key);
    this.#byEnd.delete(hold);
    return hold.untilMs;
  }

  #runAt(key: string): TextSpan | undefined {
    const run = this.hasRuns ? this.#runs.ceiling(successor(key))?.[1] : undefined;
    return run !== undefined && run.from <= key ? run : undefined;
  }

  /** Adds a run, joined with those that it touches. */
  #addRun(from: string, to: string): void {
    if (from >= to) return;
    const run = { from, to };
    for (;;) {
      const other = this.#runs.ceiling(from)?.[1];
      if (other === undefined || other.from > to) break;
      this.#runs.delete(other.to);
      if (other.from < from) run.from = other.from;
      if (other.to > to) run.to = other.to;
    }
    if (this.#runs.size >= SPARE_RUNS + this.size) this.#runs.clear();
    this.#runs.set(run.to, run);
  }
}

function successor(key: string): string {
  return `${key}\0`;
}
