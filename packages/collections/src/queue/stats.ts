/** Counts a queue's jobs by their keys, without reading any value. */
import type { CallOptions, TitanStore } from "@titan/kv-common";
import type { QueueStats } from "./api.js";
import type { QueueContext } from "./queue-context.js";

type JobRange = CallOptions & { readonly lt?: string };

export async function readStats(context: QueueContext, call?: CallOptions): Promise<QueueStats> {
  await context.clusterTime?.update(call);
  const bound = context.keys.dueBound();
  const [oldestWaitMs, dueKeys, jobs, dead] = await Promise.all([
    readOldestWaitMs(context, { ...call, lt: bound }),
    countJobs(context, { ...call, lt: bound }),
    countJobs(context, call),
    countDeadLetters(context, call),
  ]);
  // A claim moves a job across the bound, so separate counts of the two sides could both miss it.
  const due = Math.min(dueKeys, jobs);
  return { due, delayedOrRunning: jobs - due, dead, oldestWaitMs };
}

export async function countJobs({ store, keys }: QueueContext, jobs?: JobRange): Promise<number> {
  const range = { ...jobs, prefix: keys.jobPrefix };
  if ("count" in store) return (store as TitanStore<Uint8Array, Uint8Array>).count(range);
  // A program's own implementation of `KeyValueStore` has no `count`.
  let count = 0;
  for await (const _ of store.keys(range)) count += 1;
  return count;
}

async function readOldestWaitMs(
  { store, keys, clock }: QueueContext,
  due: JobRange,
): Promise<number> {
  const nowMs = Math.floor(clock.wallMs());
  for await (const key of store.keys({ ...due, prefix: keys.jobPrefix, consistent: false })) {
    const job = keys.parseJob(key);
    if (job !== undefined) return Math.max(0, nowMs - job.timeMs);
  }
  return 0;
}

/** A dead letter has one key or two, so the number of keys does not tell how many there are. */
async function countDeadLetters(
  { store, keys }: QueueContext,
  call?: CallOptions,
): Promise<number> {
  let count = 0;
  for await (const key of store.keys({ ...call, prefix: keys.deadPrefix, consistent: false })) {
    if (keys.parseDead(key) !== undefined) count += 1;
  }
  return count;
}
