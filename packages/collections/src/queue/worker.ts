/** One call of `work`: it fills its free slots with due jobs until it is stopped. */
import { classifyError, type StoredEntry } from "@titan/kv-common";
import { onAbort, waitFor } from "@titan/platform";
import { warnOnce } from "@titan/platform/portable-checks";
import { yieldToEventLoop } from "../records/context/context.js";
import type { JobContext, JobHandler, WorkOptions } from "./api.js";
import { DueKeys } from "./due-keys.js";
import { describeFailure, isFatal, retryPauseMs } from "./failures.js";
import { JobRun, type RunOwner } from "./job-run.js";
import { readHolds } from "./key-hold.js";
import { removeStaleLabels } from "./labels.js";
import { explainDenial, type QueueContext } from "./queue-context.js";
import { hasKeyMark, toText } from "./queue-keys.js";
import { Scheduler } from "./scheduler.js";

/**
 * An embedded store can answer without yielding to the event loop, so the worker yields by itself
 * after this much time or this many takes.
 */
const MAX_BUSY_MS = 10;
const MAX_BUSY_TAKES = 256;

export class Worker implements RunOwner {
  readonly handler: JobHandler<unknown>;
  readonly #context: QueueContext;
  readonly #options: WorkOptions;
  readonly #stop = new AbortController();
  readonly #runs = new Set<JobRun>();
  /**
   * The latest run of each job, by job ID. A job can have two runs if the first has lost its lease
   * while its handler is still running.
   */
  readonly #latestRuns = new Map<string, JobRun>();
  /** The end of the scheduler. It is undefined until the queue is found to have schedules. */
  #scheduling: Promise<void> | undefined;
  #onRunEnd: (() => void) | undefined;
  #fatal: { readonly error: unknown } | undefined;

  constructor(context: QueueContext, handler: JobHandler<unknown>, options: WorkOptions) {
    this.handler = handler;
    this.#context = context;
    this.#options = options;
  }

  get stopping(): AbortSignal {
    return this.#stop.signal;
  }

  async run(): Promise<void> {
    const { signal } = this.#options;
    const { isolation, leaseMs } = this.#context;
    const removeWorker = isolation.addWorker({ leaseMs });
    const stopListening = signal && onAbort(signal, () => this.#stop.abort());
    await this.#takeUntilStopped();
    while (this.#runs.size > 0) await this.#endOfRun();
    await this.#scheduling;
    removeWorker();
    stopListening?.();
    if (this.#fatal !== undefined) throw explainDenial(this.#context, this.#fatal.error);
  }

  report(error: unknown, job?: Omit<JobContext, "signal">): void {
    const { onError } = this.#options;
    if (onError === undefined) {
      const event = job ? "a job failed" : `a call failed (${classifyError(error).kind})`;
      this.#warn(event, `${describeFailure(error)}; give work() an onError to see every error`);
    } else {
      void this.#notify(() => onError(error, job));
    }
  }

  async #notify(listener: () => unknown): Promise<void> {
    try {
      await listener();
    } catch (failure) {
      this.#warn("onError failed", describeFailure(failure));
    }
  }

  #warn(event: string, details: string): void {
    const topic = `in the queue ${this.#context.name}, ${event}`;
    warnOnce(`${topic}: ${details}`, "TitanQueueWarning", topic);
  }

  async #takeUntilStopped(): Promise<void> {
    const { clock, leaseMs } = this.#context;
    const { concurrency = 1 } = this.#options;
    const dueJobs = this.#dueJobs();
    let failures = 0;
    let yieldedMs = clock.monotonicMs();
    for (let takes = 1; !this.stopping.aborted; takes++) {
      try {
        const entries = await dueJobs.take(concurrency - this.#runs.size);
        if (entries.length === 0) continue;
        await this.#start(entries);
        failures = 0;
      } catch (error) {
        if (this.stopping.aborted) return;
        this.#onFailure(error);
        await waitFor(clock, retryPauseMs(++failures, leaseMs), this.stopping, undefined, true);
      }
      if (this.#runs.size === concurrency) await this.#endOfRun();
      if (takes >= MAX_BUSY_TAKES || clock.monotonicMs() - yieldedMs > MAX_BUSY_MS) {
        await yieldToEventLoop();
        takes = 0;
        yieldedMs = clock.monotonicMs();
      }
    }
  }

  #dueJobs(): DueKeys {
    const context = this.#context;
    const { keys } = context;
    const onFailure = (error: unknown): void => this.#onFailure(error);
    return new DueKeys(context, this.stopping, {
      prefix: keys.jobPrefix,
      dueMsOf: (key) => keys.parseJob(key)?.timeMs,
      notices: {
        prefix: keys.workPrefix,
        flag: keys.schedulesFlag,
        onFlag: () => {
          this.#scheduling ??= new Scheduler(context, this.stopping, onFailure).run();
        },
        onIdle: async (first) => {
          if (!(await removeStaleLabels(context, first, this.stopping))) return false;
          await yieldToEventLoop();
          return true;
        },
      },
    });
  }

  /** Jobs that need not wait start in the same tick, so that their claims share a call. */
  async #start(entries: readonly StoredEntry<Uint8Array, Uint8Array>[]): Promise<void> {
    const { isolation } = this.#context;
    const keyed = entries.map(({ key }) => toText(key)).filter(hasKeyMark);
    const holds =
      keyed.length > 0 ? await readHolds(this.#context, keyed, this.stopping) : undefined;
    const runs = entries.flatMap((entry) => {
      const run = new JobRun(this.#context, this, entry, holds);
      // After an outage or a pause, jobs that this worker is still running become due again. Skip
      // them, since their existing runs are about to update their keys.
      return this.#latestRuns.get(run.id)?.owns(entry.key) === true ? [] : run;
    });
    for (const run of runs) {
      if (this.stopping.aborted) return;
      if (!isolation.tryEnter(run) && !(await isolation.enter(run, this.stopping))) continue;
      this.#runs.add(run);
      this.#latestRuns.set(run.id, run);
      void this.#finish(run);
    }
  }

  async #finish(run: JobRun): Promise<void> {
    try {
      await run.run();
    } catch (error) {
      this.#onFailure(error);
    }
    this.#context.isolation.leave(run);
    this.#runs.delete(run);
    if (this.#latestRuns.get(run.id) === run) this.#latestRuns.delete(run.id);
    this.#onRunEnd?.();
  }

  #endOfRun(): Promise<void> {
    return new Promise((resolve) => {
      this.#onRunEnd = resolve;
    });
  }

  #onFailure(error: unknown): void {
    if (isFatal(error)) {
      this.#fatal ??= { error };
      this.#stop.abort();
      for (const run of this.#runs) run.abort(error);
    } else if (classifyError(error).kind !== "compacted") {
      // A gap in a watch is routine, since the next take finds whatever the watch has missed.
      this.report(error);
    }
  }
}
