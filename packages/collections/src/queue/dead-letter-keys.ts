/**
 * A dead letter frees the key of its job, but remembers it in a *label*, so that a retry takes the key
 * again. A *pointer* leads from the key to the letter until the key's next job is claimed, or the key
 * is cancelled.
 *
 * A letter is *outdated* if it has lost that pointer, or while another job or a schedule has its key.
 * A retry would then run old work after newer work, or after its cancellation.
 */
import type { Key } from "@titan/kv-common";
import { CollectionError } from "../model/errors.js";
import { type GetMany, keyIn } from "./labels.js";
import type { QueueContext } from "./queue-context.js";
import { isKeyedId, type QueueKeys, toBytes, toText } from "./queue-keys.js";

export interface LetterKey {
  readonly key: string;
  readonly isOutdated: boolean;
  /** The stored keys that are deleted with the letter. */
  readonly links: readonly string[];
}

/** @returns the key of each of these dead letters that has one, by its ID */
export async function readLetterKeys(
  keys: QueueKeys,
  ids: readonly string[],
  getMany: GetMany,
): Promise<Map<string, LetterKey>> {
  const marked = ids.filter(isKeyedId);
  const labels = marked.length === 0 ? [] : await getMany(marked.map((id) => keys.deadLabelOf(id)));
  const labelled = marked.flatMap((id, at) => {
    const label = labels[at];
    return label === undefined ? [] : { id, key: keyIn(label) };
  });
  const wanted = labelled.flatMap(({ key }) => [
    keys.deadPointerKey(key),
    keys.pointerKey(key),
    keys.scheduleKey(key),
  ]);
  const stored = wanted.length === 0 ? [] : await getMany(wanted);
  const found = new Map<string, LetterKey>();
  for (const [at, { id, key }] of labelled.entries()) {
    const [pointer, successor, schedule] = stored.slice(3 * at, 3 * at + 3);
    const isLast = pointer !== undefined && toText(pointer) === id;
    const isOutdated = !isLast || successor !== undefined || schedule !== undefined;
    const links = [keys.deadLabelOf(id), ...(isLast ? [keys.deadPointerKey(key)] : [])];
    found.set(id, { key, isOutdated, links });
  }
  return found;
}

/** Deletes a letter's entries with its label and its pointer, without a transaction, as a worker does. */
export async function deleteWithLinks(
  { store, keys }: QueueContext,
  id: string,
  entries: readonly Key[],
): Promise<void> {
  const deleting = (...links: string[]) =>
    [...entries, ...links].map((key) => ({ type: "delete" as const, key }));
  const labelKey = keys.deadLabelOf(id);
  const label = isKeyedId(id) ? await store.get(labelKey) : undefined;
  if (label === undefined) return void (await store.txn({ then: deleting() }));
  const pointerKey = keys.deadPointerKey(keyIn(label));
  await store.txn({
    if: [{ key: pointerKey, value: toBytes(id) }],
    then: deleting(labelKey, pointerKey),
    otherwise: deleting(labelKey),
  });
}

export function outdatedLetter({ name }: QueueContext, id: string, key: string): CollectionError {
  const message = `in the queue ${name}, the dead letter ${id} is outdated, because its key ${JSON.stringify(key)} has been used again or cancelled; discard it, or force the retry`;
  return new CollectionError("COLLECTION_DUPLICATE", message, { key });
}
