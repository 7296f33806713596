/**
 * Decides from the key of a due job whether it runs again, runs alone, or becomes a dead letter.
 *
 * Every claim counts towards the attempts that `backoffMs` allows. An attempt is *interrupted* if
 * its lease expires. If that happens to the last attempt while other jobs run beside it, one of
 * them may have crashed the worker. The job then gets an *extra* attempt, which runs alone.
 *
 * For example, eight jobs are interrupted in all four attempts, because one of them crashes the
 * worker. Each then runs alone. The faulty job is interrupted again and becomes a dead letter, and
 * the others succeed.
 *
 * With `countInterruptions: false`, a job that throws also gets an extra attempt for each
 * interrupted one.
 */
import type { QueueContext } from "./queue-context.js";
import { type JobFields, MAX_EXTRA_ATTEMPTS } from "./queue-keys.js";

export const UNFINISHED = "the last attempt did not finish: its worker ended or lost its lease";

export interface AttemptPlan {
  /** How many of the earlier attempts were interrupted. */
  readonly interruptions: number;
  /** How many attempts are extra ones, including this one unless it is refused. */
  readonly extras: number;
  /** Whether the job's key must record if it runs alone, which decides about an extra attempt. */
  readonly recordsAlone: boolean;
  /** Whether other jobs wait, so that this attempt runs alone. */
  readonly isIsolated: boolean;
  /** The pause before the next attempt if this one throws. If there is none, the job has failed. */
  readonly pauseMs?: number | undefined;
  /** If it is set, the job becomes a dead letter with this error, without running. */
  readonly refusal?: string;
}

export function planAttempt(context: QueueContext, job: JobFields): AttemptPlan {
  const { backoffMs, countInterruptions } = context;
  const allowed = backoffMs.length + 1;
  const left = allowed - job.attempts;
  const isInterrupted = job.state !== undefined && job.state !== "waiting";
  const interruptions = Math.min(job.interruptions + (isInterrupted ? 1 : 0), MAX_EXTRA_ATTEMPTS);
  // A program that allows no retries relies on its handler not being called again.
  const allowsExtras = allowed > 1;
  const counted = job.attempts - (countInterruptions ? 0 : interruptions);
  if (left > 0) {
    const recordsAlone = allowsExtras && left === 1;
    const pauseMs = backoffMs[counted];
    return { interruptions, extras: 0, recordsAlone, isIsolated: false, pauseMs };
  }

  // `backoffMs` may have changed. An attempt is extra only if it exceeded the limit when it ran, and
  // still exceeds the current one.
  const extras = Math.min(job.extras, job.attempts - allowed);
  if (job.state === "waiting" && counted >= allowed) {
    const reason = "the last attempt failed, and this worker's backoffMs allows no further one";
    return refuse(reason, extras);
  }
  // An interrupted job needs a record that other jobs ran beside it. There is none in a key without
  // a state, or for an attempt that became the last one only because `backoffMs` was shortened.
  const qualifies = allowsExtras && (job.state === "shared" || job.state === "waiting");
  if (!qualifies || extras >= MAX_EXTRA_ATTEMPTS) return refuse(UNFINISHED, extras);
  return {
    interruptions,
    extras: extras + 1,
    recordsAlone: true,
    isIsolated: isInterrupted,
    pauseMs: extras + 1 < MAX_EXTRA_ATTEMPTS ? backoffMs[counted] : undefined,
  };
}

export function refuse(refusal: string, extras = 0): AttemptPlan {
  return { interruptions: 0, extras, recordsAlone: false, isIsolated: false, refusal };
}
