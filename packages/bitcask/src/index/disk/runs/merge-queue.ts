// The priority queue of a k-way merge of sorted index files, for scans and for compaction.

import { compareKeyWords } from "../../keys/key-words.js";
import type { BlockReader } from "./block-reader.js";

export interface MergeInput<Source> {
  readonly source: Source;
  readonly entry: BlockReader;
  /** The input's rank by age. An input with a lower number has newer data. */
  readonly age: number;
  /** Whether a newer input has or had the same key. */
  isShadowed: boolean;
}

/**
 * Orders inputs by their current key, then by age. There are few, and the largest usually stays in
 * front, so a sorted array needs fewer comparisons than a heap.
 */
export class MergeQueue<Source extends { readonly entry: BlockReader }> {
  readonly inputs: MergeInput<Source>[] = [];
  readonly #isReverse: boolean;

  constructor(isReverse: boolean) {
    this.#isReverse = isReverse;
  }

  add(source: Source, age: number): void {
    this.inputs.unshift({ source, entry: source.entry, age, isShadowed: false });
    this.update(true);
  }

  /** Restores the order after the first input has moved. */
  update(hasEntry: boolean): void {
    const { inputs } = this;
    if (!hasEntry) {
      inputs.shift();
      return;
    }
    const moved = inputs[0] as MergeInput<Source>;
    moved.isShadowed = false;
    let at = 1;
    for (; at < inputs.length; at++) {
      const other = inputs[at] as MergeInput<Source>;
      const order = compareKeyWords(moved.entry.key, other.entry.key);
      if (order === 0) {
        (moved.age < other.age ? other : moved).isShadowed = true;
        if (moved.age < other.age) break;
      } else if (this.#isReverse ? order > 0 : order < 0) {
        break;
      }
      inputs[at - 1] = other;
    }
    if (at > 1) inputs[at - 1] = moved;
  }
}
