/**
 * Compares some records with their index entries, or some entries with their records, in one
 * transaction. Building an index is the same work as repairing its missing entries.
 */
import type { Definition } from "../format/definition.js";
import { SEPARATOR } from "../format/key-values.js";
import { dataOf, type IndexLayout, keyOf } from "../format/layout.js";
import type { Problem } from "../model/api.js";
import { messageOf, show } from "../model/errors.js";
import { type Context, readLeniently, type TextTransaction } from "../records/context.js";
import { toJsonData } from "../records/json-data.js";
import { type Entry, readOwners, staleEntries, without } from "../records/writes.js";

export interface Check {
  readonly context: Context;
  readonly tx: TextTransaction;
  /** `verify` only reports. `build` does not report records that merely do not fit the schema. */
  readonly mode: "build" | "verify" | "rebuild";
}

export async function checkRecords(
  { context, tx, mode }: Check,
  indexes: readonly IndexLayout[],
  keys: readonly string[],
): Promise<Problem[]> {
  const { layout, codec, declared } = context;
  const problems: Problem[] = [];
  const expected: Entry[] = [];
  for (const [at, text] of (await readLeniently(tx, keys)).entries()) {
    if (text === undefined) continue;
    const storedKey = keys[at] as string;
    const [id, data] = [storedKey.slice(layout.recordPrefix.length), dataOf(text)];
    const report = (error: unknown): void => {
      const message = `${layout.describe(id)}: ${messageOf((error as Error).cause ?? error)}`;
      problems.push({ type: "invalid-record", storedKey, message });
    };
    let asRead: unknown;
    try {
      asRead = toJsonData(codec.decode(text, id));
      const actual = layout.idIn(data);
      if (actual !== id) throw new Error(`it contains the primary key ${show(keyOf(actual))}`);
    } catch (error) {
      if (mode !== "build") report(error);
    }
    for (const index of indexes) {
      try {
        const entries = index.entriesOf(data, id);
        for (const key of entries) expected.push({ key, id, index });
        const { name } = index.stored;
        if (!declared.some((one) => one.name === name)) continue;
        if (without(index.entriesOfStored(asRead, id), entries).length === 0) continue;
        report(
          `the schema gives it a value for index "${name}" that is not stored, such as a new default; store it with update(key, (record) => record)`,
        );
      } catch (error) {
        report(error);
      }
    }
  }
  const owners = await readOwners(context, tx, expected);
  for (const { key, id, index } of expected) {
    const owner = owners.get(key);
    if (owner === undefined) {
      if (mode !== "verify") tx.put(key, id);
      owners.set(key, id);
      const message = `${layout.describe(id)} is missing from index "${index.stored.name}"`;
      if (mode !== "build") problems.push({ type: "missing-entry", storedKey: key, message });
    } else if (owner !== id) {
      const { message } = index.duplicate(key, id, owner);
      problems.push({ type: "duplicate", storedKey: layout.recordPrefix + id, message });
    }
  }
  return problems;
}

export async function checkEntries(
  { context, tx, mode }: Check,
  { stored, indexes }: Definition,
  keys: readonly string[],
): Promise<Problem[]> {
  const entries: Entry[] = [];
  const stale: string[] = [];
  for (const [at, id] of (await readLeniently(tx, keys)).entries()) {
    const key = keys[at] as string;
    const indexId = key.split(SEPARATOR)[2] ?? "";
    if (id === undefined || stored.dropped.includes(indexId)) continue;
    const index = indexes.find((one) => one.stored.id === indexId);
    if (index === undefined) stale.push(key);
    else entries.push({ key, id, index });
  }
  for (const { key } of await staleEntries(context, tx, entries)) stale.push(key);
  return stale.map((storedKey) => {
    if (mode === "rebuild") tx.delete(storedKey);
    const message = `the index entry ${show(storedKey)} matches no record`;
    return { type: "stale-entry", storedKey, message };
  });
}
