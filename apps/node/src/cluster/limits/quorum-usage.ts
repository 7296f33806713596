/**
 * Counts this node's keys and bytes in the quorum keyspaces that have a quota, by shard. A cursor
 * walks over the existing keys, and every change to a key that it has passed adjusts the count.
 */

import type { TokenRanges } from "@titan/ring";
import type { Quorum } from "../../quorum/replication/quorum.js";
import { type QuorumRecord, valueBytesOf } from "../../quorum/replication/record-codec.js";
import { keyspaceOfRecord, recordKey, userKeyOf } from "../../quorum/replication/store-keys.js";
import { CellUsage, cellsOf, type Usage } from "../../shard/state/cell-usage.js";
import { NO_USAGE } from "./quota-gate.js";

interface Count {
  shards: Map<number, CellUsage>;
  /** The growth of admitted writes that are not synced yet. */
  readonly reserved: Usage;
  /** The last key that has been counted, or undefined once all keys are counted. */
  cursor: Uint8Array | undefined;
}

const SLICE = { keys: 512, bytes: 1024 * 1024 };
const NOTHING = new Uint8Array(0);

export class QuorumUsage {
  readonly #quorum: Pick<Quorum, "store" | "placement">;
  readonly #all = new Map<number, Count>();
  #shardCount = 0;
  #cells: TokenRanges | undefined;

  constructor(quorum: Pick<Quorum, "store" | "placement">) {
    this.#quorum = quorum;
    quorum.store.onChange((storeKey, before, after) => {
      const count = this.#counts.get(keyspaceOfRecord(storeKey));
      if (count === undefined) return;
      const key = userKeyOf(storeKey);
      if (count.cursor !== undefined && Buffer.compare(key, count.cursor) > 0) return;
      this.#adjust(count, key, sizeOf(key, before), sizeOf(key, after));
    });
    // The size of a damaged record is unknown, so the next `track` starts the count again.
    quorum.store.onDamage((storeKey) => this.#counts.delete(keyspaceOfRecord(storeKey)));
  }

  /**
   * The counts, by keyspace. After a split, this first divides the parent shard's count between the
   * two halves.
   */
  get #counts(): Map<number, Count> {
    const { layout } = this.#quorum.placement.table;
    const known = this.#shardCount;
    if (layout.count === known) return this.#all;
    this.#shardCount = layout.count;
    for (const count of this.#all.values()) {
      const divided = new Map<number, CellUsage>();
      let isExact = true;
      for (const shard of layout.order) {
        const owner = [shard, ...layout.ancestorsOf(shard)].find((one) => one < known);
        const whole = count.shards.get(owner ?? shard);
        const part = whole?.within(layout.rangeOf(shard));
        if (part !== undefined) divided.set(shard, part);
        else if (whole !== undefined) isExact = false;
      }
      count.shards = isExact ? divided : new Map();
      if (!isExact) count.cursor = NOTHING;
    }
    return this.#all;
  }

  /** Counts exactly these keyspaces from now on. */
  track(keyspaces: ReadonlySet<number>): void {
    for (const keyspace of this.#counts.keys()) {
      if (!keyspaces.has(keyspace)) this.#counts.delete(keyspace);
    }
    for (const keyspace of keyspaces) {
      if (this.#counts.has(keyspace)) continue;
      this.#counts.set(keyspace, { shards: new Map(), reserved: { ...NO_USAGE }, cursor: NOTHING });
    }
  }

  of(keyspace: number, shard: number): (Usage & Pick<Count, "cursor">) | undefined {
    const count = this.#counts.get(keyspace);
    const { keys, bytes } = count?.shards.get(shard) ?? NO_USAGE;
    return count && { keys, bytes, cursor: count.cursor };
  }

  shardOf(storeKey: Uint8Array): number {
    return this.#quorum.placement.table.shardOf(userKeyOf(storeKey));
  }

  reserved(keyspace: number): Readonly<Usage> {
    return this.#counts.get(keyspace)?.reserved ?? NO_USAGE;
  }

  /**
   * Reserves quota for a write that the caller stores synchronously after this call. The
   * reservation ends when the write is synced or fails.
   */
  reserve(storeKey: Uint8Array, { keys, bytes }: Usage): void {
    const reserved = this.#counts.get(keyspaceOfRecord(storeKey))?.reserved;
    if (reserved === undefined || (keys === 0 && bytes === 0)) return;
    reserved.keys += keys;
    reserved.bytes += bytes;
    const release = (): void => {
      reserved.keys -= keys;
      reserved.bytes -= bytes;
    };
    queueMicrotask(() => {
      this.#quorum.store.update(storeKey, (same) => same).then(release, release);
    });
  }

  /** Advances one cursor by a bounded step. @returns whether there may be more to count */
  countSlice(): boolean {
    const { store } = this.#quorum;
    for (const [keyspace, count] of this.#counts) {
      if (count.cursor === undefined) continue;
      const range = { keyspace, from: count.cursor, afterFrom: true, to: NOTHING, reverse: false };
      const keys = store.userKeys(range, SLICE.keys);
      let bytes = 0;
      for (const key of keys) {
        const size = sizeOf(key, store.get(recordKey(keyspace, key)));
        this.#adjust(count, key, 0, size);
        count.cursor = key;
        bytes += size;
        if (bytes >= SLICE.bytes) return true;
      }
      if (keys.length < SLICE.keys) count.cursor = undefined;
      return true;
    }
    return false;
  }

  #adjust({ shards }: Count, key: Uint8Array, before: number, after: number): void {
    const { layout } = this.#quorum.placement.table;
    const shard = layout.shardOf(key);
    this.#cells ??= cellsOf(layout);
    const used = shards.get(shard) ?? new CellUsage(this.#cells);
    used.adjust(key, before, after);
    shards.set(shard, used);
  }
}

/** A tombstone counts as nothing. */
function sizeOf(key: Uint8Array, record: QuorumRecord | undefined): number {
  return record === undefined || record.siblings.length === 0
    ? 0
    : key.length + valueBytesOf(record);
}
