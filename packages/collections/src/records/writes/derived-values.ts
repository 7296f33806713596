/**
 * Renews the indexed values that a schema derives from other fields, such as the words of a title.
 * They are stale after a writer without that schema has changed the record. Such a writer leaves a
 * marker (see `context/markers.ts`).
 */
import { attempt, hasFallbackAt, isSameJson } from "@titan/kv-common";
import { fieldsReadBy } from "../../format/conditions.js";
import { hasPlainItems } from "../../format/declared-defaults.js";
import { pathsAlong, remove, stepsOf } from "../../format/defaults.js";
import { dataOf, type IndexLayout, keyOf } from "../../format/layout.js";
import { CollectionError, messageOf } from "../../model/errors.js";
import { valueAt } from "../codec/added-values.js";
import { combine } from "../codec/migration-result.js";
import type { EncodedRecord } from "../codec/record-codec.js";
import type { Context } from "../context/context.js";
import { derives } from "../context/markers.js";

/**
 * The record with its current derived values, if that changes its entries and it fits the schema.
 * @throws CollectionError `COLLECTION_DECODE_FAILED` if fields that the schema hides would be lost
 */
export function withDerivedValues(
  context: Context,
  text: string,
  id: string,
  indexes: readonly IndexLayout[] = derivedIndexes(context),
): EncodedRecord | undefined {
  const { codec, layout } = context;
  const { schema } = codec;
  if (schema === undefined || indexes.length === 0) return undefined;
  const read = (stored: string): unknown => attempt(() => codec.toData(codec.decode(stored, id)));
  const [old, asRead] = [dataOf(text), read(text)];
  if (asRead === undefined) return undefined;
  // The value behind a fallback is the program's data, and must stay.
  const fields = indexes
    .filter((one) => one.entriesOfStored(old, id).join() !== one.entriesOfStored(asRead, id).join())
    .flatMap(({ stored }) => fieldsReadBy(stored))
    .filter((path) => path !== layout.keyPath && !hasFallbackAt(schema, stepsOf(path)));
  if (fields.length === 0) return undefined;

  // A stored value that the schema ignores is replaced as a whole, or removed if it is no longer derived.
  for (const field of fields) {
    const outer = field.replace(/\[\].*/, "");
    const steps = stepsOf(outer);
    for (const path of new Set([outer, field.replace(/(\[\])+$/, "")])) {
      const without = dataOf(text);
      remove(without, path);
      const other = read(JSON.stringify(without));
      if (other !== undefined && isSameJson(valueAt(other, steps), valueAt(asRead, steps)))
        remove(old, path);
    }
  }
  const paths = pathsAlong(fields);
  try {
    const data = combine(old, asRead, {
      converts: (path) => paths.includes(path),
      addsDefaults: (path) => path === "",
      keepsPlaces: (path) => hasPlainItems(schema, path),
    });
    return { id, data, text: JSON.stringify(data), output: undefined };
  } catch (cause) {
    const message = `the derived values of ${layout.describe(id)} cannot be stored: ${messageOf(cause)}`;
    throw new CollectionError("COLLECTION_DECODE_FAILED", message, { key: keyOf(id), cause });
  }
}

function derivedIndexes(context: Context): IndexLayout[] {
  return context.definitions.last?.indexes.filter(({ stored }) => derives(context, stored)) ?? [];
}
