/**
 * Handles a key that finds no record because the schema would have stored it in another form, as
 * `z.coerce.number()` stores "7" as 7. A read then tries the stored form. An update or deletion is
 * refused if a record has that form.
 *
 * The stored form is what the field's own schema returns for the key. A *fallback*, which a schema
 * returns for any invalid value, is not a form of the key.
 */
import { attempt, isSameJson, outputOf, schemasAt, usesFallbackAt } from "@titan/kv-common";
import { encodePart } from "../../format/key-values.js";
import { keyOf } from "../../format/layout.js";
import { stepsOf } from "../../format/path-steps.js";
import type { RecordOptions } from "../../model/api.js";
import { CollectionError, show } from "../../model/errors.js";
import type { Context } from "../context/context.js";
import { keyForms } from "../context/key-forms.js";
import type { Scope } from "../context/scopes.js";
import { readRecord } from "./upgrading-reads.js";

type OnMiss<R> = (key: unknown, options: RecordOptions | undefined) => Promise<R>;

/** Returns the handlers that reads and writes call when a primary key finds no record. */
export function coercedKeys(
  context: Context,
  scope: Scope,
): { getCoerced: OnMiss<unknown>; refuseCoerced: OnMiss<void> } {
  const { layout } = context;
  const { toStored } = keyForms(context);
  const find: OnMiss<{ id: string; text: string } | undefined> = async (key, options) => {
    const output = fieldOutput(context, layout.keyPath, key);
    if (output === undefined) return undefined;
    // A record from before the schema may be stored under a key of the other type.
    const older = isNumeric(output) ? String(output) : Number(output);
    const isRead = !Number.isNaN(older) && fieldOutput(context, layout.keyPath, older) === output;
    for (const other of isRead ? [output, older] : [output]) {
      if (isSameJson(other, key) || (typeof other !== "string" && !isNumeric(other))) continue;
      if (other === toStored(key) || toStored(other) !== other) continue;
      const id = layout.idOf(other);
      const text = await scope.get(layout.recordPrefix + id, options);
      if (text !== undefined) return { id, text };
    }
    return undefined;
  };
  return {
    async getCoerced(key, options) {
      const found = await find(key, options);
      return found && readRecord(context, scope, found, options);
    },
    // A write is ordered under the key that it was called with. Redirecting it to another record
    // would break the order of that record's writes, so it is refused.
    async refuseCoerced(key, options) {
      const found = await find(key, options);
      if (found === undefined) return;
      throw keyChanged(context, key, found.id, "change or delete");
    },
  };
}

/**
 * Refuses to watch a key that has no record and that the schema would always convert to another
 * form, since such a watch would never fire.
 */
export async function checkWatchedKey(
  context: Context,
  scope: Scope,
  key: unknown,
  options: RecordOptions,
): Promise<void> {
  const { layout } = context;
  const [stored] = coerced(context, [layout.keyPath], [key]) ?? [];
  if (typeof stored !== "string" && !isNumeric(stored)) return;
  // With a codec, the schema's output need not be the stored form, and then proves nothing.
  const { toStored } = keyForms(context);
  if (toStored(stored) !== stored) return;
  if (
    (await scope.get(layout.recordPrefix + layout.lookupId(toStored(key)), options)) === undefined
  )
    throw keyChanged(context, key, layout.idOf(stored), "watch");
}

function isNumeric(key: unknown): key is number | bigint {
  return typeof key === "bigint" || Number.isFinite(key);
}

function keyChanged({ layout }: Context, key: unknown, id: string, verb: string): CollectionError {
  const stored = keyOf(id);
  const message = `the schema stores the primary key ${show(key)} as ${show(stored)}; pass that to ${verb} ${layout.describe(id)}`;
  return new CollectionError("COLLECTION_KEY_CHANGED", message, { key: stored });
}

/** @returns what a write would store for these values of fields, if that differs from them */
export function coerced(
  context: Context,
  paths: readonly string[],
  values: readonly unknown[],
): unknown[] | undefined {
  const outputs = values.map((value, at) => fieldOutput(context, paths[at] ?? "", value) ?? value);
  const partOf = (value: unknown): unknown => attempt(() => encodePart(value, ""));
  return outputs.some((output, at) => partOf(output) !== partOf(values[at])) ? outputs : undefined;
}

/**
 * The output of a field's schema for a value. It is undefined if the schema does not expose the
 * field, if the value is invalid, or if no key can hold the output.
 */
export function fieldOutput({ codec }: Context, path: string, value: unknown): unknown {
  if (codec.schema === undefined || value === null) return undefined;
  for (const field of schemasAt(codec.schema, stepsOf(path))) {
    const output = outputOf(field, value);
    if (attempt(() => encodePart(output, "") && !usesFallbackAt(field, value, []))) return output;
  }
  return undefined;
}
