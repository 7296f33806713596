/**
 * Lists, corrects and removes dead letters, which are the jobs that have failed all their attempts.
 */
import { attempt, type CallOptions } from "@titan/kv-common";
import { CollectionError } from "../model/errors.js";
import type { DeadLetter, ListOptions } from "./api.js";
import { UNFINISHED } from "./attempts.js";
import {
  deleteWithLinks,
  type LetterKey,
  outdatedLetter,
  readLetterKeys,
} from "./dead-letter-keys.js";
import { keyInUse, putUnstartedJob, readKeyUse, waitingId } from "./keyed-jobs.js";
import type { ByteTransaction, QueueContext } from "./queue-context.js";
import { ERROR_SUFFIX, JOB_ID, toText } from "./queue-keys.js";

const NO_ERROR = "the store had no room for the error";
/** The bounds of a transaction that retries several dead letters, and of a step of a listing. */
const BATCH_LETTERS = 64;
const BATCH_BYTES = 256 * 1024;

interface StoredLetter {
  readonly id: string;
  readonly deadKey: string;
  readonly value: Uint8Array;
  /** It is undefined if the job had no key. */
  readonly keyed: LetterKey | undefined;
}

export async function* listDeadLetters(
  context: QueueContext,
  { limit, after, ...call }: ListOptions,
): AsyncIterableIterator<DeadLetter<unknown>> {
  const { store, keys } = context;
  const letters = scanLetters(context, { ...call, limit, after });
  for await (const batch of inBatches(letters, ({ json }) => json.length)) {
    const ids = batch.map(({ id }) => id);
    const letterKeys = await readLetterKeys(keys, ids, (wanted) =>
      store.getMany(wanted, { ...call, consistent: false }),
    );
    for (const letter of batch) {
      const keyed = letterKeys.get(letter.id);
      yield { ...letter, ...(keyed && { key: keyed.key, isOutdated: keyed.isOutdated }) };
    }
  }
}

/** Yields the letters without their keys. */
async function* scanLetters(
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

async function* inBatches<T>(
  items: AsyncIterable<T>,
  bytesOf: (item: T) => number,
): AsyncIterableIterator<T[]> {
  let batch: T[] = [];
  let bytes = 0;
  for await (const item of items) {
    const isFull = batch.length === BATCH_LETTERS || bytes + bytesOf(item) > BATCH_BYTES;
    if (isFull && batch.length > 0) {
      yield batch;
      [batch, bytes] = [[], 0];
    }
    batch.push(item);
    bytes += bytesOf(item);
  }
  if (batch.length > 0) yield batch;
}

/** @returns false if no dead letter has this ID */
export async function discardDeadLetter(
  context: QueueContext,
  tx: ByteTransaction,
  id: string,
): Promise<boolean> {
  const letter = await findLetter(context, tx, id);
  if (letter !== undefined) deleteLetter(tx, letter);
  return letter !== undefined;
}

/** @returns false if no dead letter has this ID */
export async function retryDeadLetter(
  context: QueueContext,
  tx: ByteTransaction,
  id: string,
  force: boolean,
): Promise<boolean> {
  const letter = await findLetter(context, tx, id);
  if (letter === undefined) return false;
  if (letter.keyed?.isOutdated) {
    const { key } = letter.keyed;
    if (!force) throw outdatedLetter(context, id, key);
    const use = await readKeyUse(context, tx, key);
    if (use.schedule !== undefined) throw keyInUse(context, key, "a schedule");
    if (waitingId(use) !== undefined) throw keyInUse(context, key, "a job that is waiting");
  }
  makeDue(context, tx, letter);
  return true;
}

async function findLetter(
  { keys }: QueueContext,
  tx: ByteTransaction,
  id: string,
): Promise<StoredLetter | undefined> {
  if (!JOB_ID.test(id)) return undefined;
  for await (const { key, value } of tx.entries({ prefix: `${keys.deadPrefix}${id}#` })) {
    if (keys.parseDead(key) === undefined) continue;
    const letterKeys = await readLetterKeys(keys, [id], (wanted) => tx.getMany(wanted));
    return { id, deadKey: toText(key), value, keyed: letterKeys.get(id) };
  }
  return undefined;
}

function deleteLetter(tx: ByteTransaction, { deadKey, keyed }: StoredLetter): void {
  for (const key of [deadKey, deadKey + ERROR_SUFFIX, ...(keyed?.links ?? [])]) tx.delete(key);
}

/** No job may be waiting with the letter's key. */
function makeDue(context: QueueContext, tx: ByteTransaction, letter: StoredLetter): void {
  const { id, value, keyed } = letter;
  const job = { key: context.keys.newJobKey(id, 0, 0), value };
  deleteLetter(tx, letter);
  if (keyed === undefined) tx.put(job.key, value);
  else putUnstartedJob(context, tx, { key: keyed.key, unstarted: undefined }, job);
}

/** Where a dead letter is stored, and the size of its job. */
interface Place {
  readonly id: string;
  readonly deadKey: string;
  readonly bytes: number;
}

/** It passes each ID once, so retrying all dead letters ends even while workers fail them again. */
export function deadLetterBatches(
  context: QueueContext,
  call: CallOptions,
): AsyncIterableIterator<Place[]> {
  return inBatches(scanPlaces(context, call), ({ bytes }) => bytes);
}

async function* scanPlaces(
  { store, keys }: QueueContext,
  call: CallOptions,
): AsyncIterableIterator<Place> {
  let lastId = "";
  const range = { ...call, prefix: keys.deadPrefix, consistent: false } as const;
  for await (const { key, value } of store.entries(range)) {
    const id = keys.parseDead(key)?.id;
    if (id === undefined || id === lastId) continue;
    lastId = id;
    yield { id, deadKey: toText(key), bytes: value.length };
  }
}

/** Makes those of the dead letters due that still exist, and are not outdated. */
export async function retryDeadLetters(
  context: QueueContext,
  tx: ByteTransaction,
  places: readonly Place[],
): Promise<{ retried: number; outdated: number }> {
  const ids = places.map(({ id }) => id);
  const values = await tx.getMany(places.map(({ deadKey }) => deadKey));
  const letterKeys = await readLetterKeys(context.keys, ids, (wanted) => tx.getMany(wanted));
  const letters = places.flatMap(({ id, deadKey }, at) => {
    const value = values[at];
    return value === undefined ? [] : { id, deadKey, value, keyed: letterKeys.get(id) };
  });
  const current = letters.filter(({ keyed }) => !keyed?.isOutdated);
  for (const letter of current) makeDue(context, tx, letter);
  return { retried: current.length, outdated: letters.length - current.length };
}

/** Deletes the dead letter, if any, of a job that has succeeded after it lost its lease. */
export async function recordLateSuccess(context: QueueContext, id: string): Promise<void> {
  const keys = await keysOfLetter(context, id);
  if (keys.length > 0) await deleteWithLinks(context, id, keys);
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
