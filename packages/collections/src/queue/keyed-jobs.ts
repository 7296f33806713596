/**
 * A keyed job is an ordinary job with two more entries. Its *pointer* leads from the caller's key to
 * the stored key of the job, and its *label* leads back. A key has two pointers: one for a job that
 * has not started, and one for a job that has. While both jobs exist, the first is the *successor*,
 * and cannot be claimed. This file has the calls of producers, and `key-hold.ts` those of workers.
 *
 * Every move deletes the job's stored key, so a claim excludes a transaction that has read it.
 *
 * Invariant: a pointer and its label move with their job. A worker that does not know of them leaves
 * them behind, and a restore can bring back one without the other. So a pointer counts only if its
 * job exists, and a label only if the pointer leads to its job.
 */
import { CollectionError } from "../model/errors.js";
import type { ByteTransaction, QueueContext } from "./queue-context.js";
import { isBlocked, isRunning, type JobFields, type Pointer, toBytes } from "./queue-keys.js";

export interface NewJob {
  readonly id: string;
  /** Where the job is stored. */
  readonly key: string;
  readonly value: Uint8Array;
}

/** A pointer, and what it leads to. */
export interface Holder extends Pointer {
  /** It is undefined if the job is gone. */
  readonly job: (JobFields & { readonly value: Uint8Array }) | undefined;
}

/** What uses a caller's key. */
export interface KeyUse {
  readonly key: string;
  /** The stored schedule. */
  readonly schedule: Uint8Array | undefined;
  readonly unstarted: Holder | undefined;
  readonly started: Holder | undefined;
  /** Whether the key has a pointer to a dead letter (see `dead-letter-keys.ts`). */
  readonly hasFailed: boolean;
}

export async function readKeyUse(
  { keys }: QueueContext,
  tx: ByteTransaction,
  key: string,
): Promise<KeyUse> {
  const [schedule, deadPointer, ...pointers] = await tx.getMany([
    keys.scheduleKey(key),
    keys.deadPointerKey(key),
    keys.pointerKey(key),
    keys.startedPointerKey(key),
  ]);
  const follow = async (stored: Uint8Array | undefined): Promise<Holder | undefined> => {
    if (stored === undefined) return undefined;
    const pointer = keys.parsePointer(stored);
    const fields = keys.parseJob(pointer.jobKey);
    const value = fields && (await tx.get(pointer.jobKey));
    return { ...pointer, job: fields && value && { ...fields, value } };
  };
  const [unstarted, started] = await Promise.all(pointers.map(follow));
  return { key, schedule, unstarted, started, hasFailed: deadPointer !== undefined };
}

/**
 * Returns the ID of a job of the key whose next attempt is still to begin. An attempt whose lease
 * has expired does not count, since it may yet succeed.
 */
export function waitingId({ unstarted, started }: KeyUse): string | undefined {
  return unstarted?.job?.id ?? (started?.job?.state === "waiting" ? started.job.id : undefined);
}

/** @returns the ID of the job that waits with the key afterwards */
export function addKeyedJob(
  context: QueueContext,
  tx: ByteTransaction,
  use: KeyUse,
  job: NewJob,
  replace: boolean,
): string {
  if (use.schedule !== undefined) throw keyInUse(context, use.key, "a schedule");
  const waiting = waitingId(use);
  if (waiting !== undefined && !replace) return waiting;
  putUnstartedJob(context, tx, use, job);
  if (replace) stopStartedJob(context, tx, use);
  return job.id;
}

/** Puts `job` in the place of the key's job that has not started. */
export function putUnstartedJob(
  { keys }: QueueContext,
  tx: ByteTransaction,
  { key, unstarted }: Pick<KeyUse, "key" | "unstarted">,
  job: Omit<NewJob, "id">,
): void {
  // The store may refuse any of these writes, and the caller may catch that and commit. So the new
  // entries are undone, and the pointer, which replaces an entry, comes last.
  const entries = [
    [job.key, job.value],
    [keys.labelOf(job.key), toBytes(key)],
    [keys.pointerKey(key), keys.pointerTo({ jobKey: job.key, isCancelled: false })],
  ] as const;
  for (const [at, [storedKey, value]] of entries.entries()) {
    try {
      tx.put(storedKey, value);
    } catch (error) {
      for (const [written] of entries.slice(0, at)) tx.delete(written);
      throw error;
    }
  }
  if (unstarted === undefined) return;
  tx.delete(unstarted.jobKey);
  tx.delete(keys.labelOf(unstarted.jobKey));
}

/** Leaves no job of the key a further attempt. @returns whether one was waiting */
export function cancelKeyedJobs(context: QueueContext, tx: ByteTransaction, use: KeyUse): boolean {
  const { key, unstarted } = use;
  if (use.hasFailed) tx.delete(context.keys.deadPointerKey(key));
  if (unstarted !== undefined) removeHolder(context, tx, key, unstarted);
  return stopStartedJob(context, tx, use) || unstarted?.job !== undefined;
}

/** Leaves one job of the key no further attempt. @returns false if no job of the key has this ID */
export function cancelKeyedJob(
  context: QueueContext,
  tx: ByteTransaction,
  use: KeyUse,
  id: string,
): boolean {
  const { key, unstarted, started } = use;
  if (unstarted?.job?.id === id) {
    removeHolder(context, tx, key, unstarted);
    return true;
  }
  if (started?.job?.id !== id) return false;
  if (stopStartedJob(context, tx, use) && unstarted?.job && isBlocked(unstarted.jobKey)) {
    const due = context.keys.newJobKey(unstarted.job.id, 0, 0);
    putUnstartedJob(context, tx, use, { key: due, value: unstarted.job.value });
  }
  return true;
}

/**
 * Deletes the job that has started. If it is running, it stays until its attempt has ended, so that
 * a successor waits for that.
 * @returns whether it was waiting
 */
function stopStartedJob(context: QueueContext, tx: ByteTransaction, use: KeyUse): boolean {
  const { keys, clock } = context;
  const { key, started } = use;
  if (started === undefined) return false;
  const { job, jobKey, isCancelled } = started;
  if (job !== undefined && isRunning(job, clock.wallMs())) {
    const cancelled = keys.pointerTo({ jobKey, isCancelled: true });
    if (!isCancelled) tx.put(keys.startedPointerKey(key), cancelled);
    return false;
  }
  removeHolder(context, tx, key, started);
  return job !== undefined && !isCancelled;
}

/** Deletes a job with its label and its pointer. */
function removeHolder(
  { keys }: QueueContext,
  tx: ByteTransaction,
  key: string,
  { jobKey }: Pointer,
): void {
  tx.delete(jobKey);
  tx.delete(keys.labelOf(jobKey));
  tx.delete(keys.pointerKeyOf(jobKey, key));
}

export function keyInUse({ name }: QueueContext, key: string, user: string): CollectionError {
  const message = `in the queue ${name}, the key ${JSON.stringify(key)} belongs to ${user}; cancel that first, or use another key`;
  return new CollectionError("COLLECTION_DUPLICATE", message, { key });
}
