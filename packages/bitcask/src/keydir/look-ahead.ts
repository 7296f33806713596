import type { KeyInput } from "./key-probe.js";
import type { KeydirTables } from "./keydir-tables.js";
import { type IdRange, touchRecords } from "./record-batch.js";

/** Keys whose cache lines are fetched side by side: two lines each fit the first-level cache. */
export const LOOK_AHEAD_KEYS = 64;

/**
 * Fetches from memory what the lookups of some keys are about to need. A lookup alone waits for two or
 * three cache misses one after the other; those of different keys overlap.
 */
export class LookAhead {
  readonly #hashes = new Int32Array(LOOK_AHEAD_KEYS);
  readonly #guesses = new Int32Array(LOOK_AHEAD_KEYS);
  readonly #tables: KeydirTables;

  constructor(tables: KeydirTables) {
    this.#tables = tables;
  }

  /**
   * @param count of keys from `from` on, up to {@link LOOK_AHEAD_KEYS}
   * @returns their hashes, valid until the next call
   */
  fetch(keys: readonly KeyInput[], from: number, count: number): Int32Array {
    const hashes = this.hashesOf(keys, from, count);
    this.fetchHashed(hashes, count);
    return hashes;
  }

  /** As {@link LookAhead.fetch}, for the keys of these hashes. */
  fetchHashed(hashes: Int32Array, count: number): void {
    const { records, hash } = this.#tables;
    hash.guess(hashes, count, this.#guesses);
    touchRecords(records, this.#guesses, { from: 0, to: count });
  }

  /** The hashes of keys as in {@link LookAhead.fetch}, valid until the next call. */
  hashesOf(keys: readonly KeyInput[], from: number, count: number): Int32Array {
    const { probe } = this.#tables;
    for (let index = 0; index < count; index++) {
      probe.load(keys[from + index] as KeyInput);
      this.#hashes[index] = probe.hash;
    }
    return this.#hashes;
  }

  /** The hashes of the keys of up to {@link LOOK_AHEAD_KEYS} records, valid until the next call. */
  hashesOfRecords(ids: Int32Array, { from, to }: IdRange): Int32Array {
    const { records, probe } = this.#tables;
    for (let at = from; at < to; at++) {
      const id = ids[at] as number;
      const length = records.keyLength(id);
      if (length > 16) probe.loadWords(records.keyWords(id));
      else probe.loadFrom(records.chunkOf(id), records.baseOf(id) + 6, length);
      this.#hashes[at - from] = probe.hash;
    }
    return this.#hashes;
  }
}
