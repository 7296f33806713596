/**
 * Lets a job run alone in its process, so that a crash can be attributed to it. A crash ends the
 * jobs of all queues, so the workers of all queues share one `Isolation`. Jobs wait here in order
 * of arrival, before they are claimed.
 *
 * The wait is bounded: a job stops waiting for a running job once that has run for longer than the
 * `isolationMs` of both. So a handler that hangs, or that awaits another job, causes no deadlock.
 *
 * If the key of the running job says that it is alone, the next job also waits until that key is
 * corrected, for at most `MAX_CORRECTION_MS`. Until then, a crash of the second job would be
 * attributed to the first.
 */
import { waitFor } from "@titan/platform";
import type { QueueClock } from "./ports.js";
import { MAX_EXTRA_ATTEMPTS } from "./queue-keys.js";

export interface IsolatedRun {
  /** How long the job should run alone. It is 0 for a job that may run beside others. */
  readonly isolationMs: number;
  /** How often `reserve` must be called while the run waits. */
  readonly reserveEveryMs: number;
  /** Keeps other processes from waiting for the same job. @returns false if one has taken it */
  reserve(): Promise<boolean>;
  /** Asks the run to store that it is no longer alone, and then to call `markShared`. */
  share(): void;
}

interface WorkerSettings {
  readonly leaseMs: number;
}

/**
 * Marks a real clock. Stores and clients have different default clocks, and both have this
 * property.
 */
const SYSTEM_CLOCK = Symbol.for("titan.systemClock");
const THIS_PROCESS = {};
/**
 * The longest wait for the correction of a lone job's key. It is short, so that an outage of that
 * job's store does not hold up the queues of other stores.
 */
const MAX_CORRECTION_MS = 500;
/** How long the first extra attempt runs alone, unless a lease is shorter. */
const FIRST_ISOLATION_MS = 1_000;
/** How long the last extra attempt runs alone, in leases. */
const LAST_ISOLATION_LEASES = 64;

const instances = new WeakMap<object, Isolation>();

/**
 * Returns the `Isolation` of the process that uses `clock`. Each fake clock counts as a separate
 * process, so the simulated processes of a test do not affect each other.
 */
export function isolationOf(clock: QueueClock): Isolation {
  const owner = SYSTEM_CLOCK in clock ? THIS_PROCESS : clock;
  const isolation = instances.get(owner) ?? new Isolation(clock);
  instances.set(owner, isolation);
  return isolation;
}

export class Isolation {
  readonly #clock: QueueClock;
  /** The admitted runs, each with the monotonic time of its admission. */
  readonly #running = new Map<IsolatedRun, number>();
  /** The waiting runs, at most one per worker, each with the function that wakes it. */
  readonly #waiting = new Map<IsolatedRun, () => void>();
  #isolated: { readonly run: IsolatedRun; readonly untilMs: number } | undefined;
  /** The run whose key may say that it is alone, and the time at which it was asked to share. */
  #alone: { readonly run: IsolatedRun; askedAtMs?: number } | undefined;
  /** Runs that have lost their lease. No job waits for them, but they can still crash the process. */
  readonly #aborted = new Set<IsolatedRun>();
  readonly #workers = new Set<WorkerSettings>();

  constructor(clock: QueueClock) {
    this.#clock = clock;
  }

  /** @returns a function that removes the worker */
  addWorker(worker: WorkerSettings): () => void {
    this.#workers.add(worker);
    return () => void this.#workers.delete(worker);
  }

  /**
   * How long an extra attempt runs alone. The first is brief, because a restart interrupts healthy
   * jobs too, and all queues wait. The time then grows by a constant factor, so that even a job that
   * crashes late in its run is eventually alone when it crashes. It depends on the shortest lease
   * among the workers, so that a queue with a long lease does not stall the others.
   * @param extra the number of the extra attempt, from 1
   */
  durationMs(extra: number): number {
    const leaseMs = Math.min(...Array.from(this.#workers, (worker) => worker.leaseMs));
    const firstMs = Math.min(FIRST_ISOLATION_MS, leaseMs);
    const lastMs = LAST_ISOLATION_LEASES * leaseMs;
    return Math.round(firstMs * (lastMs / firstMs) ** ((extra - 1) / (MAX_EXTRA_ATTEMPTS - 1)));
  }

  /** Admits a run if it need not wait. */
  tryEnter(run: IsolatedRun): boolean {
    if (this.#waiting.size > 0 || this.#delayMs(run) > 0) return false;
    this.#admit(run);
    return true;
  }

  /** @returns false if `signal` has fired or the job is taken, in which case the run is not admitted */
  async enter(run: IsolatedRun, signal: AbortSignal): Promise<boolean> {
    let wake: (() => void) | undefined;
    const listen = (listener: () => void): void => {
      wake = listener;
    };
    this.#waiting.set(run, () => wake?.());
    try {
      while (!signal.aborted && (await run.reserve()) && !signal.aborted) {
        const delayMs = this.#admitWaiting();
        if (this.#running.has(run)) return true;
        await waitFor(this.#clock, Math.min(delayMs, run.reserveEveryMs), signal, listen, true);
      }
    } catch (error) {
      this.leave(run);
      throw error;
    }
    this.leave(run);
    return false;
  }

  stopWaitingFor(run: IsolatedRun): void {
    this.leave(run);
    this.#aborted.add(run);
  }

  leave(run: IsolatedRun): void {
    this.#aborted.delete(run);
    this.#running.delete(run);
    this.#waiting.delete(run);
    if (this.#isolated?.run === run) this.#isolated = undefined;
    if (this.#alone?.run === run) this.#alone = undefined;
    this.#wakeWaiting();
  }

  /**
   * Makes other jobs wait until `markShared` is called, so that the run can store that it is alone.
   * @returns false if another job is running
   */
  markAlone(run: IsolatedRun): boolean {
    if (!this.#running.has(run) || this.#running.size + this.#aborted.size > 1) return false;
    this.#alone ??= { run };
    return true;
  }

  markShared(run: IsolatedRun): void {
    if (this.#alone?.run !== run) return;
    this.#alone = undefined;
    this.#wakeWaiting();
  }

  #wakeWaiting(): void {
    for (const wake of this.#waiting.values()) wake();
  }

  /**
   * Admits waiting runs in order, until one has to wait longer.
   * @returns how long that run still has to wait, or 0 if all were admitted
   */
  #admitWaiting(): number {
    for (const [run, wake] of this.#waiting) {
      const delayMs = this.#delayMs(run);
      if (delayMs > 0) return delayMs;
      this.#waiting.delete(run);
      this.#admit(run);
      wake();
    }
    return 0;
  }

  #admit(run: IsolatedRun): void {
    const nowMs = this.#clock.monotonicMs();
    this.#running.set(run, nowMs);
    if (run.isolationMs > 0) this.#isolated = { run, untilMs: nowMs + run.isolationMs };
  }

  /** How long a run must wait. If only the key of a lone run is in its way, that run is told. */
  #delayMs({ isolationMs }: IsolatedRun): number {
    const nowMs = this.#clock.monotonicMs();
    let untilMs = this.#isolated?.untilMs ?? nowMs;
    if (isolationMs > 0) {
      for (const sinceMs of this.#running.values()) {
        untilMs = Math.max(untilMs, sinceMs + isolationMs);
      }
    }
    if (untilMs <= nowMs && this.#alone !== undefined) {
      if (this.#alone.askedAtMs === undefined) this.#alone.run.share();
      this.#alone.askedAtMs ??= nowMs;
      untilMs = this.#alone.askedAtMs + MAX_CORRECTION_MS;
    }
    return Math.ceil(untilMs - nowMs);
  }
}
