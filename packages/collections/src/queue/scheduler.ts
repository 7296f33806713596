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

export class Scheduler {
  readonly #context: QueueContext;
  readonly #stopping: AbortSignal;
  readonly #onFailure: (error: unknown) => void;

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
      review: () => this.#reviewPlans(),
    });
    let failures = 0;
    while (!this.#stopping.aborted) {
      try {
        // Loading it later would count toward the deadline of a transaction.
        await loadCroner();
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

  /** @returns whether any plan was ahead of this worker's clock */
  async #reviewPlans(): Promise<boolean> {
    const context = this.#context;
    const { store, keys } = context;
    const call = { signal: this.#stopping };
    const ahead = { prefix: keys.planPrefix, gte: keys.dueBound(keys.planPrefix) };
    let isAnyAhead = false;
    for await (const plan of store.keys({ ...ahead, ...call, consistent: false })) {
      isAnyAhead = true;
      const key = keys.parsePlan(plan)?.key;
      if (key !== undefined && (await store.has(keys.countdownKey(key), call))) continue;
      await this.#transact((tx) => correctPlan(context, tx, plan));
    }
    return isAnyAhead;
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
