/**
 * Keeps the frozen store views from which snapshots and backups read. A replica *pins* a view when it
 * applies a `mark` command, which fixes this shard's state for a *cut* (a cluster-wide snapshot). The
 * view is released after a few seconds, unless a reader holds a *claim* on it.
 */

import type { Clock } from "@titan/platform";
import { KvError } from "../../model/kv/kv-error.js";
import { sleep } from "../../model/waiting.js";
import type { PartFinish, PreparedPart } from "../state/prepared-table.js";
import type { StoreView } from "../store/shard-store.js";
import { isStoreError } from "../store/store-errors.js";
import { viewLost } from "./cut-types.js";

/** How long a view waits for its first claim. */
const CLAIM_WITHIN_MS = 5_000;
/** Limits the unclaimed views. Even at the highest rate of cuts, each stays for over a second. */
const MAX_RECENT = 512;
/** Limits the claimed views, because commands and scans need most of the store's 4,096 snapshots. */
const MAX_CLAIMED = 1024;

export type Finishes = ReadonlyMap<number, Readonly<PartFinish>>;

export interface MarkedView {
  readonly view: StoreView;
  /** For each transaction that was prepared at the mark, the revision at which it later finished. */
  readonly finishes: Finishes;
}

interface Pinned extends MarkedView {
  claims: number;
}

export class MarkedViews {
  readonly #clock: Pick<Clock, "schedule">;
  readonly #prepared: () => readonly PreparedPart[];
  readonly #pinned = new Map<number, Pinned>();
  /**
   * The expiry timers of the recent views, which are kept even without a claim. The oldest comes
   * first.
   */
  readonly #recent = new Map<number, () => void>();
  #claimed = 0;

  constructor(clock: Pick<Clock, "schedule">, prepared: () => readonly PreparedPart[]) {
    this.#prepared = prepared;
    this.#clock = clock;
  }

  get size(): number {
    return this.#pinned.size;
  }

  get claimed(): number {
    return this.#claimed;
  }

  has(revision: number): boolean {
    return this.#pinned.get(revision)?.view.isOpen === true;
  }

  /**
   * Pins a view for a mark. If the store refuses, this replica has no view, but the command must
   * not fail.
   */
  pin(revision: number, open: () => StoreView): void {
    const finishes = new Map(this.#prepared().map(({ ticket, finish }) => [ticket, finish]));
    try {
      this.#pinned.set(revision, { view: open(), finishes, claims: 0 });
    } catch (error) {
      if (isStoreError(error)) return;
      throw error;
    }
    const cancel = this.#clock.schedule(CLAIM_WITHIN_MS, () => this.#expire(revision));
    this.#recent.set(revision, cancel);
    const [oldest] = this.#recent.keys();
    if (this.#recent.size > MAX_RECENT && oldest !== undefined) this.#expire(oldest);
  }

  /** The view is valid only until the next `await`. @throws KvError for which `isViewLost` holds */
  find(revision: number): MarkedView {
    return this.#require(revision);
  }

  /**
   * Keeps a view until `release`, which is idempotent.
   * @throws KvError `OVERLOADED`, or one for which `isViewLost` holds
   */
  claim(revision: number): { readonly marked: MarkedView; readonly release: () => void } {
    const pinned = this.#require(revision);
    if (pinned.claims === 0) {
      if (this.#claimed >= MAX_CLAIMED) {
        const message = `a shard keeps at most ${MAX_CLAIMED} snapshots of different moments`;
        throw new KvError({ code: "OVERLOADED", message });
      }
      this.#claimed += 1;
    }
    pinned.claims += 1;
    let isReleased = false;
    const release = (): void => {
      if (isReleased) return;
      isReleased = true;
      pinned.claims -= 1;
      if (pinned.claims === 0) this.#claimed -= 1;
      this.#dropIfUnused(revision);
    };
    return { marked: pinned, release };
  }

  /** Resolves once all current views have either expired or been claimed. */
  async afterRecent(): Promise<void> {
    if (this.#recent.size > 0) await sleep(this.#clock, CLAIM_WITHIN_MS);
  }

  /** Releases all views, before the store is closed. */
  forget(): void {
    for (const cancel of this.#recent.values()) cancel();
    for (const { view } of this.#pinned.values()) view.release();
    this.#recent.clear();
    this.#pinned.clear();
  }

  #require(revision: number): Pinned {
    if (!this.has(revision)) throw viewLost();
    return this.#pinned.get(revision) as Pinned;
  }

  #expire(revision: number): void {
    this.#recent.get(revision)?.();
    this.#recent.delete(revision);
    this.#dropIfUnused(revision);
  }

  #dropIfUnused(revision: number): void {
    const pinned = this.#pinned.get(revision);
    if (pinned === undefined || pinned.claims > 0 || this.#recent.has(revision)) return;
    pinned.view.release();
    this.#pinned.delete(revision);
  }
}
