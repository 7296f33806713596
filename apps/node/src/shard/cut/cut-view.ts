/**
 * A handle for reading one shard at a *cut*, the state of all shards at one instant. Its reads wait for
 * no lock and contact no other node. They include the *overlay*: the writes of transactions that had
 * committed at the cut, but were not yet applied on this shard.
 */

import type { Clock } from "@titan/platform";
import type { ReadMemory } from "../../model/memory-budget.js";
import { checkScope, type RequestScope } from "../../model/request-scope.js";
import { sleep } from "../../model/waiting.js";
import { toShardError } from "../replica-errors.js";
import { listsDueKey } from "../shard-probes.js";
import { readKeys, readPage } from "../shard-reads.js";
import type {
  PageSize,
  ProbedShard,
  ReadEntry,
  RowSource,
  ShardPage,
  ShardRange,
} from "../shard-replica.js";
import { RowScan } from "../shard-scan.js";
import { storeRange } from "../state/buffered-store.js";
import { expiryOf } from "../state/stored-record.js";
import { isInside } from "../store/overlay-view.js";
import type { KeyRange, StoreReader } from "../store/shard-store.js";
import type { CountPosition, CountStep } from "./cut-count.js";
import type { CutStore } from "./cut-store.js";
import { type ShardCut, viewLost } from "./cut-types.js";

export class CutView implements ProbedShard {
  readonly shard: number;
  readonly revision: number;
  /** The shard's clock at the cut, which decides what has expired. */
  readonly nowMs: number;
  readonly #records: CutStore;
  readonly #clock: Pick<Clock, "schedule">;
  #release: (() => void) | undefined;

  constructor(cut: ShardCut, records: CutStore, clock: Pick<Clock, "schedule">, end: () => void) {
    this.shard = cut.shard;
    this.revision = cut.revision;
    this.nowMs = cut.nowMs;
    this.#records = records;
    this.#clock = clock;
    this.#release = end;
  }

  /** False once it is released, the replica is closed or replaced, or the store has dropped it. */
  get isOpen(): boolean {
    return this.#release !== undefined && this.#records.store.isOpen;
  }

  /** The records with the overlay, including expired ones. Scans omit keys that a split gave away. */
  get store(): StoreReader {
    return this.#records.store;
  }

  entriesSync(range: KeyRange): ReturnType<StoreReader["entriesSync"]> {
    return this.#state().db.entriesSync(range);
  }

  /** For merging several views row by row. */
  get rows(): RowSource {
    const nowMs = (): number => this.nowMs;
    const shardClock = { nowMs, latestMs: nowMs, assertUnexpired: () => {} };
    return {
      confirm: async () => this.revision,
      open: (request) => new RowScan({ machine: this.#state(), shardClock }, request),
      pause: () => sleep(this.#clock, 0),
    };
  }

  keys(): StoreReader {
    return this.#state().db;
  }

  mayHaveDueKey(range: ShardRange): boolean {
    const store = this.keys();
    const stored = storeRange(range);
    // The index of expiries does not have the overlay's writes yet.
    const isDue = (key: Uint8Array): boolean => {
      const record = isInside(key, stored) ? store.getSync(key) : undefined;
      return record !== undefined && expiryOf(record) > 0 && expiryOf(record) <= this.nowMs;
    };
    return this.#records.overlayKeys.some(isDue) || listsDueKey(store, range, this.nowMs);
  }

  /** The store keys that committed transactions had yet to write or delete. */
  overlayKeys(): readonly Uint8Array[] {
    return this.#records.overlayKeys;
  }

  /**
   * Reads keys, and stops before the first value for which there is no memory.
   * @throws KvError for damage, or one for which `isViewLost` holds
   */
  read(keyspace: number, keys: readonly Uint8Array[], memory?: ReadMemory): ReadEntry[] {
    try {
      return readKeys(this.#state(), keyspace, keys, this.nowMs, memory);
    } catch (error) {
      throw this.#translate(error);
    }
  }

  /** @throws KvError as {@link CutView.read}; `OVERLOADED` without memory for the first value */
  async scan(range: ShardRange, size: PageSize, scope: RequestScope): Promise<ShardPage> {
    const pause = () => sleep(this.#clock, 0).then(() => checkScope(scope));
    const page = { ...size, freeOnly: false, memory: scope.memory };
    const step = scope.trace?.begin("store.read", this.shard);
    try {
      return await readPage(this.#state(), range, page, pause);
    } catch (error) {
      throw this.#translate(error);
    } finally {
      step?.end();
    }
  }

  /**
   * Adds this shard's keys to a step of a count.
   * @returns where the shard continues, or undefined if it is done
   * @throws KvError as {@link CutView.read}
   */
  async count(step: CountStep, from: CountPosition): Promise<CountPosition | undefined> {
    try {
      return await step.add(this.#records, this.#state().nowMs, from);
    } catch (error) {
      throw this.#translate(error);
    }
  }

  /** Idempotent. */
  release(): void {
    this.#release?.();
    this.#release = undefined;
  }

  #state() {
    if (!this.isOpen) throw viewLost();
    return { db: this.store, nowMs: this.nowMs, revision: this.revision };
  }

  #translate(error: unknown): unknown {
    return this.isOpen ? toShardError(error, undefined) : viewLost(error);
  }
}
