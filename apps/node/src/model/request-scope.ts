/** The deadline and cancellation of a call. */

import { Deadline as BaseDeadline, type Timers, unlessAborted, waitFor } from "@titan/platform";
import type { CallTrace } from "./call-trace.js";
import { KvError, type Outcome } from "./kv/kv-error.js";
import type { ReadMemory, Reservation } from "./memory-budget.js";

export function timedOut(outcome: Outcome): KvError {
  const message = "the shard did not respond before the deadline";
  return new KvError({ code: "TIMED_OUT", message, outcome });
}

/** Returns a `TIMED_OUT` error if the call has no time left or was already cancelled. */
export function scopeRefusal({ timeoutMs, signal }: RequestScope): KvError | undefined {
  return timeoutMs > 0 && signal?.aborted !== true ? undefined : timedOut("not-applied");
}

export function checkScope(scope: RequestScope): void {
  const refusal = scopeRefusal(scope);
  if (refusal !== undefined) throw refusal;
}

/**
 * Settles like `promise`, but rejects as soon as the call is cancelled, since the result is then no
 * longer needed.
 */
export function unlessCancelled<Result>(
  promise: Promise<Result>,
  { signal }: RequestScope,
  outcome: Outcome,
): Promise<Result> {
  // Work that was cancelled before it began fails by itself, with its true outcome.
  if (signal === undefined || signal.aborted) return promise;
  return unlessAborted(promise, signal, () => timedOut(outcome));
}

export interface RequestScope {
  /** Milliseconds that the call may take from now on. */
  readonly timeoutMs: number;
  /** How long past the deadline a write waits for its result if it is already in the Raft log. */
  readonly lateAnswerMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
  readonly trace?: CallTrace | undefined;
  /** The call must take memory from here for each value that it reads. */
  readonly memory?: ReadMemory | undefined;
  /** The memory of a scan, whose pages are reserved as parts of it. */
  readonly stream?: Reservation | undefined;
  /** Whether only the first page of a scan is read. With large values, the scan may yield none. */
  readonly isOnePage?: boolean | undefined;
  /** Counts work as further calls for the rate limits, whether or not the call succeeds. */
  readonly charge?: ((calls: number) => void) | undefined;
}

/** The time that a request has for all its attempts together. */
export class Deadline extends BaseDeadline {
  readonly #scope: RequestScope;

  /** @param startedMs the monotonic time at which the request began */
  constructor(clock: Timers, scope: RequestScope, startedMs?: number) {
    super(clock, scope.timeoutMs, undefined, startedMs);
    this.#scope = scope;
  }

  /** The signal is read lazily, because the scope of a peer call creates it on first access. */
  override get callerSignal(): AbortSignal | undefined {
    return this.#scope.signal;
  }

  get memory(): ReadMemory | undefined {
    return this.#scope.memory;
  }

  get leftMs(): number {
    return this.remainingMs();
  }

  /** The scope of the next attempt, which may take at most `maxMs`. */
  scope(maxMs: number = Infinity): RequestScope {
    const { signal, trace, memory, lateAnswerMs } = this.#scope;
    const timeoutMs = Math.min(maxMs, this.leftMs);
    // Only an attempt that runs until the deadline may wait for a late answer. A shorter one must
    // leave time for the next attempt.
    if (lateAnswerMs !== undefined && timeoutMs < maxMs)
      return { timeoutMs, signal, trace, memory, lateAnswerMs };
    return signal === undefined
      ? { timeoutMs, trace, memory }
      : { timeoutMs, signal, trace, memory };
  }

  throwIfAborted(): void {
    this.#scope.signal?.throwIfAborted();
  }

  /** Waits, but not beyond the deadline or a cancellation. @returns false when the time is over */
  async pause(pauseMs: number): Promise<boolean> {
    const leftMs = this.leftMs;
    if (leftMs <= 0) return false;
    await waitFor(this.clock, Math.min(pauseMs, leftMs), this.callerSignal);
    this.throwIfAborted();
    return this.leftMs > 0;
  }

  /** The error for a request that timed out without a result. */
  timedOut(what: string): KvError {
    const message = `${what} within ${Math.ceil(this.timeoutMs)} ms`;
    return new KvError({ code: "TIMED_OUT", message });
  }
}
