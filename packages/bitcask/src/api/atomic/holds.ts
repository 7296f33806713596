/**
 * Tracks *holds*. A `take` with `holdMs` leaves its entries in the store, but hides them from other
 * takes until the time is up or the key is written. Holds are kept only in memory, because their takers
 * end with the process.
 *
 * Holds reflect all queued writes, so they are rolled back if a *commit group* (a batch of writes that
 * are appended together) fails. The index also caches *runs*: key ranges with nothing to take, which
 * takes skip.
 */
import { HoldIndex } from "@titan/kv-common";
import type { CommitGroup } from "../../engine/write/write-backlog.js";
import { notApplied } from "../../model/errors.js";
import { type LatestState, toKeyText, type Version, type WriteObserver } from "./latest-state.js";

/** When the holds of one take end, by the text of their keys. */
export type GrantedHolds = Map<string, number>;

export class Holds implements WriteObserver {
  readonly #state: LatestState;
  readonly #index = new HoldIndex();
  /** The previous holds of the keys that each pending commit group changed, kept for a rollback. */
  readonly #undo = new Map<CommitGroup, Map<string, number | undefined>>();
  #claimMs = 0;
  /** Called for a key whose hold has ended without a write. */
  onFree: ((keyText: string) => void) | undefined;

  constructor(state: LatestState) {
    this.#state = state;
    state.queued.observers.push(this);
  }

  get isActive(): boolean {
    return this.#index.size > 0 || this.#index.hasRuns;
  }

  /**
   * Expires the holds whose time is up, and returns the index. Its times use the monotonic clock.
   */
  current(): HoldIndex {
    const { options, time } = this.#state.store;
    for (const key of this.#index.expire(options.clock.monotonicMs())) this.onFree?.(key);
    // Correcting a wrong clock brings expired keys back without a write.
    const { claimMs } = time;
    if (claimMs !== this.#claimMs) this.#index.dropRuns();
    this.#claimMs = claimMs;
    return this.#index;
  }

  /** @throws BitcaskError `BITCASK_OVERLOADED` when `count` more holds would be too many */
  checkRoom(count: number): void {
    const { maxHolds } = this.#state.store.options;
    if (this.#index.size + count <= maxHolds) return;
    const message = `take() holds at most ${maxHolds} keys at once; delete those that are done`;
    throw notApplied("BITCASK_OVERLOADED", message);
  }

  /** Holds the versions for the take that has just been queued. */
  add(versions: readonly Version[], holdMs: number, granted?: GrantedHolds): void {
    const { queue, options, time } = this.#state.store;
    const group = queue.backlog.lastGroup;
    for (const { key, expiresAt } of versions) {
      const keyText = toKeyText(key);
      const lifeMs = expiresAt === 0 ? holdMs : expiresAt + 1 - time.certainNow();
      const untilMs = options.clock.monotonicMs() + Math.min(holdMs, lifeMs);
      this.#index.hold(keyText, untilMs);
      granted?.set(keyText, untilMs);
      if (group !== undefined) this.#remember(group, keyText, undefined);
    }
  }

  /** Ends the holds of a take that has failed, but none that a later take has on the same keys. */
  revoke(granted: GrantedHolds): void {
    for (const [keyText, untilMs] of granted) {
      const found = this.#index.release(keyText);
      if (found === untilMs) this.onFree?.(keyText);
      else if (found !== undefined) this.#index.hold(keyText, found);
    }
  }

  onWrite(keyText: string, group: CommitGroup): void {
    const untilMs = this.isActive ? this.#index.release(keyText) : undefined;
    if (untilMs !== undefined) this.#remember(group, keyText, untilMs);
  }

  onLeft(group: CommitGroup, isApplied: boolean): void {
    if (isApplied) this.#undo.delete(group);
    else this.#rollBack(group);
    // Cached runs help little without holds, and maintaining them would slow down plain writes.
    if (this.isActive && this.current().size === 0) this.#index.dropRuns();
  }

  #remember(group: CommitGroup, keyText: string, untilMs: number | undefined): void {
    const before = this.#undo.get(group) ?? new Map<string, number | undefined>();
    if (!before.has(keyText)) this.#undo.set(group, before.set(keyText, untilMs));
  }

  /** Undoes a commit group and all later ones, which are refused with it. */
  #rollBack(refused: CommitGroup): void {
    this.#index.dropRuns();
    if (!this.#undo.has(refused)) return;
    for (const [group, before] of [...this.#undo].reverse()) {
      // If the key had no hold before, a time of -Infinity makes the new hold expire at once.
      for (const [key, untilMs] of before) this.#index.hold(key, untilMs ?? -Infinity);
      this.#undo.delete(group);
      if (group === refused) return;
    }
  }
}
