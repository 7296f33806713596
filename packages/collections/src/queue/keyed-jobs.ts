/**
 * A keyed job is an ordinary job with two more entries. Its *pointer* leads from the caller's key to
 * the stored key of the job, and its *label* leads back.
 *
 * The job waits for exactly as long as that stored key exists, because every claim deletes it. So a
 * cancellation and a claim exclude each other.
 *
 * Invariant: a pointer and its label are written and deleted together. A claim deletes both, and
 * `removeStaleLabels` removes those that a worker has left. A restore can bring back a label
 * without its pointer, so both first check where the pointer leads.
 */
import { COLLECTION, type RunOptions } from "@titan/kv-common";
import { CollectionError } from "../model/errors.js";
import { type ByteTransaction, isDenial, type QueueContext } from "./queue-context.js";
import { toBytes, toText } from "./queue-keys.js";

export interface NewJob {
  readonly id: string;
  /** Where the job is stored. */
  readonly key: string;
  readonly value: Uint8Array;
}

/** What uses a caller's key. */
export interface KeyUse {
  readonly key: string;
  /** The stored schedule. */
  readonly schedule: Uint8Array | undefined;
  /** Where the pointer leads. */
  readonly jobKey: string | undefined;
  /** Whether the job is still there, which means that it has not started. */
  readonly isWaiting: boolean;
}

const LABELS_PER_SWEEP = 64;

/** Unlike `toText`, this keeps a byte order mark at the start of a key. */
const labelDecoder = new TextDecoder("utf-8", { ignoreBOM: true });
const keyInLabel = (value: Uint8Array): string => labelDecoder.decode(value);

export async function readKeyUse(
  { keys }: QueueContext,
  tx: ByteTransaction,
  key: string,
): Promise<KeyUse> {
  const [schedule, pointer] = await tx.getMany([keys.scheduleKey(key), keys.pointerKey(key)]);
  const jobKey = pointer && keys.jobPrefix + toText(pointer);
  const isWaiting = jobKey !== undefined && (await tx.get(jobKey)) !== undefined;
  return { key, schedule, jobKey, isWaiting };
}

/** @returns the ID of the job that has the key afterwards */
export function addKeyedJob(
  context: QueueContext,
  tx: ByteTransaction,
  use: KeyUse,
  job: NewJob,
  replace: boolean,
): string {
  const { keys } = context;
  if (use.schedule !== undefined) throw keyInUse(context, use.key, "a schedule");
  const waiting = use.isWaiting ? keys.parseJob(use.jobKey as string) : undefined;
  if (waiting !== undefined && !replace) return waiting.id;
  // The store may refuse any of these writes, and the caller may catch that and commit. So the new
  // entries are undone, and the pointer, which replaces an entry, comes last.
  const entries = [
    [job.key, job.value],
    [keys.labelOf(job.key), toBytes(use.key)],
    [keys.pointerKey(use.key), toBytes(job.key.slice(keys.jobPrefix.length))],
  ] as const;
  for (const [at, [storedKey, value]] of entries.entries()) {
    try {
      tx.put(storedKey, value);
    } catch (error) {
      for (const [written] of entries.slice(0, at)) tx.delete(written);
      throw error;
    }
  }
  removeJobAndLabel(context, tx, use);
  return job.id;
}

/** Frees the key, and deletes its job if that has not started. */
export function removeKeyedJob(context: QueueContext, tx: ByteTransaction, use: KeyUse): void {
  removeJobAndLabel(context, tx, use);
  if (use.jobKey !== undefined) tx.delete(context.keys.pointerKey(use.key));
}

function removeJobAndLabel({ keys }: QueueContext, tx: ByteTransaction, use: KeyUse): void {
  if (use.jobKey === undefined) return;
  if (use.isWaiting) tx.delete(use.jobKey);
  tx.delete(keys.labelOf(use.jobKey));
}

export function keyInUse({ name }: QueueContext, key: string, user: string): CollectionError {
  const message = `in the queue ${name}, the key ${JSON.stringify(key)} belongs to ${user}; cancel that first, or use another key`;
  return new CollectionError("COLLECTION_DUPLICATE", message, { key });
}

/**
 * Reads the labels of jobs that a worker has taken.
 * @returns by the stored key of each keyed job, the entries that its claim must delete
 */
export async function readLabels(
  { store, keys }: QueueContext,
  jobKeys: readonly string[],
  signal: AbortSignal,
): Promise<Map<string, string[]>> {
  try {
    return await entriesOfJobs(keys, jobKeys, (wanted) => store.getMany(wanted, { signal }));
  } catch (error) {
    // A worker whose grants cover only the jobs leaves their labels.
    if (isDenial(error)) return new Map();
    throw error;
  }
}

/** @returns by the stored key of each job that has a label, that label and the pointer to the job */
async function entriesOfJobs(
  keys: QueueContext["keys"],
  jobKeys: readonly string[],
  getMany: (wanted: string[]) => Promise<readonly (Uint8Array | undefined)[]>,
): Promise<Map<string, string[]>> {
  const labels = await getMany(jobKeys.map((jobKey) => keys.labelOf(jobKey)));
  const labelled = jobKeys.flatMap((jobKey, at) => {
    const label = labels[at];
    return label === undefined ? [] : { jobKey, pointerKey: keys.pointerKey(keyInLabel(label)) };
  });
  const found = new Map<string, string[]>();
  if (labelled.length === 0) return found;
  const pointers = await getMany(labelled.map(({ pointerKey }) => pointerKey));
  for (const [at, { jobKey, pointerKey }] of labelled.entries()) {
    const pointer = pointers[at];
    const leadsHere = pointer !== undefined && keys.jobPrefix + toText(pointer) === jobKey;
    found.set(jobKey, leadsHere ? [keys.labelOf(jobKey), pointerKey] : [keys.labelOf(jobKey)]);
  }
  return found;
}

/**
 * Looks at the first labels of jobs that are due, and frees the keys of those that have started.
 * @returns whether it has freed any, in which case there may be more
 */
export async function removeStaleLabels(
  { store, keys }: QueueContext,
  firstLabel: string,
  signal: AbortSignal,
): Promise<boolean> {
  const due = { prefix: keys.labelPrefix, lt: keys.dueBound(keys.labelPrefix) };
  if (firstLabel >= due.lt) return false;
  const labels: string[] = [];
  for await (const key of store.keys({ ...due, limit: LABELS_PER_SWEEP, signal })) {
    labels.push(toText(key));
  }
  // A transaction that read the keys of waiting jobs would compete with their claims.
  const jobKeys = labels.map((label) => keys.jobPrefix + label.slice(keys.labelPrefix.length));
  const isWaiting = await Promise.all(jobKeys.map(async (key) => store.has(key, { signal })));
  const stale = jobKeys.filter((_, at) => !isWaiting[at]);
  if (stale.length === 0) return false;
  const call: RunOptions = { signal, [COLLECTION]: `${keys.root}#work` };
  return store.transaction(async (tx) => {
    const entries = await entriesOfJobs(keys, stale, (wanted) => tx.getMany(wanted));
    for (const key of [...entries.values()].flat()) tx.delete(key);
    return true;
  }, call);
}
