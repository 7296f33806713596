/**
 * An event loop in virtual time. After each event all promises run to their end, and nothing waits
 * for a real clock, disk or network. So the same events always give the same run.
 */

import { EventQueue, type QueuedEvent } from "@titan/platform/testing";
import type { Trace } from "./trace.js";

// Kept at load time, because tests replace the global to catch code that uses it.
const { setImmediate } = globalThis;

export const US_PER_MS = 1000;

export class SimLoop {
  nowUs = 0;
  /** Events run so far. */
  steps = 0;
  readonly #queue = new EventQueue();
  readonly #trace: Trace;

  constructor(trace: Trace) {
    this.#trace = trace;
  }

  get nowMs(): number {
    return this.nowUs / US_PER_MS;
  }

  afterMs(delayMs: number, run: () => void): void {
    this.after(delayMs * US_PER_MS, run);
  }

  /** Calls `run` `delayUs` from now. */
  after(delayUs: number, run: () => void): QueuedEvent {
    return this.#queue.add(this.nowUs + delayUs, run);
  }

  /**
   * Runs events until the time `endMs`, or until `isOver` returns true.
   * @param afterStep called after each event, once the promise callbacks that it triggered have run
   */
  async runUntil(endMs: number, afterStep: () => void, isOver: () => boolean): Promise<void> {
    const endUs = Math.round(endMs * US_PER_MS);
    while (!isOver()) {
      const { nextAt } = this.#queue;
      if (nextAt === undefined || nextAt > endUs) break;
      const event = this.#queue.take();
      if (event === undefined) break;
      this.nowUs = event.at;
      this.steps += 1;
      this.#trace.number(event.at);
      event.run();
      await new Promise((resolve) => setImmediate(resolve));
      afterStep();
    }
    if (!isOver()) this.nowUs = Math.max(this.nowUs, endUs);
  }
}
