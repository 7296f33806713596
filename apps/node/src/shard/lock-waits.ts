/** Bounds, times and counts the calls that wait for a lock at one replica. */

import { fromStoreKey, keyspaceOf } from "../model/kv/keyspace.js";
import { KvError } from "../model/kv/kv-error.js";
import type { RequestScope } from "../model/request-scope.js";
import type { Timers } from "../model/waiting.js";
import type { ShardMachine } from "./shard-machine.js";
import type { Footprint } from "./state/lock-index.js";

export const MAX_WAITING = 4096;
const MAX_WAITING_BYTES = 32 * 1024 * 1024;
/** A wait ends this long before the deadline, so the caller still learns that nothing was applied. */
const EARLY_MS = 100;
const MAX_EARLY_SHARE = 0.2;

/** What a call waits for. */
export interface LockWait {
  readonly shard: number;
  readonly keyspace: number;
  readonly key: Uint8Array;
  /** Whether `key` is only the start of a range that contains a locked key. */
  readonly isRange?: boolean;
}

export interface LockWaitsInit {
  readonly shard: number;
  readonly onLockWait?: (wait: LockWait) => void;
}

export class LockWaits {
  readonly #init: LockWaitsInit;
  readonly #clock: Timers;
  readonly #listeners = new Set<() => void>();
  #bytes = 0;
  readonly counts = { waiting: 0, waits: 0, waitTimeouts: 0 };

  constructor(machine: ShardMachine, clock: Timers, init: LockWaitsInit) {
    this.#init = init;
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
  begin(bytes: number, { timeoutMs, signal, trace }: RequestScope, giveUp: () => void): () => void {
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
    const step = trace?.begin("key.wait", this.#init.shard);
    return () => {
      step?.end();
      cancel();
      signal?.removeEventListener("abort", giveUp);
      counts.waiting -= 1;
      this.#bytes -= bytes;
    };
  }

  /** Reports the first blocked key of a waiting call, or else its first blocked range. */
  report({ keys, spans, writesSpans }: Footprint, isBlocked: (part: Footprint) => boolean): void {
    const { shard, onLockWait } = this.#init;
    if (onLockWait === undefined) return;
    const key = [...keys].find((one) =>
      isBlocked({ keys: new Map([one]), spans: [], writesSpans }),
    );
    const name =
      key?.[0] ??
      spans.find((one) => isBlocked({ keys: new Map(), spans: [one], writesSpans }))?.from;
    // A starting watch waits for all keyspaces at once. Its range has an empty name, and is not
    // reported.
    if (name === undefined || name === "") return;
    const storeKey = Buffer.from(name, "latin1");
    const isRange = key === undefined;
    onLockWait({ shard, keyspace: keyspaceOf(storeKey), key: fromStoreKey(storeKey), isRange });
  }
}
