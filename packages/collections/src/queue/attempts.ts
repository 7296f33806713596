/**
 * Decides from the key of a due job whether it runs again, runs alone, or becomes a dead letter.
 *
 * An attempt is *interrupted* if its lease expires. Unless the job was running alone, another job
 * may have crashed the worker, so the attempt is *excused*: it does not count towards the limit.
 */
import type { QueueContext } from "./queue-context.js";
import { type JobFields, MAX_EXCUSED } from "./queue-keys.js";

export const UNFINISHED = "the last attempt did not finish: its worker ended or lost its lease";
/**
 * After this many excused attempts, a job runs alone. A single interruption is routine, as in a
 * deploy, and should not reduce the workers' concurrency.
 */
const EXCUSED_BEFORE_ISOLATION = 2;

export interface AttemptPlan {
  /** How many of the earlier attempts do not count. */
  readonly excused: number;
  /**
   * How long other jobs wait for this attempt, in lease durations. It is 0 if the job need not run
   * alone.
   */
  readonly isolationLeases: number;
  /** If it is set, the job becomes a dead letter with this error, without running. */
  readonly refusal?: string;
}

export function planAttempt({ backoffMs }: QueueContext, job: JobFields): AttemptPlan {
  const allowed = backoffMs.length + 1;
  const isExhausted = job.attempts - job.excused >= allowed;
  // Release 0.5.0 stores no state. In that release, only an interruption can leave a job in the
  // queue with no attempts remaining.
  const state = job.state ?? (isExhausted ? "shared" : "waiting");
  const ordinary = { excused: job.excused, isolationLeases: 0 };
  if (state === "waiting") {
    if (!isExhausted) return ordinary;
    const refusal = "the last attempt failed, and this worker's backoffMs allows no further one";
    return { ...ordinary, refusal };
  }

  // A program that allows no retries relies on its handler not being called again.
  const isExcused = state === "shared" && allowed > 1 && job.excused < MAX_EXCUSED;
  if (isExhausted && !isExcused) {
    const doubt = state === "shared" ? ", possibly because of another job" : "";
    return { ...ordinary, refusal: UNFINISHED + doubt };
  }
  const excused = job.excused + (isExcused ? 1 : 0);
  const isIsolated = excused >= EXCUSED_BEFORE_ISOLATION || job.attempts + 1 >= allowed;
  // The isolation time doubles with each excused attempt, so that even a job that crashes late in
  // its run is eventually alone when it crashes.
  return { excused, isolationLeases: isIsolated ? 2 ** Math.max(0, excused - 1) : 0 };
}
