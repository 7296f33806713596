/** Counts a queue's jobs at one instant. It goes by their keys, without reading any value. */
import {
  type CallOptions,
  COUNT,
  type Counting,
  KEYS_ONLY,
  type Key,
  ONLY_PREFIX,
} from "@titan/kv-common";
import { readSnapshot } from "../records/context/read-snapshot.js";
import type { QueueStats } from "./api.js";
import { asPlainRead, type ByteTransaction, type QueueContext } from "./queue-context.js";

type Reader = Pick<ByteTransaction, "entries"> & Counting;

export async function readStats(context: QueueContext, call?: CallOptions): Promise<QueueStats> {
  await context.clusterTime?.update(call);
  const { keys } = context;
  return atOneInstant(context, call, async (tx) => {
    const dueRange = { prefix: keys.jobPrefix, lt: keys.dueBound() };
    const [oldestWaitMs, due, jobs, dead] = await Promise.all([
      readOldestWaitMs(context, tx, dueRange),
      countKeys(tx, dueRange),
      countKeys(tx, { prefix: keys.jobPrefix }),
      countDeadLetters(context, tx),
    ]);
    return { due, delayedOrRunning: jobs - due, dead, oldestWaitMs };
  });
}

export function countJobs(context: QueueContext, call?: CallOptions): Promise<number> {
  return atOneInstant(context, call, (tx) => countKeys(tx, { prefix: context.keys.jobPrefix }));
}

function atOneInstant<Result>(
  context: QueueContext,
  call: CallOptions | undefined,
  work: (tx: Reader) => Promise<Result>,
): Promise<Result> {
  // With the prefix, a cluster's snapshot covers only the queue's shard.
  const options = { ...asPlainRead(context, call), [ONLY_PREFIX]: `${context.keys.root}#` };
  return readSnapshot(context.store, work, options);
}

interface Range {
  readonly prefix: string;
  readonly lt?: string;
}

function keysIn(tx: Reader, range: Range): AsyncIterable<{ readonly key: Key }> {
  const hint = { [KEYS_ONLY]: true };
  return tx.entries({ ...range, ...hint });
}

async function countKeys(tx: Reader, range: Range): Promise<number> {
  const counted = await tx[COUNT]?.(range);
  if (counted !== undefined) return counted;
  let count = 0;
  for await (const _ of keysIn(tx, range)) count += 1;
  return count;
}

async function readOldestWaitMs(
  { keys, clock }: QueueContext,
  tx: Reader,
  due: Range,
): Promise<number> {
  const nowMs = Math.floor(clock.wallMs());
  for await (const { key } of keysIn(tx, due)) {
    const job = keys.parseJob(key);
    if (job !== undefined) return Math.max(0, nowMs - job.timeMs);
  }
  return 0;
}

/** A dead letter has one key or two, so the number of keys does not tell how many there are. */
async function countDeadLetters({ keys }: QueueContext, tx: Reader): Promise<number> {
  let count = 0;
  for await (const { key } of keysIn(tx, { prefix: keys.deadPrefix })) {
    if (keys.parseDead(key) !== undefined) count += 1;
  }
  return count;
}
