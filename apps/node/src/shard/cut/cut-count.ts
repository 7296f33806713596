/**
 * Counts a range of one shard at a cut, in steps that any replica can continue. The result is the
 * number of stored keys, which the store's index gives, minus the number of expired ones, which the
 * index of expiries lists. The expired keys come first, so a partial result is never too high.
 *
 * A *cut* is the state of all shards at one instant. Its *overlay* has the writes of transactions that
 * had committed by then, but were not yet applied on this shard.
 */

import { fromStoreKey, toMapKey, toStoreKey } from "../../model/kv/keyspace.js";
import { sizedBytes, union, type ValueOf, varint } from "../../model/layout.js";
import type { ShardRange } from "../shard-replica.js";
import { storeRange } from "../state/buffered-store.js";
import { expiryOf } from "../state/stored-record.js";
import { dueOf, expiryKey } from "../state/system-keys.js";
import { isInside } from "../store/overlay-view.js";
import type { KeyRange } from "../store/shard-store.js";
import type { CutStore } from "./cut-store.js";

/**
 * The position at which a count continues. Clients see it, so it must not reveal keys outside their
 * range, which the index of expiries also has. A position in that index is therefore an expiry time,
 * and the last key of the counted range that was processed for that time (empty if there is none).
 */
export const COUNT_POSITION = union(
  [
    [0, { type: "expiries", atMs: varint, after: sizedBytes }],
    [1, { type: "keys", after: sizedBytes }],
  ],
  (tag) => `unknown position ${tag} of a count`,
);
export type CountPosition = ValueOf<typeof COUNT_POSITION>;
type ExpiryPosition = Extract<CountPosition, { type: "expiries" }>;

const NOTHING = new Uint8Array(0);

export const COUNT_START: CountPosition = { type: "expiries", atMs: 0, after: NOTHING };

/** The costs of operations. One unit of work is counting one key inside the store's index. */
const COST = { copiedKey: 4, record: 16, recordByte: 1 / 256, shard: 64 };
/** A count yields to the event loop after this many units of work. */
const SLICE_WORK = 4096;

/** The work of one request on one node, which may cover several shards. */
export class CountStep {
  /** The stored keys minus the expired ones, so it can be negative. */
  count = 0;
  readonly #keyspace: number;
  readonly #range: KeyRange;
  readonly #pause: () => Promise<void>;
  #workLeft: number;
  #workInSlice = 0;

  constructor(range: ShardRange, maxWork: number, pause: () => Promise<void>) {
    this.#keyspace = range.keyspace;
    this.#range = { ...storeRange(range), reverse: false };
    this.#workLeft = maxWork;
    this.#pause = pause;
  }

  get isFull(): boolean {
    return this.#workLeft <= 0;
  }

  /**
   * Counts this shard's keys from `from` on. It always makes some progress.
   * @returns the position at which to continue, or undefined if the shard is done
   */
  async add(cut: CutStore, nowMs: number, from: CountPosition): Promise<CountPosition | undefined> {
    const stop =
      from.type === "expiries" ? await this.#subtractExpired(cut, nowMs, from) : undefined;
    if (stop !== undefined) return stop;
    const gt = from.type === "keys" ? toStoreKey(this.#keyspace, from.after) : this.#range.gt;
    const last = await this.#addStored(cut, { ...this.#range, gt });
    if (this.#spend(COST.shard)) await this.#pause();
    return last && { type: "keys", after: fromStoreKey(last) };
  }

  async #subtractExpired(
    { store, overlayKeys, owns }: CutStore,
    nowMs: number,
    from: ExpiryPosition,
  ): Promise<ExpiryPosition | undefined> {
    // The index of expiries does not have the overlay's writes yet.
    const overlaid = overlayKeys.filter((key) => isInside(key, this.#range));
    const overlaidNames = new Set(overlaid.map(toMapKey));
    const isCandidate = (key: Uint8Array): boolean =>
      isInside(key, this.#range) && owns?.(key) !== false && !overlaidNames.has(toMapKey(key));
    const start = (this.#range.gt ?? this.#range.gte) as Uint8Array;
    const done = from.after.length > 0 ? toStoreKey(this.#keyspace, from.after) : this.#range.gt;
    const lower = done ? { gt: expiryKey(from.atMs, done) } : { gte: expiryKey(from.atMs, start) };
    for (const entry of store.keysSync({ ...lower, lt: expiryKey(nowMs + 1, NOTHING) })) {
      const { expiresAtMs: atMs, storeKey } = dueOf(entry);
      // Check the record itself, because a prepared transaction can defer its expiry.
      const record = isCandidate(storeKey) ? store.getSync(storeKey) : undefined;
      if (record !== undefined && expiryOf(record) === atMs) this.count -= 1;
      const work = record ? COST.record + record.length * COST.recordByte : COST.copiedKey;
      if (this.#spend(work)) await this.#pause();
      if (!this.isFull) continue;
      if (isInside(storeKey, this.#range))
        return { type: "expiries", atMs, after: fromStoreKey(storeKey) };
      const isPastRange = Buffer.compare(storeKey, start) > 0;
      return { type: "expiries", atMs: isPastRange ? atMs + 1 : atMs, after: NOTHING };
    }
    for (const key of overlaid) {
      const record = store.getSync(key);
      const expiresAtMs = record === undefined ? 0 : expiryOf(record);
      if (expiresAtMs > 0 && expiresAtMs <= nowMs) this.count -= 1;
    }
    return undefined;
  }

  /** @returns the key at which it has stopped, unless the range has ended */
  async #addStored({ allKeys, owns }: CutStore, range: KeyRange): Promise<Uint8Array | undefined> {
    if (owns === undefined && allKeys.countPart !== undefined) {
      const limit = Math.max(1, Math.ceil(this.#workLeft));
      const { count, last } = await allKeys.countPart({ ...range, limit });
      this.count += count;
      if (this.#spend(last === undefined ? count : limit)) await this.#pause();
      return last;
    }
    // After a split the store may still have the other half's keys, so check each key's hash.
    for (const key of allKeys.keysSync(range)) {
      if (owns?.(key) !== false) this.count += 1;
      if (this.#spend(COST.copiedKey)) await this.#pause();
      if (this.isFull) return key;
    }
    return undefined;
  }

  /** @returns whether a pause is due */
  #spend(work: number): boolean {
    this.#workLeft -= work;
    return this.#endsSlice(work) && !this.isFull;
  }

  #endsSlice(work: number): boolean {
    this.#workInSlice += work;
    if (this.#workInSlice < SLICE_WORK) return false;
    this.#workInSlice = 0;
    return true;
  }
}
