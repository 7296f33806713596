/**
 * Checks that a call was routed by the same shard layout that this replica has. Both sides compare the
 * shard's *generation*, a number that rises with each split. A call waits while the shard is *sealed*
 * (paused for a split), or while the replica has yet to apply a split that the router knows.
 */

import { KvError } from "../../model/kv/kv-error.js";
import { Deadline, type RequestScope } from "../../model/request-scope.js";
import type { Timers } from "../../model/waiting.js";
import { wrongShard } from "../replica-errors.js";
import type { ShardMachine } from "../shard-machine.js";
import type { Freshness } from "../shard-replica.js";

/**
 * A wait ends this long before the call's deadline, so that the caller learns that nothing was
 * applied.
 */
const EARLY_MS = 100;
const MAX_EARLY_SHARE = 0.2;
/**
 * How long a write waits for the unseal. The router retries a refused write, and meanwhile learns
 * whether its key has a new owner.
 */
const WRITE_WAIT = { maxMs: 1_000, share: 0.5 };
/** How soon a waiting call notices that the replica has closed or lost its leadership. */
const POLL_MS = 250;

export class GenerationCheck {
  readonly #machine: ShardMachine;
  readonly #clock: Timers;

  constructor(machine: ShardMachine, clock: Timers) {
    this.#machine = machine;
    this.#clock = clock;
  }

  /**
   * Waits until a read may proceed. Call it after Raft's read barrier.
   * @returns undefined if the read need not wait
   */
  beforeRead(freshness: Freshness, deadline: Deadline): Promise<void> | undefined {
    const machine = this.#machine;
    // The new shard may already have accepted writes, so a sealed replica's data may be stale.
    const isAnyAge = freshness.type === "stale" && freshness.maxStalenessMs === 0;
    const isReady = (): boolean =>
      (isAnyAge || !machine.isSealed) && machine.generation >= (freshness.generation ?? 0);
    return isReady() ? undefined : this.#wait(isReady, deadline);
  }

  /**
   * Checks that this replica may serve the read. No `await` may come between this check and the read.
   * @throws KvError `WRONG_SHARD`, `NOT_SERVING`
   */
  assert(generation: number | undefined): void {
    const machine = this.#machine;
    if (machine.lacksClone) {
      throw new KvError({ code: "NOT_SERVING", message: "the replica has no state yet" });
    }
    if (generation !== undefined && generation !== machine.generation) {
      throw wrongShard(machine.generation);
    }
  }

  /**
   * Waits for the unseal while `mayWait` holds. It gives up well before the deadline, since a router
   * that times out first cannot know that the write was not applied.
   * @returns the scope with the time that is left
   * @throws KvError `WRONG_SHARD` if the shard is still sealed
   */
  async beforeWrite(scope: RequestScope, mayWait: () => boolean): Promise<RequestScope> {
    const machine = this.#machine;
    const deadline = new Deadline(this.#clock, scope);
    const waitMs = Math.min(WRITE_WAIT.maxMs, scope.timeoutMs * WRITE_WAIT.share);
    const isReady = (): boolean => !machine.isSealed || !mayWait();
    if (!(await this.#waitUntil(isReady, deadline, scope.timeoutMs - waitMs))) {
      throw wrongShard(machine.generation);
    }
    return { ...scope, timeoutMs: deadline.leftMs };
  }

  async #wait(isReady: () => boolean, deadline: Deadline): Promise<void> {
    const earlyMs = Math.min(EARLY_MS, deadline.leftMs * MAX_EARLY_SHARE);
    if (await this.#waitUntil(isReady, deadline, earlyMs)) return;
    const message = "the shard's split did not finish before the deadline; see titan doctor";
    throw new KvError({ code: "TIMED_OUT", message });
  }

  /** @returns false if the call is cancelled, or has only `earlyMs` left */
  async #waitUntil(isReady: () => boolean, deadline: Deadline, earlyMs: number): Promise<boolean> {
    const machine = this.#machine;
    while (!isReady()) {
      if (machine.refusal !== undefined) throw machine.refusal;
      const { timeoutMs, signal } = deadline.scope();
      if (timeoutMs <= earlyMs || signal?.aborted === true) return false;
      await machine.waitUntil(isReady, Math.min(POLL_MS, Math.ceil(timeoutMs - earlyMs)), signal);
    }
    return true;
  }
}
