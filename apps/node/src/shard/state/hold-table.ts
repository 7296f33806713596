/**
 * The keys of a shard that a take has put on hold. Each hold is a record in the store, ordered by
 * its end (`system-keys.ts`), and is indexed by key in memory.
 *
 * The head of a busy queue is a long run of held keys. Such runs are cached, so that a take can
 * seek past them. The cache may differ between replicas: it changes the cost of a take, never its
 * result.
 */

import { nameOf } from "../../kv/keyspace.js";
import { isStepFull } from "../commands/definition.js";
import type { ShardRange } from "../shard-replica.js";
import { type StoreReader, storeRange } from "./buffered-store.js";
import { dueOf, HOLD_PREFIX, holdKey, type RecordWriter } from "./system-keys.js";

/** Most holds of one shard, which bounds their memory and the keys that one take passes over. */
export const MAX_HOLDS = 100_000;
const MAX_RUNS = 16;
const LEAST_RUN_KEYS = 32;
const NOTHING = new Uint8Array(0);

/** Every stored key with a name in `[low, high]` is held until `untilMs` or longer. */
interface Run {
  readonly low: string;
  readonly high: string;
  readonly untilMs: number;
}

export class HoldTable {
  readonly #db: StoreReader;
  readonly #writer: RecordWriter;
  /** When each hold ends, by the name of its store key. */
  readonly #ends = new Map<string, number>();
  #runs: readonly Run[] = [];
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

  /** Ends the hold of a key, if it has one. A key that is written needs `noteWrite` instead. */
  release(storeKey: Uint8Array): void {
    if (this.#ends.size === 0) return;
    const name = nameOf(storeKey);
    const untilMs = this.#ends.get(name);
    if (untilMs === undefined) return;
    this.#writer.removeRecord(holdKey(untilMs, storeKey));
    this.#ends.delete(name);
    if (this.#ends.size > 0) return;
    this.#earliestEndMs = Infinity;
    this.#runs = [];
  }

  /** A key that is written is free, even if it is new and lies between held keys. */
  noteWrite(storeKey: Uint8Array): void {
    if (this.#ends.size === 0) return;
    this.release(storeKey);
    if (this.#runs.length === 0) return;
    const name = nameOf(storeKey);
    this.#runs = this.#runs.filter((run) => !covers(run, name));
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

  /**
   * The store keys of a range that are not held at `nowMs`, in the range's order.
   * @param caller only a command may cache runs: a read may pause while keys are written
   */
  *freeKeys(range: ShardRange, nowMs: number, caller: "command" | "read"): Generator<Buffer> {
    let passed: Run | undefined;
    let count = 0;
    const endRun = (): void => {
      if (passed && count >= LEAST_RUN_KEYS && caller === "command") this.#cache(passed);
      passed = undefined;
      count = 0;
    };
    for (const step of this.#walk(range, nowMs)) {
      if (step instanceof Uint8Array) {
        endRun();
        yield Buffer.from(step);
      } else {
        passed = passed === undefined ? step : join(passed, step);
        count += 1;
      }
    }
    endRun();
  }

  /** Yields free keys and runs of held keys. It seeks anew once for each cached run. */
  *#walk(range: ShardRange, nowMs: number, after?: Uint8Array): Generator<Uint8Array | Run> {
    let cached: Run | undefined;
    for (const key of this.#db.keysSync(storeRange(range, after))) {
      const name = nameOf(key);
      const untilMs = this.#ends.get(name) ?? 0;
      cached = this.#runs.find((run) => run.untilMs > nowMs && covers(run, name));
      if (cached !== undefined) break;
      yield untilMs > nowMs ? { low: name, high: name, untilMs } : key;
    }
    if (cached === undefined) return;
    yield cached;
    const last = Buffer.from(range.reverse ? cached.low : cached.high, "latin1");
    yield* this.#walk(range, nowMs, last);
  }

  #cache(run: Run): void {
    const others = this.#runs.filter(({ low, high }) => high < run.low || low > run.high);
    this.#runs = [run, ...others].slice(0, MAX_RUNS);
  }

  #index(storeKey: Uint8Array, untilMs: number): void {
    this.#ends.set(nameOf(storeKey), untilMs);
    this.#earliestEndMs = Math.min(this.#earliestEndMs, untilMs);
  }
}

function covers({ low, high }: Run, name: string): boolean {
  return low <= name && name <= high;
}

function join(a: Run, b: Run): Run {
  return {
    low: a.low < b.low ? a.low : b.low,
    high: a.high > b.high ? a.high : b.high,
    untilMs: Math.min(a.untilMs, b.untilMs),
  };
}
