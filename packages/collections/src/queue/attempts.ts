/**
 * Decides what follows from a due job's key. An attempt is *interrupted* if its lease expires. Unless the
 * job was running alone, another may have crashed its worker, so the attempt is *excused*: it does not count.
 */
import type { QueueContext } from "./queue-context.js";
import { type JobFields, MAX_EXCUSED } from "./queue-keys.js";

export const UNFINISHED = "the last attempt did not finish: its worker ended or lost its lease";
/** One interruption is routine, as in a deploy, and should not cost the workers their concurrency. */
const EXCUSED_BEFORE_ISOLATION = 2;

export interface AttemptPlan {
  /** How many of the earlier attempts do not count. */
  readonly excused: number;
  /** For how many leases other jobs wait for this attempt. It is 0 if the job need not run alone. */
  readonly isolationLeases: number;
  /** If it is set, the job becomes a dead letter with this error, without running. */
  readonly refusal?: string;
}

export function planAttempt({ backoffMs }: QueueContext, job: JobFields): AttemptPlan {
  const allowed = backoffMs.length + 1;
  const isExhausted = job.attempts - job.excused >= allowed;
  // Release 0.5.0 stores no state, but leaves a job without attempts only by an interruption.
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
  // The time doubles, so that a job that crashes late is eventually alone when it does.
  return { excused, isolationLeases: isIsolated ? 2 ** Math.max(0, excused - 1) : 0 };
}
