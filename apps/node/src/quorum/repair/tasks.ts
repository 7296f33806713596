/** Runs repair tasks that take longer than one peer call. The requester polls until they complete. */

import { type Timers, waitFor } from "../../model/waiting.js";
import type { Task } from "./repair-calls.js";

interface Execution {
  readonly id: string;
  readonly result: Promise<void>;
  readonly waiters: Set<() => void>;
  isSettled: boolean;
}

const POLL_WAIT_MS = 500;

export class Tasks {
  readonly #clock: Timers;
  readonly #latest = new Map<string, Execution>();

  constructor(clock: Timers) {
    this.#clock = clock;
  }

  /**
   * Starts the task if necessary, and waits briefly. One task per kind and shard runs at a time.
   * @returns whether it has completed
   * @throws its error, after which the next poll starts it again
   */
  async poll({ kind, id, shard }: Task, run: () => Promise<void>): Promise<boolean> {
    const slot = `${kind} ${shard ?? ""}`;
    const latest = this.#latest.get(slot);
    const isNew = latest === undefined || (latest.isSettled && latest.id !== id);
    const execution = isNew ? start(id, run) : latest;
    this.#latest.set(slot, execution);
    if (!execution.isSettled) {
      await waitFor(this.#clock, POLL_WAIT_MS, undefined, (wake) => {
        execution.waiters.add(wake);
        return () => execution.waiters.delete(wake);
      });
    }
    if (!execution.isSettled || execution.id !== id) return false;
    try {
      await execution.result;
      return true;
    } catch (error) {
      if (this.#latest.get(slot) === execution) this.#latest.delete(slot);
      throw error;
    }
  }

  async settled(): Promise<void> {
    await Promise.allSettled([...this.#latest.values()].map(({ result }) => result));
  }
}

function start(id: string, run: () => Promise<void>): Execution {
  const execution: Execution = { id, result: run(), waiters: new Set(), isSettled: false };
  const settle = (): void => {
    execution.isSettled = true;
    for (const wake of execution.waiters) wake();
  };
  execution.result.then(settle, settle);
  return execution;
}
