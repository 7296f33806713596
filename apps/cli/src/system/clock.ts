/** Real time and randomness. */
import type { Clock, Random } from "../ports.js";

/** Longest time that a Node timer can wait; beyond it would fire at once. */
const LONGEST_TIMER_MS = 2 ** 31 - 1;

function schedule(delayMs: number, callback: () => void): () => void {
  // Timers know whole milliseconds only, and would turn less into one.
  if (delayMs < 1) {
    const immediate = setImmediate(callback);
    return () => clearImmediate(immediate);
  }
  if (delayMs > LONGEST_TIMER_MS) {
    let cancel = schedule(LONGEST_TIMER_MS, () => {
      cancel = schedule(delayMs - LONGEST_TIMER_MS, callback);
    });
    return () => cancel();
  }
  const timer = setTimeout(callback, delayMs);
  return () => clearTimeout(timer);
}

export const systemClock: Clock = Object.freeze({
  monotonicMs: () => performance.now(),
  wallMs: () => Date.now(),
  schedule,
});

/** Good enough for load; nothing here is a secret. */
export const systemRandom: Random = Object.freeze({
  nextInt: (bound: number) => Math.floor(Math.random() * bound),
});
