/** Terminates a set of processes, first with SIGTERM and then with SIGKILL. */

import type { Clock, EndingSignal } from "../ports.js";

/** Sends a signal to the processes. @returns their IDs */
export type KillAll = (signal: EndingSignal) => readonly number[];

/** Time between SIGTERM and SIGKILL, if the lease lasts that long. */
export const GRACE_MS = 5_000;
/**
 * SIGKILL is due when this share of the lease has passed. The client gives up a lock at 95%, and the
 * rest is left for finding the processes.
 */
export const KILL_SHARE = 0.98;
/** A process that outlives SIGKILL for this long belongs to another user, or is stuck in the kernel. */
const KILL_MS = 1_000;
const POLL_MS = 100;

/**
 * @param leftMs the time until SIGKILL is due at the latest, which grows when the lease is renewed
 * @returns the processes that could not be ended
 */
export async function endProcesses(
  killAll: KillAll,
  clock: Clock,
  leftMs: () => number,
): Promise<readonly number[]> {
  if (killAll("SIGTERM").length === 0) return [];
  await untilNone(() => killAll(0), clock, GRACE_MS, leftMs);
  // SIGKILL is repeated for processes that were started just before it.
  return untilNone(() => killAll("SIGKILL"), clock, KILL_MS);
}

/** Calls `list` until it is empty or either time is over. @returns its last result */
export async function untilNone(
  list: () => readonly number[],
  clock: Clock,
  maxMs: number,
  leftMs: () => number = () => maxMs,
): Promise<readonly number[]> {
  const endMs = clock.monotonicMs() + maxMs;
  for (;;) {
    const left = list();
    const pauseMs = Math.min(POLL_MS, endMs - clock.monotonicMs(), leftMs());
    if (left.length === 0 || pauseMs <= 0) return left;
    await new Promise<void>((resolve) => clock.schedule(pauseMs, resolve));
  }
}
