/**
 * Lets concurrent calls share one *sweep*, a pass that updates the records that are marked as
 * outdated. One call, the *leader*, sweeps with its own deadline and signal. The others wait, and
 * are done once a sweep that began after their call has completed without problems. So no call
 * waits for more than two sweeps, however many records are marked meanwhile.
 *
 * No error passes from one call to another. If the leader gives up, the next call takes its place.
 * If the sweep fails, stalls or leaves records with problems, each call sweeps the remaining
 * records by itself.
 */
import { type CallOptions, classifyError } from "@titan/kv-common";
import { type Timers, waitFor } from "@titan/platform";

/** The longest wait for one of the leader's steps. It is the usual deadline of a transaction. */
const MAX_STEP_MS = 5000;

/** Sweeps with the options of one call, and resolves to whether it has met no problem. */
type OwnSweep = (onStep?: () => void) => Promise<boolean>;

interface Limits extends CallOptions {
  readonly maxWaitMs?: number | undefined;
}

export class SharedSweep {
  /** The functions that wake the followers. */
  readonly #followers = new Set<() => void>();
  #isRunning = false;
  /** How many sweeps have begun, which is also the number of the latest. */
  #begun = 0;
  /** The number of the last sweep that completed without problems. */
  #lastComplete = 0;
  /** How many sweeps have failed or met problems. */
  #setbacks = 0;
  #lastStepMs = Number.NEGATIVE_INFINITY;
  #leadingSinceMs = 0;

  get isRunning(): boolean {
    return this.#isRunning;
  }

  async run(timers: Timers, options: Limits, sweep: OwnSweep): Promise<void> {
    const { timeoutMs = MAX_STEP_MS, maxWaitMs = MAX_STEP_MS, signal } = options;
    const atCall = { begun: this.#begun, setbacks: this.#setbacks, ms: timers.monotonicMs() };
    const follow = (wake: () => void): (() => void) => {
      this.#followers.add(wake);
      return () => this.#followers.delete(wake);
    };
    while (this.#setbacks === atCall.setbacks) {
      if (signal?.aborted === true) break;
      if (this.#lastComplete > atCall.begun) return;
      if (!this.#isRunning) return this.#lead(timers, options, sweep);
      const ownEndMs = Math.max(atCall.ms, this.#lastStepMs) + Math.min(timeoutMs, maxWaitMs);
      // A stalled leader must not delay each new call. Edge runtimes can drop a call permanently.
      const stalledAtMs = Math.max(this.#leadingSinceMs, this.#lastStepMs) + MAX_STEP_MS;
      const leftMs = Math.min(ownEndMs, stalledAtMs) - timers.monotonicMs();
      if (leftMs <= 0) break;
      await waitFor(timers, Math.ceil(leftMs), signal, follow, true);
    }
    // After an abort, this fails with the store's own error.
    await sweep();
  }

  async #lead(timers: Timers, options: CallOptions, sweep: OwnSweep): Promise<void> {
    this.#isRunning = true;
    this.#begun += 1;
    this.#leadingSinceMs = timers.monotonicMs();
    try {
      const isComplete = await sweep(() => {
        this.#lastStepMs = timers.monotonicMs();
      });
      if (isComplete) this.#lastComplete = this.#begun;
      else this.#setbacks += 1;
    } catch (error) {
      if (!hasGivenUp(options, error)) this.#setbacks += 1;
      throw error;
    } finally {
      this.#isRunning = false;
      for (const wake of this.#followers) wake();
    }
  }
}

function hasGivenUp({ timeoutMs, signal }: CallOptions, error: unknown): boolean {
  if (signal?.aborted === true) return true;
  return timeoutMs !== undefined && classifyError(error).kind === "timeout";
}
