/** Lists jobs, and finds or removes a single one. */
import { attempt, type CallOptions } from "@titan/kv-common";
import { CollectionError } from "../model/errors.js";
import type { JobListOptions, JobState, QueuedJob } from "./api.js";
import { cancelKeyedJob, readKeyUse } from "./keyed-jobs.js";
import { readLabels } from "./labels.js";
import { asPlainRead, type ByteTransaction, type QueueContext } from "./queue-context.js";
import { addedAtMs, isBlocked, isRunning, JOB_ID, type JobFields, toText } from "./queue-keys.js";

/** How many values a listing reads at once. */
const VALUES_PER_READ = 32;
const MAX_KEYS_PER_READ = 1_024;

/**
 * Walks the keys, and reads only the values of the jobs that it yields. An index by state would add
 * writes to every attempt, so a filter has to pass over the keys of other jobs. Its reads start small,
 * and grow only while they find too few.
 */
export async function* listJobs(
  context: QueueContext,
  { limit = Infinity, after, state, onSkip, ...call }: JobListOptions,
): AsyncIterableIterator<QueuedJob<unknown>> {
  const { store, keys, clock } = context;
  let gt = keys.jobPrefix + (after ?? "");
  if (after !== undefined && keys.parseJob(gt) === undefined) {
    const message = "after must be the cursor of a job that jobs() has yielded";
    throw new CollectionError("COLLECTION_WRONG_CURSOR", message);
  }
  await context.clusterTime?.update(call);
  const nowMs = Math.floor(clock.wallMs());
  const bound = keys.boundAt(keys.jobPrefix, nowMs + 1);
  if (state !== undefined && state !== "due" && gt < bound) gt = bound;
  const range = { ...call, prefix: keys.jobPrefix, ...(state === "due" && { lt: bound }) };
  const isWanted = (jobKey: string): boolean => {
    const job = keys.parseJob(jobKey);
    return job !== undefined && (state === undefined || state === stateOf(jobKey, job, nowMs));
  };
  let skipped = 0;
  for (let left = limit, misses = 0; left > 0;) {
    const wanted = Math.min(left, VALUES_PER_READ);
    const most = Math.min(wanted * 2 ** misses, MAX_KEYS_PER_READ);
    const jobKeys: string[] = [];
    let seen = 0;
    for await (const key of store.keys({ ...range, gt, limit: most, consistent: false })) {
      seen += 1;
      gt = toText(key);
      if (isWanted(gt) && jobKeys.push(gt) === wanted) break;
    }
    const jobs = await readJobs(context, jobKeys, nowMs, call);
    left -= jobs.length;
    skipped += seen - jobKeys.length;
    yield* jobs;
    misses = jobKeys.length === wanted ? 0 : misses + 1;
    if (misses === 0) continue;
    if (seen < most) return;
    const last = keys.parseJob(gt);
    const cursor = gt.slice(keys.jobPrefix.length);
    if (last && onSkip?.({ skipped, cursor, dueAt: new Date(last.timeMs) }) === false) return;
  }
}

/** Leaves out the jobs that have moved since their keys were read. */
async function readJobs(
  context: QueueContext,
  jobKeys: string[],
  nowMs: number,
  call: CallOptions,
): Promise<QueuedJob<unknown>[]> {
  const { store, keys } = context;
  // The labels come first: a job that still exists afterwards cannot have lost its label.
  const separately = { ...call, consistent: false };
  const labels = await readLabels(keys, jobKeys, (wanted) => store.getMany(wanted, separately));
  const values = await store.getMany(jobKeys, separately);
  return jobKeys.flatMap((jobKey, at) => {
    const value = values[at];
    return value === undefined ? [] : describe(context, jobKey, value, labels.get(jobKey), nowMs);
  });
}

/** Returns the newer job of a key. */
export async function getJob(
  context: QueueContext,
  key: string,
  options: CallOptions | undefined,
): Promise<QueuedJob<unknown> | undefined> {
  const { store, clock } = context;
  await context.clusterTime?.update(options);
  const call = asPlainRead(context, options);
  const use = await store.transaction((tx) => readKeyUse(context, tx, key), call);
  const holder = use.unstarted?.job === undefined ? use.started : use.unstarted;
  return holder?.job && describe(context, holder.jobKey, holder.job.value, key, clock.wallMs());
}

/**
 * Jobs sort by due time, so this scans their keys. It begins where the job most likely is.
 * @returns the stored key of the job with this ID
 */
export async function findJob(
  { store, keys }: QueueContext,
  id: string,
  dueAt: Date | undefined,
  call: CallOptions,
): Promise<string | undefined> {
  if (!JOB_ID.test(id)) return undefined;
  const likely = keys.boundAt(keys.jobPrefix, dueAt?.getTime() ?? addedAtMs(id));
  const range = { ...call, prefix: keys.jobPrefix, consistent: false } as const;
  const first = dueAt === undefined ? [] : [{ prefix: `${likely}#${id}#` }];
  for (const part of [...first, { gte: likely }, { lt: likely }]) {
    for await (const key of store.keys({ ...range, ...part })) {
      const jobKey = toText(key);
      if (jobKey.includes(id) && keys.parseJob(jobKey)?.id === id) return jobKey;
    }
  }
  return undefined;
}

/** Deletes the job that is stored under `jobKey`, unless it is running. */
export async function removeJob(
  context: QueueContext,
  tx: ByteTransaction,
  jobKey: string,
): Promise<"removed" | "running" | "moved"> {
  const { keys, clock } = context;
  const job = keys.parseJob(jobKey) as JobFields;
  if (isRunning(job, clock.wallMs())) return "running";
  if ((await tx.get(jobKey)) === undefined) return "moved";
  const key = (await readLabels(keys, [jobKey], (wanted) => tx.getMany(wanted))).get(jobKey);
  if (key !== undefined) {
    cancelKeyedJob(context, tx, await readKeyUse(context, tx, key), job.id);
    tx.delete(keys.labelOf(jobKey));
  }
  tx.delete(jobKey);
  return "removed";
}

function describe(
  { keys, codec }: QueueContext,
  jobKey: string,
  value: Uint8Array,
  key: string | undefined,
  nowMs: number,
): QueuedJob<unknown> {
  const fields = keys.parseJob(jobKey) as JobFields;
  return {
    id: fields.id,
    key,
    state: stateOf(jobKey, fields, nowMs),
    dueAt: new Date(fields.timeMs),
    attempts: fields.attempts,
    job: attempt(() => codec.decode(value)),
    json: toText(value),
    cursor: jobKey.slice(keys.jobPrefix.length),
  };
}

function stateOf(jobKey: string, job: JobFields, nowMs: number): JobState {
  if (job.timeMs <= nowMs) return "due";
  if (isRunning(job, nowMs)) return "running";
  if (job.attempts > 0) return "retrying";
  return isBlocked(jobKey) ? "blocked" : "delayed";
}
