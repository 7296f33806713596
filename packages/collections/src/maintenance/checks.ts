/**
 * Compares some records with their index entries, or some entries with their records, in one
 * transaction. Building an index is the same work as repairing its missing entries.
 */
import type { Definition } from "../format/definition.js";
import { SEPARATOR } from "../format/key-values.js";
import { dataOf, type IndexLayout } from "../format/layout.js";
import type { Problem } from "../model/api.js";
import { show } from "../model/errors.js";
import { type Context, readLeniently, type TextTransaction } from "../records/context.js";
import { messageOf } from "../records/record-codec.js";

export interface Check {
  readonly context: Context;
  readonly tx: TextTransaction;
  /** Whether to write missing entries and delete stale ones. They are reported either way. */
  readonly repairs: boolean;
}

interface Expected {
  readonly key: string;
  readonly id: string;
  readonly index: IndexLayout;
}

/** @param checkText throws for a record that is invalid in other ways than for its indexes */
export async function checkRecords(
  check: Check,
  indexes: readonly IndexLayout[],
  keys: readonly string[],
  checkText?: (text: string, id: string) => void,
): Promise<Problem[]> {
  const { context, tx } = check;
  const { layout } = context;
  const problems: Problem[] = [];
  const expected: Expected[] = [];
  const texts = await readLeniently(tx, keys);
  for (const [at, storedKey] of keys.entries()) {
    const text = texts[at];
    if (text === undefined) continue;
    const [id, data] = [storedKey.slice(layout.recordPrefix.length), dataOf(text)];
    const reportingErrors = (work: () => void): void => {
      try {
        work();
      } catch (error) {
        const message = `${layout.describe(id)}: ${messageOf((error as Error).cause ?? error)}`;
        problems.push({ type: "invalid-record", storedKey, message });
      }
    };
    reportingErrors(() => checkText?.(text, id));
    for (const index of indexes) {
      reportingErrors(() => {
        for (const key of index.entriesOf(data, id)) expected.push({ key, id, index });
      });
    }
  }
  return problems.concat(await checkExpected(check, expected));
}

async function checkExpected(check: Check, expected: readonly Expected[]): Promise<Problem[]> {
  const { context, tx, repairs } = check;
  const { layout } = context;
  const problems: Problem[] = [];
  const stored = await readLeniently(
    tx,
    expected.map(({ key }) => key),
  );
  const written = new Map<string, string>();
  for (const [at, { key, id, index }] of expected.entries()) {
    const owner = written.get(key) ?? stored[at];
    if (owner === id) continue;
    const [ownerText] = owner ? await readLeniently(tx, [layout.recordPrefix + owner]) : [];
    if (owner && index.entriesOfStored(dataOf(ownerText), owner).includes(key)) {
      const error = index.duplicate(key, owner);
      const message = `${layout.describe(id)} is a duplicate: ${error.message}`;
      problems.push({ type: "duplicate", storedKey: layout.recordPrefix + id, message });
      continue;
    }
    if (repairs) tx.put(key, id);
    written.set(key, id);
    const message = `${layout.describe(id)} is missing from index "${index.stored.name}"`;
    problems.push({ type: "missing-entry", storedKey: key, message });
  }
  return problems;
}

export async function checkEntries(
  { context: { layout }, tx, repairs }: Check,
  definition: Definition,
  keys: readonly string[],
): Promise<Problem[]> {
  const ids = await readLeniently(tx, keys);
  const texts = await readLeniently(
    tx,
    // An entry that was overwritten can hold text that is too long for a key.
    ids.map((id = "") => layout.recordPrefix + id.slice(0, 4096)),
  );
  const problems: Problem[] = [];
  for (const [at, key] of keys.entries()) {
    const id = ids[at];
    const indexId = key.split(SEPARATOR)[2] ?? "";
    if (id === undefined || definition.stored.dropped.includes(indexId)) continue;
    const index = definition.indexes.find(({ stored }) => stored.id === indexId);
    if (index?.entriesOfStored(dataOf(texts[at]), id).includes(key) === true) continue;
    if (repairs) tx.delete(key);
    const message = `the index entry ${show(key)} matches no record`;
    problems.push({ type: "stale-entry", storedKey: key, message });
  }
  return problems;
}
