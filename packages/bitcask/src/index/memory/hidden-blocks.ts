/**
 * Lets scans of the in-memory index skip long stretches of invisible keys. The index keeps its keys in
 * sorted arrays (*leaves*), and a *block* is `BLOCK_RECORDS` consecutive records of a leaf. This class
 * caches the blocks that are *hidden*: all their keys are expired, deleted, or newer than the scan's
 * snapshot.
 */

import type { KeyWords } from "../keys/key-words.js";
import type { KeydirTables } from "./keydir-tables.js";
import type { Leaf } from "./leaf.js";
import { DEAD } from "./record-table.js";

export const BLOCK_RECORDS = 256;

/**
 * A block in which snapshots from `minSequence` to `maxSequence` see no key once the time is
 * `expiresAt`.
 */
interface HiddenBlock {
  readonly leafVersion: number;
  readonly end: number;
  readonly minSequence: number;
  readonly maxSequence: number;
  readonly expiresAt: number;
}

export class HiddenBlocks {
  readonly #tables: KeydirTables;
  #byLeaf = new WeakMap<Leaf, HiddenBlock[]>();
  /** No record with a later expiry is in a hidden block. */
  #latestExpiry = -1;

  constructor(tables: KeydirTables) {
    this.#tables = tables;
  }

  /** The block that begins at index `start`, if a snapshot sees none of its keys at `nowMs`. */
  find(leaf: Leaf, start: number, sequence: number, nowMs: number): HiddenBlock | undefined {
    const end = Math.min(leaf.sorted, start + BLOCK_RECORDS);
    const blocks = this.#byLeaf.get(leaf) ?? [];
    const known = blocks[start / BLOCK_RECORDS];
    const isCurrent = known?.leafVersion === leaf.version && known.end === end;
    const applies = isCurrent && known.minSequence <= sequence && sequence <= known.maxSequence;
    if (applies && known.expiresAt <= nowMs) return known;
    const { records, versions } = this.#tables;
    const { ids, version: leafVersion } = leaf;
    let maxSequence = Number.POSITIVE_INFINITY;
    let expiresAt = 0;
    for (let at = start; at < end; at++) {
      const id = ids[at] as number;
      if (records.hasState(id, DEAD)) continue;
      if (records.sequenceOf(id) > sequence) maxSequence = sequence;
      const visible = versions.visibleAt(id, sequence);
      if (visible === 0) continue;
      const expiry = records.expiryOf(visible);
      if (expiry === 0 || expiry > nowMs) return undefined;
      expiresAt = Math.max(expiresAt, expiry);
    }
    const block = { leafVersion, end, minSequence: sequence, maxSequence, expiresAt };
    blocks[start / BLOCK_RECORDS] = block;
    this.#byLeaf.set(leaf, blocks);
    this.#latestExpiry = Math.max(this.#latestExpiry, expiresAt);
    return block;
  }

  /** Must be called before a tombstone, or a record with an expiry, is overwritten. */
  noteOverwrite(id: number, key: KeyWords): void {
    const { records, order } = this.#tables;
    if (order === undefined || records.expiryOf(id) > this.#latestExpiry) return;
    this.#byLeaf.delete(order.leafOf(key));
  }

  /** Must be called when expiries are corrected. */
  clear(): void {
    if (this.#latestExpiry >= 0) this.#byLeaf = new WeakMap();
    this.#latestExpiry = -1;
  }
}
