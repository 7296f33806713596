/**
 * An ordered map, kept as a list of short sorted arrays, the *chunks*. A lookup is two binary
 * searches, and an insertion shifts the entries of only one chunk.
 */

const MAX_CHUNK = 512;

/** The keys with `from <= key < to`, as Latin-1 strings, which sort like their bytes. */
export interface TextSpan {
  readonly from: string;
  readonly to: string;
}

/** Sorts after every Latin-1 string. */
export const AFTER_ALL_KEYS = "\u0100";

type Entry<Key, Value> = readonly [Key, Value];

export class SortedMap<Key, Value> {
  /** No chunk is empty. */
  #chunks: Entry<Key, Value>[][] = [];
  readonly #isBefore: (a: Key, b: Key) => boolean;
  #size = 0;

  constructor(isBefore: (a: Key, b: Key) => boolean = (a, b) => a < b) {
    this.#isBefore = isBefore;
  }

  get size(): number {
    return this.#size;
  }

  first(): Entry<Key, Value> | undefined {
    return this.#chunks[0]?.[0];
  }

  /** The first entry whose key is not before `key`. */
  ceiling(key: Key): Entry<Key, Value> | undefined {
    const { chunk, at } = this.#locate(key);
    return chunk[at];
  }

  set(key: Key, value: Value): void {
    const { chunk, index, at, isFound } = this.#locate(key);
    this.#chunks[index] = chunk;
    chunk.splice(at, isFound ? 1 : 0, [key, value]);
    if (!isFound) this.#size += 1;
    if (chunk.length > MAX_CHUNK) this.#chunks.splice(index + 1, 0, chunk.splice(MAX_CHUNK / 2));
  }

  delete(key: Key): void {
    const { chunk, index, at, isFound } = this.#locate(key);
    if (!isFound) return;
    chunk.splice(at, 1);
    this.#size -= 1;
    if (chunk.length === 0) this.#chunks.splice(index, 1);
  }

  clear(): void {
    this.#chunks = [];
    this.#size = 0;
  }

  /** The values of the keys with `from <= key < to`. The map must not change meanwhile. */
  *within(from: Key, to: Key, reverse: boolean): Generator<Value, undefined> {
    const [start, end] = [this.#locate(from), this.#locate(to)];
    for (let count = 0; count <= end.index - start.index; count++) {
      const index = reverse ? end.index - count : start.index + count;
      const chunk = this.#chunks[index] ?? [];
      const low = index === start.index ? start.at : 0;
      const high = index === end.index ? end.at : chunk.length;
      for (let step = 0; step < high - low; step++) {
        yield (chunk[reverse ? high - 1 - step : low + step] as Entry<Key, Value>)[1];
      }
    }
    return undefined;
  }

  /** Where `key` is or belongs: the `index` of its chunk, and its position `at` in that chunk. */
  #locate(key: Key) {
    const chunks = this.#chunks;
    const index = this.#search(key, chunks.length - 1, (middle) => chunks[middle]?.at(-1));
    const chunk = chunks[index] ?? [];
    const at = this.#search(key, chunk.length, (middle) => chunk[middle]);
    const entry = chunk[at];
    return { chunk, index, at, isFound: entry !== undefined && !this.#isBefore(key, entry[0]) };
  }

  #search(key: Key, count: number, entryAt: (at: number) => Entry<Key, Value> | undefined): number {
    let low = 0;
    for (let high = count; low < high;) {
      const middle = (low + high) >>> 1;
      if (this.#isBefore((entryAt(middle) as Entry<Key, Value>)[0], key)) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
