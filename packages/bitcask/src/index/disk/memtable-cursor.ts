// An ordered cursor over a memtable. The memtable keeps its keys in several sorted arrays (*segments*),
// which the cursor merges with a heap. It shows each entry as of an *epoch*, the version number of a
// snapshot.

import { createLocation, type Location } from "../key-index.js";
import type { KeyWords } from "../keys/key-words.js";
import type { Memtable } from "./memtable.js";
import { compareEntries, KEY, LENGTH_MASK, META, rankOf } from "./memtable-order.js";
import { RunKey } from "./runs/run-key.js";

/** A position in a sorted segment. */
interface Head {
  readonly segment: Int32Array;
  index: number;
  at: number;
}

/** Walks the entries of a memtable in key order, tombstones included. */
export class MemtableCursor {
  readonly key = new RunKey();
  readonly entry: Location = createLocation();
  isTombstone = false;
  needsFlush = false;
  /** The address of the version that the cursor shows. */
  address = 0;
  readonly #table: Memtable;
  readonly #epoch: number;
  readonly #step: 1 | -1;
  /** A binary heap, with the next key first. */
  #heads: Head[] = [];

  constructor(table: Memtable, epoch = Number.POSITIVE_INFINITY, reverse = false) {
    this.#table = table;
    this.#epoch = epoch;
    this.#step = reverse ? -1 : 1;
  }

  /** Goes to the first entry at or after `key`, in the cursor's direction. */
  seek(key: KeyWords | undefined, inclusive = true): boolean {
    const { words } = this.#table;
    const isForward = this.#step > 0;
    this.#heads = [];
    for (const segment of this.#table.segments()) {
      const edge = isForward ? 0 : segment.length;
      const rank = key === undefined ? edge : rankOf(words, segment, key, isForward !== inclusive);
      const index = isForward ? rank : rank - 1;
      if (index < 0 || index >= segment.length) continue;
      this.#heads.push({ segment, index, at: segment[index] as number });
    }
    this.#heads.sort((a, b) => compareEntries(words, a.at, b.at) * this.#step);
    return this.next();
  }

  next(): boolean {
    const table = this.#table;
    while (this.#heads.length > 0) {
      const at = this.#pop();
      const version = table.versionAt(at, this.#epoch);
      if (version === 0) continue;
      this.address = version;
      this.isTombstone = !table.read(version, this.entry);
      this.needsFlush = table.needsFlush(version);
      this.#loadKey(at);
      return true;
    }
    return false;
  }

  location(out: Location): void {
    copyLocation(this.entry, out);
  }

  #loadKey(at: number): void {
    const { key } = this;
    const { words } = this.#table;
    key.resize((words[at + META] as number) & LENGTH_MASK);
    for (let index = 0; index < key.wordCount; index++) {
      key.words[index] = words[at + KEY + index] as number;
    }
  }

  #pop(): number {
    const heads = this.#heads;
    let head = heads[0] as Head;
    const { at, segment } = head;
    head.index += this.#step;
    if (head.index >= 0 && head.index < segment.length) head.at = segment[head.index] as number;
    else head = heads.pop() as Head;
    if (heads.length === 0) return at;
    let hole = 0;
    for (let child = 1; child < heads.length; child = 2 * hole + 1) {
      const hasSibling = child + 1 < heads.length;
      if (hasSibling && this.#precedes(heads[child + 1] as Head, heads[child] as Head)) child += 1;
      if (this.#precedes(head, heads[child] as Head)) break;
      heads[hole] = heads[child] as Head;
      hole = child;
    }
    heads[hole] = head;
    return at;
  }

  #precedes(a: Head, b: Head): boolean {
    return compareEntries(this.#table.words, a.at, b.at) * this.#step < 0;
  }
}

export function copyLocation(from: Location, to: Location): void {
  to.fileId = from.fileId;
  to.position = from.position;
  to.size = from.size;
  to.sequence = from.sequence;
  to.expiresAt = from.expiresAt;
}
