/** The real clock, and waiting that Ctrl-C can end. */
import { schedule as scheduleTimer, waitFor } from "@titan/platform";
import type { Clock } from "../ports.js";

function schedule(delayMs: number, callback: () => void): () => void {
  if (delayMs >= 1) return scheduleTimer(delayMs, callback, true);
  // A timer would round a shorter delay up to one millisecond.
  const immediate = setImmediate(callback);
  return () => clearImmediate(immediate);
}

export const systemClock: Clock = Object.freeze({
  monotonicMs: () => performance.now(),
  wallMs: () => Date.now(),
  schedule,
});

/** A monotonic time that, unlike `monotonicMs`, is the same in all processes of this machine. */
export function machineMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}

/**
 * Resolves after `delayMs`. Rejects with the reason of `signal` when it fires, also when it already
 * has.
 */
export async function sleep(clock: Clock, delayMs: number, signal: AbortSignal): Promise<void> {
  await waitFor(clock, delayMs, signal);
  signal.throwIfAborted();
}
