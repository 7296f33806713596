/** The real clock, and waiting that Ctrl-C can end. */
import { waitFor } from "@titan/platform";
import type { Clock } from "../ports.js";

/** A Node timer with a longer delay would fire at once. */
const LONGEST_TIMER_MS = 2 ** 31 - 1;

function schedule(delayMs: number, callback: () => void): () => void {
  // A timer would round a shorter delay up to one millisecond.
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

/**
 * Resolves after `delayMs`. Rejects with the reason of `signal` when it fires, also when it already
 * has.
 */
export async function sleep(clock: Clock, delayMs: number, signal: AbortSignal): Promise<void> {
  await waitFor(clock, delayMs, signal);
  signal.throwIfAborted();
}
