/**
 * Node's own timers, captured when this module is loaded. Users' tests install fake timers, and
 * work that waited for one of those would never end.
 */
import timers from "node:timers";
import { scheduler } from "node:timers/promises";

const { clearTimeout, setTimeout } = timers;
export const nextTick: (run: () => void) => void = process.nextTick.bind(process);

/** A Node timer with a longer delay fires at once. */
const LONGEST_TIMER_MS = 2 ** 31 - 1;

/** Yields to the event loop, so that timers and I/O can run. */
export function yieldToEventLoop(): Promise<void> {
  // `node:test` and Sinon replace even the `setImmediate` of `node:timers`, perhaps before we load.
  return scheduler.yield();
}

/** Resolves after so many milliseconds; keeps the process alive until then. */
export function pause(delayMs: number): Promise<void> {
  return new Promise((resolve) => {
    setTimeout(resolve, delayMs);
  });
}

/**
 * Calls back once, after any number of milliseconds.
 * @param keepsAlive whether the process waits for it
 * @returns a function that cancels it
 */
export function schedule(delayMs: number, callback: () => void, keepsAlive: boolean): () => void {
  if (delayMs > LONGEST_TIMER_MS) {
    const rest = delayMs - LONGEST_TIMER_MS;
    const next = (): void => {
      cancel = schedule(rest, callback, keepsAlive);
    };
    let cancel = schedule(LONGEST_TIMER_MS, next, keepsAlive);
    return () => cancel();
  }
  const timer = setTimeout(callback, delayMs);
  if (!keepsAlive) timer.unref();
  return () => clearTimeout(timer);
}

let lastMs = 0;
/** The sum of all backward steps of `performance.now()`. */
let skippedMs = 0;

/**
 * Milliseconds from an arbitrary origin. They never go back, not even when a test replaces
 * `performance.now()` by a fake that starts at zero.
 */
export function monotonicMs(): number {
  const nowMs = performance.now();
  if (nowMs < lastMs) skippedMs += lastMs - nowMs;
  lastMs = nowMs;
  return nowMs + skippedMs;
}
