/**
 * Corrects the key count and the live bytes of the disk index (an LSM tree) after blind writes.
 *
 * A put or a replayed record enters the memtable as a new key, without a lookup in the sorted runs.
 * Such a key is *uncounted*. This class later looks those keys up, in sorted batches, and subtracts the
 * entries that they replaced. Until then both totals are too high, so flushes, merges and `stats()` let
 * it finish first. Reads and writes need not wait.
 */
import { yieldToEventLoop } from "@titan/platform";
import type { ResolvedOptions } from "../../model/options.js";
import { INDEX_SLICE_MS, WorkSlices } from "../../model/work-slices.js";
import { createLocation, type Location } from "../key-index.js";
import type { PendingCounts } from "../persistent-index.js";
import type { DiskIndex } from "./disk-index.js";
import type { Memtable } from "./memtable.js";
import { MemtableCursor } from "./memtable-cursor.js";
import { FOUND, isRunDamage } from "./runs/run.js";
import { KEYS_PER_PREFETCH } from "./runs/run-set.js";
import { findSorted, SoughtKey } from "./runs/sorted-lookup.js";

const KEYS_PER_STEP = 256;
const ENTRIES_PER_STEP = 4096;
/** Lookups are delayed this long, so that neighbouring keys can share block reads. */
const DELAY_MS = 500;
/**
 * The number of pending lookups for which `stats()` may block, if the disk is slow or the program
 * calls it regularly.
 */
const FEW_KEYS = 1024;
/**
 * If `stats()` has had to look up more than `FEW_KEYS` keys, writes stop deferring their lookups,
 * so that a program that polls `stats()` is not blocked each time. They defer them again once
 * `stats()` has not been called for this long.
 */
const POLLING_MS = 120_000;

/** @param table the memtable with the entry that replaced `old` */
type OnReplaced = (old: Location, table: Memtable) => void;

export class DeferredCounts implements PendingCounts {
  readonly #index: DiskIndex;
  readonly #options: ResolvedOptions;
  readonly #onReplaced: OnReplaced;
  readonly #old = createLocation();
  #pass: Promise<void> | undefined;
  #cancelTimer: (() => void) | undefined;
  #polledUntilMs = Number.NEGATIVE_INFINITY;
  #isClosed = false;
  #uncertainKeys = 0;

  constructor(index: DiskIndex, options: ResolvedOptions, onReplaced: OnReplaced) {
    this.#index = index;
    this.#options = options;
    this.#onReplaced = onReplaced;
  }

  get isPending(): boolean {
    return this.#keys > 0;
  }

  /** How many lookups met a damaged block. */
  get uncertainKeys(): number {
    return this.#uncertainKeys;
  }

  /** Whether the next puts may skip their lookups. If so, the lookups are scheduled for later. */
  defer(): boolean {
    const { clock, deferCounts, countedIndexBytes } = this.#options;
    const { tree, runFiles, isDamaged } = this.#index;
    if (!deferCounts || isDamaged || tree.current.bytes <= countedIndexBytes) return false;
    if (clock.monotonicMs() < this.#polledUntilMs) return false;
    this.#cancelTimer ??= clock.schedule(DELAY_MS, () => {
      this.#cancelTimer = undefined;
      void this.start();
    });
    if (!runFiles.isSlow) return true;
    if (this.#pass === undefined) void this.start();
    return this.#keys < FEW_KEYS;
  }

  start(): Promise<void> {
    this.#pass ??= yieldToEventLoop()
      .then(() => this.finish())
      .catch(() => undefined)
      .finally(() => {
        this.#pass = undefined;
      });
    return this.#pass;
  }

  async finish(): Promise<void> {
    const { frozen, active } = this.#index;
    if (frozen !== undefined) await this.count(frozen);
    await this.count(active);
  }

  finishNow(): void {
    if (this.#keys > FEW_KEYS) this.#polledUntilMs = this.#options.clock.monotonicMs() + POLLING_MS;
    try {
      for (const table of [this.#index.frozen, this.#index.active]) {
        if (table === undefined) continue;
        for (const keys of this.#steps(table)) {
          this.#findTogether(table, keys);
          this.#findEach(table, keys);
        }
      }
    } catch (error) {
      // The next flush reports a failed read. If this call discovered damage, count again, since
      // known damage does not stop the counting.
      const wasDamaged = this.#index.isDamaged;
      this.#index.noteFailure(error);
      if (this.#index.isDamaged !== wasDamaged) this.finishNow();
    }
  }

  /** Notes a call of `stats()`. */
  notePoll(): void {
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs < this.#polledUntilMs) this.#polledUntilMs = nowMs + POLLING_MS;
  }

  /** Cancels the timer, because a flush counts the pending keys itself. */
  cancelTimer(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
  }

  close(): void {
    this.#isClosed = true;
    this.cancelTimer();
  }

  get #keys(): number {
    const { active, frozen } = this.#index;
    return this.#isClosed ? 0 : active.uncounted + (frozen?.uncounted ?? 0);
  }

  /** Several passes may run at once: each key is counted by the first that finds it. */
  async count(table: Memtable): Promise<void> {
    const index = this.#index;
    const slices = new WorkSlices(this.#options.clock, INDEX_SLICE_MS);
    try {
      for (const keys of this.#steps(table)) {
        this.#findTogether(table, keys);
        const left = keys.filter(({ id }) => table.isUncounted(id));
        while (left.length > 0 && !this.#isClosed) {
          const some = left.splice(0, KEYS_PER_PREFETCH);
          await index.tree.current.prefetch(some);
          this.#findEach(table, some);
        }
        await slices.pause();
      }
    } catch (error) {
      if (!this.#isClosed) throw index.noteFailure(error);
    }
  }

  /** The uncounted keys in ascending order. Their objects are reused. */
  *#steps(table: Memtable): Generator<readonly SoughtKey[]> {
    if (table.uncounted === 0) return;
    const cursor = new MemtableCursor(table);
    const keys: SoughtKey[] = [];
    let hasEntry = cursor.seek(undefined);
    while (hasEntry && table.uncounted > 0 && !this.#isClosed) {
      let count = 0;
      for (let seen = 0; hasEntry && seen < ENTRIES_PER_STEP && count < KEYS_PER_STEP; seen++) {
        if (table.isUncounted(cursor.address)) {
          if (count === keys.length) keys.push(new SoughtKey());
          (keys[count++] as SoughtKey).set(cursor.key, cursor.address);
        }
        hasEntry = cursor.next();
      }
      yield keys.slice(0, count);
    }
  }

  /** Leaves keys uncounted if the disk is slow or the index is damaged. */
  #findTogether(table: Memtable, keys: readonly SoughtKey[]): void {
    if (this.#index.isDamaged) return;
    findSorted(this.#index.tree.current, keys, ({ id }, old) => this.#settle(table, id, old));
  }

  #findEach(table: Memtable, keys: readonly SoughtKey[]): void {
    for (const key of keys) {
      if (!table.isUncounted(key.id) || this.#isClosed) continue;
      try {
        const isFound = this.#index.tree.current.get(key, this.#old) === FOUND;
        this.#settle(table, key.id, isFound ? this.#old : undefined);
      } catch (error) {
        if (!this.#index.isDamaged || !isRunDamage(error)) throw error;
        table.markCounted(key.id, false);
        this.#uncertainKeys += 1;
      }
    }
  }

  #settle(table: Memtable, at: number, old: Location | undefined): void {
    table.markCounted(at, old === undefined);
    if (old !== undefined) this.#onReplaced(old, table);
  }
}
