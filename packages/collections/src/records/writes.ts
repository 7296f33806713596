/**
 * Changes records together with their index entries. All reads and checks come before the first
 * write, so a caller that catches an error can still commit its transaction.
 */
import { dataOf, type IndexLayout, keyOf } from "../format/layout.js";
import { CollectionError } from "../model/errors.js";
import { type Context, readLeniently, type TextTransaction } from "./context.js";
import type { EncodedRecord } from "./record-codec.js";

/** Without `text`, the record is deleted. */
export type RecordChange = EncodedRecord | { readonly id: string; readonly text?: undefined };

/** The stored text of each changed record. */
export type Replaced = readonly (string | undefined)[];

interface Entry {
  readonly key: string;
  readonly id: string;
  readonly index: IndexLayout;
}

/**
 * @param changes with distinct IDs
 * @param isWanted decides from the stored records whether to write
 */
export async function writeRecords(
  context: Context,
  tx: TextTransaction,
  changes: readonly RecordChange[],
  isWanted?: (replaced: Replaced) => boolean,
): Promise<Replaced> {
  const { layout } = context;
  const probe = context.defaultTtl.start();
  const keys = changes.map(({ id }) => layout.recordPrefix + id);
  const replaced = await readLeniently(tx, [...keys, layout.definitionKey]);
  const { indexes } = context.definitions.parse(replaced.pop());
  if (isWanted?.(replaced) === false) return replaced;

  let { removed, added } = changedEntries(indexes, changes, replaced);
  const uniqueKeys = [...removed, ...added].filter(isUnique).map(({ key }) => key);
  if (uniqueKeys.length > 0) {
    const ids = await readLeniently(tx, uniqueKeys);
    const owners = new Map(uniqueKeys.map((key, at) => [key, ids[at]]));
    // A record that an index build has not reached can have a value that another record owns.
    removed = removed.filter((entry) => !isUnique(entry) || owners.get(entry.key) === entry.id);
    for (const { key } of removed) owners.delete(key);
    for (const entry of added) if (isUnique(entry)) claim(owners, entry);
  }
  if (probe !== undefined) {
    // The read keeps the transaction from ending meanwhile if the caller has not awaited this call.
    const [refusal] = await Promise.all([probe, tx.get(layout.definitionKey)]);
    if (refusal !== undefined && changes.some(({ text }) => text !== undefined)) throw refusal;
  }

  let written = 0;
  try {
    for (const { text } of changes) {
      write(tx, keys[written] as string, text);
      written += 1;
    }
  } catch (error) {
    // One record is too large for the store. Those before it must not stay without their entries.
    while (--written >= 0) write(tx, keys[written] as string, replaced[written]);
    throw error;
  }
  for (const { key } of removed) tx.delete(key);
  for (const { key, id } of added) tx.put(key, id);
  return replaced;
}

export function duplicateKey({ layout }: Context, id: string): CollectionError {
  const message = `${layout.describe(id)} already exists; use put() to replace it`;
  return new CollectionError("COLLECTION_DUPLICATE", message, { key: keyOf(id), value: keyOf(id) });
}

function changedEntries(
  indexes: readonly IndexLayout[],
  changes: readonly RecordChange[],
  replaced: Replaced,
): { removed: Entry[]; added: Entry[] } {
  const removed: Entry[] = [];
  const added: Entry[] = [];
  if (indexes.length === 0) return { removed, added };
  for (const [at, change] of changes.entries()) {
    const { id } = change;
    const old = dataOf(replaced[at]);
    for (const index of indexes) {
      const before = index.entriesOfStored(old, id);
      const after = change.text === undefined ? [] : index.entriesOf(change.data, id);
      for (const key of without(before, after)) removed.push({ key, id, index });
      for (const key of without(after, before)) added.push({ key, id, index });
    }
  }
  return { removed, added };
}

function without(keys: string[], others: string[]): string[] {
  if (keys.length === 0 || others.length === 0) return keys;
  const excluded = new Set(others);
  return keys.filter((key) => !excluded.has(key));
}

function isUnique({ index }: Entry): boolean {
  return index.stored.unique;
}

function claim(owners: Map<string, string | undefined>, { key, id, index }: Entry): void {
  const owner = owners.get(key);
  if (owner !== undefined && owner !== id) throw index.duplicate(key, owner);
  owners.set(key, id);
}

function write(tx: TextTransaction, key: string, text: string | undefined): void {
  if (text === undefined) tx.delete(key);
  else tx.put(key, text);
}
