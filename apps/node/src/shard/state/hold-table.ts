/**
 * Tracks a shard's *holds*. A `take` call can put a key on hold, so that other takes skip it for a
 * time. Each hold is a record in the store, ordered by its end (`system-keys.ts`), and is indexed in
 * memory.
 *
 * A `HoldIndex` lets a take seek past held keys. It may differ between replicas, because reads remove
 * ended holds from it. That changes the cost of a take, but never its result.
 */

import { AFTER_ALL_KEYS, HoldIndex, type TextSpan } from "@titan/kv-common";
import { toMapKey } from "../../model/kv/keyspace.js";
import { isStepFull } from "../../model/kv/limits.js";
import type { ShardRange } from "../shard-replica.js";
import type { StoreReader } from "../store/shard-store.js";
import { spanOf } from "./lock-index.js";
import { dueOf, HOLD_PREFIX, holdKey, type RecordWriter } from "./system-keys.js";

/** The maximum number of holds in one shard, which bounds their memory. */
export const MAX_HOLDS = 100_000;
const NOTHING = new Uint8Array(0);

export class HoldTable {
  readonly #db: StoreReader;
  readonly #writer: RecordWriter;
  /** When each hold ends, by the name of its store key. */
  readonly #ends = new Map<string, number>();
  readonly #held = new HoldIndex();
  #earliestEndMs = Infinity;

  constructor(db: StoreReader, writer: RecordWriter) {
    this.#db = db;
    this.#writer = writer;
    for (const key of db.keysSync({ prefix: HOLD_PREFIX })) {
      const { storeKey, expiresAtMs } = dueOf(key);
      this.#index(storeKey, expiresAtMs);
    }
  }

  get size(): number {
    return this.#ends.size;
  }

  /** No hold ends before this time of the shard's clock. */
  get earliestEndMs(): number {
    return this.#earliestEndMs;
  }

  hold(storeKey: Uint8Array, untilMs: number): void {
    this.release(storeKey);
    this.#writer.putRecord(holdKey(untilMs, storeKey), NOTHING);
    this.#index(storeKey, untilMs);
  }

  /** Ends the hold of a key, if it has one. It must be called for every key that is written. */
  release(storeKey: Uint8Array): void {
    if (this.#ends.size === 0) return;
    const name = toMapKey(storeKey);
    this.#held.release(name);
    const untilMs = this.#ends.get(name);
    if (untilMs === undefined) return;
    this.#writer.removeRecord(holdKey(untilMs, storeKey));
    this.#ends.delete(name);
    if (this.#ends.size > 0) return;
    this.#earliestEndMs = Infinity;
    this.#held.dropRuns();
  }

  /** Removes a bounded number of holds that are over. @returns whether there are more */
  endLapsed(nowMs: number): boolean {
    if (this.#earliestEndMs > nowMs) return false;
    let count = 0;
    let bytes = 0;
    for (const key of this.#db.keysSync({ prefix: HOLD_PREFIX })) {
      const { storeKey, expiresAtMs } = dueOf(key);
      if (expiresAtMs > nowMs || isStepFull(count, bytes)) {
        this.#earliestEndMs = expiresAtMs;
        return expiresAtMs <= nowMs;
      }
      this.release(storeKey);
      count += 1;
      bytes += key.length;
    }
    return false;
  }

  /** The store keys of a range that are not held at `nowMs`, in the range's order. */
  *freeKeys(range: ShardRange, nowMs: number): Generator<Buffer> {
    const span = spanOf(range);
    const { reverse } = range;
    const keysIn = (part: TextSpan) => this.#namesIn(part, reverse);
    this.#held.expire(nowMs);
    // Bypass the index if there are no holds. `release` then does not report writes to it, and a
    // paused read relies on those reports.
    const names = this.size === 0 ? keysIn(span) : this.#held.freeKeys(span, reverse, { keysIn });
    for (const name of names) {
      if ((this.#ends.get(name) ?? 0) <= nowMs) yield Buffer.from(name, "latin1");
    }
  }

  *#namesIn({ from, to }: TextSpan, reverse: boolean): Generator<string> {
    const gte = Buffer.from(from, "latin1");
    const lt = to === AFTER_ALL_KEYS ? undefined : Buffer.from(to, "latin1");
    for (const key of this.#db.keysSync({ gte, lt, reverse })) yield toMapKey(key);
  }

  #index(storeKey: Uint8Array, untilMs: number): void {
    const name = toMapKey(storeKey);
    this.#ends.set(name, untilMs);
    this.#held.hold(name, untilMs);
    this.#earliestEndMs = Math.min(this.#earliestEndMs, untilMs);
  }
}
