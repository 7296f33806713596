/** An import replaces whole records, so it would remove each stored field that its file lacks. */

import type { StoredKey, StoredRecord } from "@titan/collections";
import { hasFields } from "@titan/kv-common";
import { excerpt, InputError, type Position } from "@titan/kv-common/import";
import { describeRecord, type RecordContext } from "./open.js";

/** The names of the objects around a field, and its own. */
type Path = readonly string[];

export interface Replacement {
  readonly key: StoredKey;
  /** The fields that the file has for the record, even if their cells are empty. */
  readonly given: readonly Path[];
  readonly at: Position;
}

/** The innermost fields of a record. An empty object is a stated value, as an empty cell is. */
export function pathsIn(record: StoredRecord): Path[] {
  return Object.entries(record).flatMap(([name, value]) => {
    const inner = hasFields(value) ? pathsIn(value) : [];
    return inner.length === 0 ? [[name]] : inner.map((path) => [name, ...path]);
  });
}

/** @throws InputError for the first of the replacements that would remove a field */
export async function refuseLostFields(
  context: RecordContext,
  replacements: readonly Replacement[],
): Promise<void> {
  const stored = await readRecords(
    context,
    replacements.map(({ key }) => key),
  );
  for (const [position, { key, given, at }] of replacements.entries()) {
    const [lost] = lostFields(stored[position] ?? {}, given);
    if (lost === undefined) continue;
    throw new InputError(
      `the ${describeRecord(context.collection, key)} would lose its field ${excerpt(lost)}, which the file lacks; ` +
        "add it to the file, change single fields with 'records patch', or pass --replace to remove such fields",
      at,
    );
  }
}

/** A damaged record counts as missing, since the import may be meant to replace it. */
async function readRecords(
  context: RecordContext,
  keys: readonly StoredKey[],
): Promise<(StoredRecord | undefined)[]> {
  try {
    return await context.collection.getMany(keys, context.call);
  } catch (error) {
    if ((error as { code?: string }).code !== "COLLECTION_DECODE_FAILED") throw error;
    if (keys.length === 1) return [undefined];
    return (await Promise.all(keys.map((key) => readRecords(context, [key])))).flat();
  }
}

function* lostFields(stored: StoredRecord, given: readonly Path[]): Generator<string> {
  for (const [name, value] of Object.entries(stored)) {
    const inner = given.filter(([first]) => first === name).map((path) => path.slice(1));
    if (inner.length === 0) yield name;
    else if (value === null || inner.some((path) => path.length === 0)) continue;
    else if (!hasFields(value)) yield name;
    else for (const lost of lostFields(value, inner)) yield `${name}.${lost}`;
  }
}
