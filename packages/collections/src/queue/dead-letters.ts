/**
 * Lists, corrects and removes dead letters, which are the jobs that have failed all their attempts.
 */
import { attempt, type CallOptions, type Key, type Transaction } from "@titan/kv-common";
import { CollectionError } from "../model/errors.js";
import type { DeadLetter, ListOptions } from "./api.js";
import { UNFINISHED } from "./attempts.js";
import type { ByteTransaction, QueueContext } from "./queue-context.js";
import { ERROR_SUFFIX, JOB_ID, toText } from "./queue-keys.js";

const NO_ERROR = "the store had no room for the error";
/** The bounds of a transaction that retries several dead letters. */
const BATCH_LETTERS = 64;
const BATCH_BYTES = 256 * 1024;

export async function* listDeadLetters(
  { store, keys, codec }: QueueContext,
  { limit, after, ...call }: ListOptions,
): AsyncIterableIterator<DeadLetter<unknown>> {
  if (after !== undefined && !JOB_ID.test(after)) {
    throw new CollectionError("COLLECTION_WRONG_CURSOR", "after must be the ID of a dead letter");
  }
  // A dead letter's error is stored in a separate key that follows it, so each letter is yielded
  // only when the next one begins.
  let letter: DeadLetter<unknown> | undefined;
  let errorKey = "";
  let left = limit ?? Infinity;
  const prefix = keys.deadPrefix;
  // "$" follows "#", so this bound is past both keys of the letter.
  const gt = after === undefined ? prefix : `${prefix}${after}$`;
  const range = { ...call, prefix, gt, limit: limit && 2 * limit, consistent: false } as const;
  for await (const { key, value } of store.entries(range)) {
    if (letter && toText(key) === errorKey) letter = { ...letter, error: toText(value) };
    const fields = keys.parseDead(key);
    if (fields === undefined) continue;
    if (letter) yield letter;
    if (left-- === 0) return;
    errorKey = toText(key) + ERROR_SUFFIX;
    letter = {
      id: fields.id,
      job: attempt(() => codec.decode(value)),
      json: toText(value),
      error: NO_ERROR,
      attempts: fields.attempts,
      failedAt: new Date(fields.timeMs),
    };
  }
  if (letter) yield letter;
}

/** @returns the stored job, or undefined if no dead letter has this ID */
export async function removeDeadLetter(
  { keys }: QueueContext,
  tx: Transaction<Uint8Array, Key>,
  id: string,
): Promise<Uint8Array | undefined> {
  if (!JOB_ID.test(id)) return undefined;
  for await (const { key, value } of tx.entries({ prefix: `${keys.deadPrefix}${id}#` })) {
    if (keys.parseDead(key) === undefined) continue;
    tx.delete(key);
    tx.delete(toText(key) + ERROR_SUFFIX);
    return value;
  }
  return undefined;
}

/**
 * Yields the keys of the dead letters in batches. It passes each ID once, so retrying all of them
 * ends even while workers fail them again.
 */
export async function* deadLetterBatches(
  { store, keys }: QueueContext,
  call: CallOptions,
): AsyncIterableIterator<string[]> {
  let lastId = "";
  let batch: string[] = [];
  let bytes = 0;
  const range = { ...call, prefix: keys.deadPrefix, consistent: false } as const;
  for await (const { key, value } of store.entries(range)) {
    const id = keys.parseDead(key)?.id;
    if (id === undefined || id === lastId) continue;
    lastId = id;
    if (
      batch.length === BATCH_LETTERS ||
      (batch.length > 0 && bytes + value.length > BATCH_BYTES)
    ) {
      yield batch;
      batch = [];
      bytes = 0;
    }
    batch.push(toText(key));
    bytes += value.length;
  }
  if (batch.length > 0) yield batch;
}

/** Makes the dead letters with these keys due. @returns how many still existed */
export async function retryDeadLetters(
  { keys }: QueueContext,
  tx: ByteTransaction,
  deadKeys: readonly string[],
): Promise<number> {
  const values = await tx.getMany(deadKeys);
  let count = 0;
  for (const [at, key] of deadKeys.entries()) {
    const value = values[at];
    const id = keys.parseDead(key)?.id;
    if (value === undefined || id === undefined) continue;
    tx.delete(key);
    tx.delete(key + ERROR_SUFFIX);
    tx.put(keys.newJobKey(id, 0, 0), value);
    count += 1;
  }
  return count;
}

/** Deletes the dead letter, if any, of a job that has succeeded after it lost its lease. */
export async function recordLateSuccess(context: QueueContext, id: string): Promise<void> {
  const keys = await keysOfLetter(context, id);
  if (keys.length === 0) return;
  await context.store.txn({ then: keys.map((key) => ({ type: "delete", key })) });
}

/** Stores the error of an attempt whose dead letter says only that it did not finish. */
export async function recordLateFailure(
  context: QueueContext,
  id: string,
  error: string,
): Promise<void> {
  const { store } = context;
  const key = (await keysOfLetter(context, id)).find((one) => toText(one).endsWith(ERROR_SUFFIX));
  if (key === undefined) return;
  const stored = await store.get(key);
  if (stored === undefined || !toText(stored).startsWith(UNFINISHED)) return;
  const value = new TextEncoder().encode(error);
  await store.txn({ if: [{ key, exists: true }], then: [{ type: "put", key, value }] });
}

async function keysOfLetter({ store, keys }: QueueContext, id: string): Promise<Uint8Array[]> {
  const found: Uint8Array[] = [];
  for await (const key of store.keys({ prefix: `${keys.deadPrefix}${id}#` })) found.push(key);
  return found;
}
