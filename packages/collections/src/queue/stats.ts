/** Counts a queue's jobs at one instant. It goes by their keys, without reading any value. */
import {
  type CallOptions,
  countKeysIn,
  type KeyReader,
  keysIn,
  ONLY_PREFIX,
  readSnapshot,
  type TransactionRange,
} from "@titan/kv-common";
import type { QueueStats } from "./api.js";
import { asPlainRead, type QueueContext } from "./queue-context.js";

export async function readStats(context: QueueContext, call?: CallOptions): Promise<QueueStats> {
  await context.clusterTime?.update(call);
  const { keys } = context;
  return atOneInstant(context, call, async (tx) => {
    const dueRange = { prefix: keys.jobPrefix, lt: keys.dueBound() };
    const [oldestWaitMs, due, jobs, dead] = await Promise.all([
      readOldestWaitMs(context, tx, dueRange),
      countKeysIn(tx, dueRange),
      countKeysIn(tx, { prefix: keys.jobPrefix }),
      countDeadLetters(context, tx),
    ]);
    return { due, delayedOrRunning: jobs - due, dead, oldestWaitMs };
  });
}

export function countJobs(context: QueueContext, call?: CallOptions): Promise<number> {
  return atOneInstant(context, call, (tx) => countKeysIn(tx, { prefix: context.keys.jobPrefix }));
}

function atOneInstant<Result>(
  context: QueueContext,
  call: CallOptions | undefined,
  work: (tx: KeyReader) => Promise<Result>,
): Promise<Result> {
  // With the prefix, a cluster's snapshot covers only the queue's shard.
  const options = { ...asPlainRead(context, call), [ONLY_PREFIX]: `${context.keys.root}#` };
  return readSnapshot((given) => context.store.transaction(work, given), options);
}

async function readOldestWaitMs(
  { keys, clock }: QueueContext,
  tx: KeyReader,
  due: TransactionRange,
): Promise<number> {
  const nowMs = Math.floor(clock.wallMs());
  for await (const { key } of keysIn(tx, due)) {
    const job = keys.parseJob(key);
    if (job !== undefined) return Math.max(0, nowMs - job.timeMs);
  }
  return 0;
}

/** A dead letter has one key or two, so the number of keys does not tell how many there are. */
async function countDeadLetters({ keys }: QueueContext, tx: KeyReader): Promise<number> {
  let count = 0;
  for await (const { key } of keysIn(tx, { prefix: keys.deadPrefix })) {
    if (keys.parseDead(key) !== undefined) count += 1;
  }
  return count;
}
