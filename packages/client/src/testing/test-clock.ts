/** The clock of a test server and its clients: another clock, plus the time that was skipped. */
import { setImmediate } from "node:timers";
import { nothing } from "../model/call-scope.js";
import { MAX_TIMER_MS } from "../model/options.js";
import { type Clock, systemClock } from "../model/ports.js";

interface Timer {
  readonly atMs: number;
  readonly callback: () => void;
  cancel: () => void;
}

/** This goes by `Date`, so that it follows a test runner's fake timers. */
export const RUNNING: Clock = { ...systemClock, monotonicMs: () => Date.now() };
/** A clock that stands still. */
export const STOPPED: Clock = { monotonicMs: () => 0, schedule: () => nothing };

export class TestClock implements Clock {
  readonly #base: Clock;
  #skippedMs = 0;
  readonly #timers = new Set<Timer>();

  constructor(base: Clock) {
    this.#base = base;
  }

  monotonicMs(): number {
    return this.#base.monotonicMs() + this.#skippedMs;
  }

  schedule(delayMs: number, callback: () => void): () => void {
    const timer = { atMs: this.monotonicMs() + delayMs, callback, cancel: nothing };
    this.#timers.add(timer);
    this.#arm(timer);
    return () => this.#drop(timer);
  }

  /** Skips time: fires what is due meanwhile in order, and lets promises settle in between. */
  async advance(byMs: number): Promise<void> {
    const untilMs = this.monotonicMs() + byMs;
    await settle();
    for (let timer = this.#next(); timer && timer.atMs <= untilMs; timer = this.#next()) {
      this.#skipTo(timer.atMs);
      this.#fire(timer);
      await settle();
    }
    this.#skipTo(untilMs);
    for (const timer of this.#timers) this.#arm(timer);
    await settle();
  }

  #next(): Timer | undefined {
    let next: Timer | undefined;
    for (const timer of this.#timers)
      if (next === undefined || timer.atMs < next.atMs) next = timer;
    return next;
  }

  #skipTo(atMs: number): void {
    this.#skippedMs += Math.max(0, atMs - this.monotonicMs());
  }

  #arm(timer: Timer): void {
    timer.cancel();
    const leftMs = Math.max(0, timer.atMs - this.monotonicMs());
    timer.cancel = this.#base.schedule(Math.min(MAX_TIMER_MS, leftMs), () => {
      // A delay beyond the base timer's maximum needs another timer.
      if (timer.atMs - this.monotonicMs() > 1) this.#arm(timer);
      else this.#fire(timer);
    });
  }

  #fire(timer: Timer): void {
    this.#drop(timer);
    timer.callback();
  }

  #drop(timer: Timer): void {
    timer.cancel();
    this.#timers.delete(timer);
  }
}

/** Lets every promise settle that only waits for other promises. */
async function settle(): Promise<void> {
  await new Promise<void>((resolve) => {
    setImmediate(resolve);
  });
}
