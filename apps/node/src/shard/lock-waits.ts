/** Bounds, times and counts the calls that wait for a lock at one replica. */

import { KvError } from "../model/kv/kv-error.js";
import type { RequestScope } from "../model/request-scope.js";
import type { Timers } from "../model/waiting.js";
import type { ShardMachine } from "./shard-machine.js";

export const MAX_WAITING = 4096;
const MAX_WAITING_BYTES = 32 * 1024 * 1024;
/** A wait ends this early, so that the caller still learns that nothing was applied. */
const EARLY_MS = 100;
const MAX_EARLY_SHARE = 0.2;

export class LockWaits {
  readonly #clock: Timers;
  readonly #listeners = new Set<() => void>();
  #bytes = 0;
  readonly counts = { waiting: 0, waits: 0, waitTimeouts: 0 };

  constructor(machine: ShardMachine, clock: Timers) {
    this.#clock = clock;
    let table = machine.prepared;
    let removals = table?.removals;
    machine.onChange(() => {
      if (table === machine.prepared && removals === table?.removals) return;
      table = machine.prepared;
      removals = table?.removals;
      for (const listener of this.#listeners) listener();
    });
  }

  /** Calls `listener` when locks may have been released. @returns a function that unsubscribes */
  onUnlock(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /**
   * @param giveUp called at the deadline or on cancellation
   * @returns a function that must be called once, when the wait is over
   * @throws KvError `OVERLOADED`
   */
  begin(bytes: number, { timeoutMs, signal }: RequestScope, giveUp: () => void): () => void {
    const { counts } = this;
    if (counts.waiting >= MAX_WAITING || this.#bytes >= MAX_WAITING_BYTES) {
      const message = "too many calls are waiting for keys that transactions have locked";
      throw new KvError({ code: "OVERLOADED", message });
    }
    counts.waiting += 1;
    counts.waits += 1;
    this.#bytes += bytes;
    const waitMs = timeoutMs - Math.min(EARLY_MS, timeoutMs * MAX_EARLY_SHARE);
    const cancel = this.#clock.schedule(waitMs, () => {
      counts.waitTimeouts += 1;
      giveUp();
    });
    signal?.addEventListener("abort", giveUp, { once: true });
    return () => {
      cancel();
      signal?.removeEventListener("abort", giveUp);
      counts.waiting -= 1;
      this.#bytes -= bytes;
    };
  }
}
