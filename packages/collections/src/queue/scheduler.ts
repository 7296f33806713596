/**
 * The part of a worker that adds the jobs of schedules. It runs beside the handlers, so an occurrence
 * does not wait for a free slot. A worker starts it only when it finds that its queue has schedules.
 */
import { COLLECTION, type RunOptions } from "@titan/kv-common";
import { waitFor } from "@titan/platform";
import { yieldToEventLoop } from "../records/context/context.js";
import { loadCroner } from "./cron.js";
import { DueKeys } from "./due-keys.js";
import { retryPauseMs } from "./failures.js";
import type { ByteTransaction, QueueContext } from "./queue-context.js";
import { correctPlan, fireTimer } from "./schedules.js";

const TIMERS_PER_TAKE = 32;
/** A clock that goes back by less than this only delays the next occurrences by as much. */
const MAX_UNNOTICED_STEP_MS = 10_000;

export class Scheduler {
  readonly #context: QueueContext;
  readonly #stopping: AbortSignal;
  readonly #onFailure: (error: unknown) => void;
  /** The most that the wall clock has been ahead of the monotonic one since the plans were checked. */
  #leadMs = Number.POSITIVE_INFINITY;

  constructor(context: QueueContext, stopping: AbortSignal, onFailure: (error: unknown) => void) {
    this.#context = context;
    this.#stopping = stopping;
    this.#onFailure = onFailure;
  }

  /** Resolves when the worker has stopped. It never rejects. */
  async run(): Promise<void> {
    const { clock, keys, leaseMs } = this.#context;
    const timers = new DueKeys(this.#context, this.#stopping, {
      prefix: keys.timerPrefix,
      dueMsOf: (key) => keys.parseTimer(key)?.timeMs,
      interrupts: () => this.#wasClockSetBack(),
    });
    let failures = 0;
    while (!this.#stopping.aborted) {
      try {
        // Loading it later would count toward the deadline of a transaction.
        await loadCroner();
        if (this.#wasClockSetBack()) await this.#correctPlans();
        const due = await timers.take(TIMERS_PER_TAKE);
        if (due.length > 0) await this.#fire(due.map(({ key }) => key));
        failures = 0;
      } catch (error) {
        if (this.#stopping.aborted) return;
        this.#onFailure(error);
        await waitFor(clock, retryPauseMs(++failures, leaseMs), this.#stopping, undefined, true);
      }
    }
  }

  /** A timer that fails delays no other. It is taken again when its hold has expired. */
  async #fire(timers: readonly Uint8Array[]): Promise<void> {
    const context = this.#context;
    await Promise.all(timers.map((key) => this.#transact((tx) => fireTimer(context, tx, key))));
    if (timers.length === TIMERS_PER_TAKE) await yieldToEventLoop();
  }

  /** It is also true at the start, since the clock may have been set back before. */
  #wasClockSetBack(): boolean {
    const leadMs = this.#currentLeadMs();
    this.#leadMs = Math.max(this.#leadMs, leadMs);
    return this.#leadMs - leadMs > MAX_UNNOTICED_STEP_MS;
  }

  #currentLeadMs(): number {
    const { clock } = this.#context;
    return clock.wallMs() - clock.monotonicMs();
  }

  /** If the store fails, all plans are checked again. A plan that cannot be evaluated is reported. */
  async #correctPlans(): Promise<void> {
    const context = this.#context;
    const { store, keys, clock } = context;
    const leadMs = this.#currentLeadMs();
    const prefix = keys.planPrefix;
    const gte = keys.boundAt(prefix, Math.floor(clock.wallMs()) + MAX_UNNOTICED_STEP_MS);
    const call: RunOptions = { signal: this.#stopping, [COLLECTION]: `${keys.root}#work` };
    for await (const plan of store.keys({ prefix, gte, signal: call.signal, consistent: false })) {
      try {
        await store.transaction((tx) => correctPlan(context, tx, plan), call);
      } catch (error) {
        if (!(error instanceof RangeError)) throw error;
        this.#onFailure(error);
      }
    }
    this.#leadMs = leadMs;
  }

  async #transact(write: (tx: ByteTransaction) => Promise<void>): Promise<void> {
    const { store, keys } = this.#context;
    const call: RunOptions = { signal: this.#stopping, [COLLECTION]: `${keys.root}#work` };
    try {
      await store.transaction(write, call);
    } catch (error) {
      if (!this.#stopping.aborted) this.#onFailure(error);
    }
  }
}
