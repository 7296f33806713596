/** One step of a check: finds out what migrating some records would do, and leaves them as they are. */
import type { Definition } from "../format/definition.js";
import { SEPARATOR } from "../format/key-values.js";
import { dataOf, IndexLayout } from "../format/layout.js";
import type { Problem } from "../model/api.js";
import { isCollectionError } from "../model/errors.js";
import { type Entry, readOwners, without } from "../records/changes.js";
import { claimKey, readClaims } from "../records/claims.js";
import { type Context, readLeniently, type TextTransaction } from "../records/context.js";
import { currentData, problemOf, updatedRecord } from "../records/writes.js";
import { missingIndexes } from "./index-changes.js";

const encoder = new TextEncoder();

export interface Trial {
  readonly problems: Problem[];
  /** The IDs of the indexes in which the records would get other entries. */
  readonly changed: Set<string>;
}

export async function tryMigrations(
  context: Context,
  tx: TextTransaction,
  keys: readonly string[],
  definition: Definition,
  checkId: string,
): Promise<Trial> {
  const { layout, codec } = context;
  const added = missingIndexes(context, definition).map((index, at) => {
    const id = `${index.name}.${definition.stored.lastIndex + at + 1}`;
    return new IndexLayout(layout, { ...index, id, state: "building" });
  });
  const trial: Trial = { problems: [], changed: new Set() };
  const entries: Entry[] = [];
  const texts: string[] = [];
  for (const [at, text] of (await readLeniently(tx, keys)).entries()) {
    const [id, data] = [(keys[at] as string).slice(layout.recordPrefix.length), dataOf(text)];
    if (text === undefined || data === undefined) continue;
    try {
      codec.refuseOwnVersionField(data, id);
      const next = updatedRecord(context, text, id) ?? { text, data };
      texts.push(next.text);
      for (const index of [...definition.indexes, ...added]) {
        const [before, after] = [index.entriesOfStored(data, id), index.entriesOf(next.data, id)];
        const gained = without(after, before);
        if (gained.length + without(before, after).length > 0) trial.changed.add(index.stored.id);
        for (const key of index.stored.state === "ready" ? gained : after)
          entries.push({ key, id, index });
      }
    } catch (error) {
      if (!isCollectionError(error)) throw error;
      trial.problems.push(problemOf(context, id, error));
    }
  }
  const unique = entries.filter(({ index }) => index.stored.unique);
  for (const problem of await claim(context, tx, checkId, unique)) trial.problems.push(problem);
  // Only a write shows whether the store accepts the largest key and record.
  const start = layout.checkKey(checkId) + SEPARATOR;
  const padding = Math.max(0, mostBytes(entries.map(({ key }) => key)) - mostBytes([start]));
  tx.put(start + "-".repeat(padding), "");
  tx.put(start, "-".repeat(mostBytes(texts)));
  return trial;
}

/** Claims the unique values that the records would get, and returns those that others have. */
async function claim(
  context: Context,
  tx: TextTransaction,
  checkId: string,
  entries: readonly Entry[],
): Promise<Problem[]> {
  // Records are migrated in steps, so a value must be free before its owner has been migrated.
  const [owners, claims] = await Promise.all([
    readOwners(context, tx, entries),
    readClaims(context, tx, checkId, entries),
  ]);
  const findClaimant = async ({ key, id, index }: Entry, ids: string[]): Promise<string> => {
    for (const other of without(ids, [id])) {
      const [text] = await readLeniently(tx, [context.layout.recordPrefix + other]);
      const data = currentData(context, text, other);
      if (index.entriesOfStored(data, other).includes(key)) return other;
    }
    return id;
  };
  const problems: Problem[] = [];
  for (const entry of entries) {
    const { key, id, index } = entry;
    const claimed = claimKey(context, checkId, entry);
    const ids = claims.get(claimed) as string[];
    const stored = owners.get(key) ?? id;
    const owner = stored === id ? await findClaimant(entry, ids) : stored;
    owners.set(key, owner);
    if (owner !== id) problems.push(problemOf(context, id, index.duplicate(key, id, owner)));
    else if (!ids.includes(id)) {
      ids.push(id);
      tx.put(claimed, JSON.stringify(ids));
    }
  }
  return problems;
}

function mostBytes(texts: readonly string[]): number {
  let most = 0;
  for (const text of texts) {
    if (3 * text.length > most) most = Math.max(most, encoder.encode(text).length);
  }
  return most;
}
