/**
 * An event loop in virtual time. After each event all promises run to their end, and nothing waits
 * for a real clock, disk or network. So the same events always give the same run.
 */

import { crc32 } from "node:zlib";
import { EventQueue, type QueuedEvent } from "@titan/platform/testing";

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
   * Runs events until it is `endMs`, or `isOver` says so.
   * @param afterStep called after each event, when all that it has caused at once has happened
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

const FACTOR = 0x9e37_79b1;

/** A hash over all that happens in a run: two runs with the same hash were the same. */
export class Trace {
  #numbers = 0x2545_f491;
  #bytes = 0;
  readonly #sink: ((line: string) => void) | undefined;

  /** @param sink gets what happens in words, for people who replay a run */
  constructor(sink?: (line: string) => void) {
    this.#sink = sink;
  }

  number(value: number): void {
    const mixed = Math.imul(this.#numbers ^ (value % 2 ** 32), FACTOR);
    this.#numbers = (mixed ^ (mixed >>> 15)) + Math.floor(value / 2 ** 32);
  }

  bytes(bytes: Uint8Array): void {
    this.#bytes = crc32(bytes, this.#bytes);
  }

  text(text: string): void {
    for (let at = 0; at < text.length; at += 1) this.number(text.charCodeAt(at));
  }

  /** Logs a line. `words` is only called if there is a sink. */
  log(words: () => string): void {
    this.#sink?.(words());
  }

  /** Sixteen hexadecimal digits. */
  get hash(): string {
    const hex = (word: number): string => (word >>> 0).toString(16).padStart(8, "0");
    return hex(this.#numbers) + hex(this.#bytes);
  }
}
