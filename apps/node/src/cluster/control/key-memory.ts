/**
 * Enforces `--max-key-memory`. A shard's leader checks the limit before it proposes a write, so
 * that a replica never refuses what the others have applied.
 *
 * Two things do not count towards the limit: keys that a split has yet to trim, and old versions
 * that snapshots and backups retain. Old versions may use the free key memory plus an eighth of the
 * limit. Beyond that, the oldest snapshots are closed. Backups are aborted only if the process is
 * running out of memory.
 */
import type { Clock } from "@titan/platform";
import type { StoreStats } from "../../shard/store/shard-store.js";

interface MemoryUse extends Partial<Pick<StoreStats, "indexBytes" | "retainedBytes">> {
  /** The part of `indexBytes` that belongs to the other half of a split. */
  readonly foreignBytes?: number;
}

/** A store's memory use, or undefined if the store is not open. */
type StoreMemory = MemoryUse | undefined;

/** A component that keeps point-in-time views of the stores open, for snapshots or backups. */
export interface ViewHolder {
  /** The age of the oldest open view, or 0 if there is none. */
  readonly oldestAgeMs: number;
  /** Ends the views that are at least this old. */
  freeMemory(ageMs: number): void;
}

/** How long the result of a check is reused. */
const CHECK_MS = 1_000;
const RETAINED_SHARE = 1 / 8;
/** Views younger than this are never closed, however short memory is. */
const MIN_ENDED_AGE_MS = 5_000;

export class KeyMemory {
  readonly maxBytes: number;
  readonly #clock: Clock;
  readonly #stores: () => readonly StoreMemory[];
  #holders: () => readonly ViewHolder[] = () => [];
  #isFull = false;
  #checkedMs = -Infinity;

  constructor(clock: Clock, stores: () => readonly StoreMemory[], maxBytes: number) {
    this.#clock = clock;
    this.#stores = stores;
    this.maxBytes = maxBytes;
  }

  get usedBytes(): number {
    return sumOf(this.#stores(), "indexBytes");
  }

  /**
   * Leaders poll this on their followers during writes, so the check runs whenever memory can grow.
   */
  get isFull(): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#checkedMs >= CHECK_MS) {
      this.#checkedMs = nowMs;
      this.#check();
    }
    return this.#isFull;
  }

  govern(
    snapshots: ViewHolder,
    backups: ViewHolder,
    process: { readonly isExhausted: boolean },
  ): void {
    this.#holders = () => (process.isExhausted ? [snapshots, backups] : [snapshots]);
  }

  #check(): void {
    const stores = this.#stores();
    const freeBytes = this.maxBytes - sumOf(stores, "indexBytes") + sumOf(stores, "foreignBytes");
    this.#isFull = freeBytes <= 0;
    const allowedBytes = Math.max(0, freeBytes) + RETAINED_SHARE * this.maxBytes;
    if (sumOf(stores, "retainedBytes") <= allowedBytes) return;
    // Close the views that are at least half as old as the oldest. That frees memory within a few
    // checks, however many views are open.
    const holders = this.#holders();
    const ages = holders.map(({ oldestAgeMs }) => oldestAgeMs / 2);
    for (const holder of holders) holder.freeMemory(Math.max(MIN_ENDED_AGE_MS, ...ages));
  }
}

function sumOf(stores: readonly StoreMemory[], field: keyof MemoryUse): number {
  return stores.reduce((sum, store) => sum + (store?.[field] ?? 0), 0);
}
