/**
 * The entries that `take` has handed out with `holdMs`. Holds live in memory only, because their
 * takers end with the process. A hold belongs to one version of a key, so a write ends it without
 * having to look here. Holds that have ended are swept out whenever the table has doubled.
 */
import { notApplied } from "../errors.js";
import { createLocation } from "../keydir/location.js";
import type { Store } from "../store.js";
import type { WriteCohort } from "../write/write-backlog.js";
import type { FoundVersion, LatestState } from "./latest-state.js";

const MIN_SWEEP_SIZE = 1024;

interface Hold {
  readonly key: Uint8Array;
  /** By the monotonic clock. */
  readonly untilMs: number;
  /** The writes with which the take is answered. If they are refused, the hold never began. */
  readonly cohort: WriteCohort | undefined;
}

export class Holds {
  readonly #store: Store;
  readonly #byOrigin = new Map<FoundVersion["origin"], Hold>();
  #sweepSize = 0;

  constructor({ store, queued }: LatestState) {
    this.#store = store;
    queued.onApplied = (write, sequence) => {
      const hold = this.#byOrigin.get(write);
      if (hold === undefined) return;
      this.#byOrigin.delete(write);
      this.#byOrigin.set(sequence, hold);
    };
  }

  /** When the hold on a version ends, or `undefined` if it is not held at `nowMs`. */
  heldUntil(origin: FoundVersion["origin"], nowMs: number): number | undefined {
    const hold = this.#byOrigin.get(origin);
    if (hold === undefined || hold.untilMs <= nowMs || hold.cohort?.isRefused) return undefined;
    return hold.untilMs;
  }

  /** @throws BitcaskError `BITCASK_OVERLOADED` when `count` more holds would be too many */
  makeRoom(count: number, nowMs: number): void {
    if (this.#byOrigin.size + count <= this.#sweepSize) return;
    const location = createLocation();
    for (const [origin, { key }] of this.#byOrigin) {
      const isReplaced =
        typeof origin === "number" &&
        !(this.#store.keydir.get(key, location) && location.sequence === origin);
      if (isReplaced || this.heldUntil(origin, nowMs) === undefined) this.#byOrigin.delete(origin);
    }
    const { maxHolds } = this.#store.options;
    const needed = this.#byOrigin.size + count;
    this.#sweepSize = Math.min(maxHolds, Math.max(MIN_SWEEP_SIZE, 2 * needed));
    if (needed <= maxHolds) return;
    const message = `take() holds at most ${maxHolds} keys at once; delete those that are done`;
    throw notApplied("BITCASK_OVERLOADED", message);
  }

  /** Holds the versions for the take that has just been queued. */
  add(versions: readonly FoundVersion[], untilMs: number): void {
    const cohort = this.#store.queue.backlog.lastCohort;
    for (const { key, origin } of versions) this.#byOrigin.set(origin, { key, untilMs, cohort });
  }
}
