/**
 * Begins calls when they are due, then waits for the last answers. A run ends within `durationMs +
 * drainMs` even if no call settles, and at once when its signal fires.
 */
import { waitFor } from "@titan/platform";
import type { Clock } from "../ports.js";
import type { Arrivals } from "./arrivals.js";

export interface LoadPort<Answer> {
  readonly clock: Clock;
  readonly arrivals: Arrivals;
  /** Never rejects. */
  readonly call: () => Promise<Answer>;
  /** Gets each answer with the time since its call was due, until the run ends. */
  readonly onAnswer: (answer: Answer, latencyMs: number) => void;
  readonly signal: AbortSignal;
}

export interface LoadBounds {
  /** Milliseconds in which calls begin. */
  readonly durationMs: number;
  /** Milliseconds that are waited for the last answers. */
  readonly drainMs: number;
}

export interface LoadEnd {
  /** The time from the first call to the last answer, or to the end of the wait. */
  readonly elapsedMs: number;
  /** Calls that had no answer by then. */
  readonly unanswered: number;
  readonly isInterrupted: boolean;
}

/** Never rejects. */
export async function runLoad<Answer>(
  port: LoadPort<Answer>,
  bounds: LoadBounds,
): Promise<LoadEnd> {
  const { clock, arrivals, signal } = port;
  const startMs = clock.monotonicMs();
  const elapsedMs = (): number => clock.monotonicMs() - startMs;
  let isEnded = false;
  let cancelNext: (() => void) | undefined;
  let onSettled = planNext;

  async function call(dueMs: number): Promise<void> {
    const answer = await port.call();
    if (isEnded || signal.aborted) return;
    arrivals.settled();
    port.onAnswer(answer, elapsedMs() - dueMs);
    onSettled();
  }

  function beginDue(): void {
    for (const dueMs of arrivals.due(elapsedMs())) void call(dueMs);
  }

  /** Starts the calls that are due, and schedules itself for the next ones. */
  function step(): void {
    cancelNext = undefined;
    beginDue();
    planNext();
  }

  function planNext(): void {
    const { nextMs } = arrivals;
    // Going through the clock keeps calls that settle at once from starving the event loop.
    if (nextMs !== undefined)
      cancelNext ??= clock.schedule(Math.max(0, nextMs - elapsedMs()), step);
  }

  await waitFor(clock, bounds.durationMs, signal, step);
  cancelNext?.();
  await waitFor(clock, bounds.drainMs, signal, (wake) => {
    // Calls that were due before the end are still made.
    beginDue();
    onSettled = () => {
      if (arrivals.inFlight === 0) wake();
    };
    onSettled();
  });
  isEnded = true;
  return { elapsedMs: elapsedMs(), unanswered: arrivals.inFlight, isInterrupted: signal.aborted };
}
