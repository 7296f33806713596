/** Ends a set of processes, first by asking and then by force. */

import type { Clock, EndingSignal } from "../ports.js";

/** Sends a signal to the processes. @returns their IDs */
export type KillAll = (signal: EndingSignal) => readonly number[];

/** Time between SIGTERM and SIGKILL. */
export const GRACE_MS = 5_000;
/** A process that outlives SIGKILL for this long belongs to another user, or is stuck in the kernel. */
const KILL_MS = 1_000;
const POLL_MS = 100;

/** @returns the processes that could not be ended */
export async function endProcesses(
  killAll: KillAll,
  clock: Clock,
  graceMs = GRACE_MS,
): Promise<readonly number[]> {
  if (killAll("SIGTERM").length === 0) return [];
  await untilNone(() => killAll(0), clock, graceMs);
  // SIGKILL is repeated for processes that were started just before it.
  return untilNone(() => killAll("SIGKILL"), clock, KILL_MS);
}

/** Calls `list` until it is empty or the time is over. @returns its last result */
export async function untilNone(
  list: () => readonly number[],
  clock: Clock,
  maxMs: number,
): Promise<readonly number[]> {
  const endMs = clock.monotonicMs() + maxMs;
  for (;;) {
    const left = list();
    const pauseMs = Math.min(POLL_MS, endMs - clock.monotonicMs());
    if (left.length === 0 || pauseMs <= 0) return left;
    await new Promise<void>((resolve) => clock.schedule(pauseMs, resolve));
  }
}
