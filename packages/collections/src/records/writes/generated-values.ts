/**
 * Makes generated values stable across reads. A migration, or the schema's default for a field, may
 * generate a value such as a random ID or the current time. Until that value is stored, each read
 * would return a different one, and the record is called *provisional*. A read therefore stores such
 * a record before returning it, and fails if it cannot.
 */
import { attempt, contentOf, storedKindsAt } from "@titan/kv-common";
import { fieldsReadBy } from "../../format/conditions.js";
import { pathsAlong, stepsOf } from "../../format/defaults.js";
import { dataOf, keyOf } from "../../format/layout.js";
import type { RecordOptions } from "../../model/api.js";
import { CollectionError, show } from "../../model/errors.js";
import { type AddedValue, valueAt } from "../codec/added-values.js";
import type { EncodedRecord } from "../codec/record-codec.js";
import { toFieldPath } from "../codec/stripped-fields.js";
import {
  type Context,
  isReadOnly,
  learnVersions,
  readLeniently,
  type TextTransaction,
} from "../context/context.js";
import { showsCurrentTime } from "../context/current-times.js";
import { awaitNextMillisecond, decodeWithDefaults } from "../context/generated-defaults.js";
import { type Scope, storeScope } from "../context/scopes.js";
import { migrateRecords, type Replaced } from "./writes.js";

type Fields = Record<string, unknown>;

/**
 * Decodes a record, or returns `undefined` if a read has to store it first. That is always so if it
 * lacks a migration, which avoids running that twice to see whether it generates values.
 * @param data the parsed text, if the caller has it and does not use it afterwards
 */
export function decodeIfSettled(
  context: Context,
  text: string,
  id: string,
  data?: unknown,
): unknown {
  if (context.codec.lacksMigrations(text)) return undefined;
  const { record, added, generated } = decodeWithDefaults(context, text, id, data);
  if (added.length > 0) refuseUnknownDefault(context, id, added);
  return generated.length === 0 ? record : undefined;
}

/**
 * Refuses a record whose indexed default was missed by opening, which happens if the schema does
 * not describe it; see `findDefaults`.
 */
function refuseUnknownDefault(
  { codec, definitions, indexed, layout }: Context,
  id: string,
  added: readonly AddedValue[],
): void {
  for (const { path, value } of added) {
    const field = toFieldPath(path);
    if (value === null || !indexed.paths.includes(field) || indexed.filled.includes(field))
      continue;
    const index = definitions.last?.stored.indexes.find(
      (one) => pathsAlong(fieldsReadBy(one)).includes(field) && !one.defaults?.includes(field),
    );
    if (index === undefined || index.state === "building") continue;
    // A writer that leaves out a derived field has marked the record, so queries do find it.
    const kinds = codec.schema && index.derived ? storedKindsAt(codec.schema, stepsOf(field)) : [];
    if (kinds.includes("derived")) continue;
    const message = `${layout.describe(id)} gets ${show(field)} from a default that is not stored, so the index ${show(index.name)} lacks such records; call build() in a program that may write`;
    const details = { index: index.name, key: keyOf(id) };
    throw new CollectionError("COLLECTION_INDEX_NOT_READY", message, details);
  }
}

/** The top-level fields that another read of the record might not repeat. */
function generatedFields(context: Context, text: string, id: string): string[] {
  const { codec } = context;
  if (!codec.lacksMigrations(text))
    return decodeWithDefaults(context, text, id).generated.map(([name]) => name as string);
  const read = (): Fields => codec.toData(codec.decode(text, id)) as Fields;
  const first = read();
  // A migration that reads the clock repeats its result within one millisecond.
  if (showsCurrentTime(JSON.stringify(first), text)) awaitNextMillisecond(context);
  const second = read();
  return Object.keys(first).filter(
    (name) => JSON.stringify(first[name]) !== JSON.stringify(second[name]),
  );
}

/** The record with its generated defaults, if it has all migrations and lacks such a default. */
export function withGeneratedDefaults(
  context: Context,
  text: string | undefined,
  id: string,
): EncodedRecord | undefined {
  const { codec } = context;
  if (text === undefined || !codec.hasSchema || codec.lacksMigrations(text)) return undefined;
  const { record, generated } = decodeWithDefaults(context, text, id);
  if (generated.length === 0) return undefined;
  // A schema may return what it cannot read back, and such a record has to stay as it is.
  return attempt(() => {
    const [data, asRead] = [dataOf(text), codec.toData(record)];
    for (const path of generated) {
      const parent = valueAt(data, path.slice(0, -1)) as object;
      Reflect.set(parent, path.at(-1) as string, valueAt(asRead, path));
    }
    const completed = JSON.stringify(data);
    return { id, data, text: completed, output: codec.decode(completed, id) };
  });
}

/** Brings records up to date if the program may write, and returns their texts before and after. */
export function storeGenerated(
  context: Context,
  scope: Scope,
  ids: readonly string[],
  options: RecordOptions | undefined,
): Promise<[before: Replaced, after: Replaced]> {
  if (scope.live)
    return storeGenerated(context, storeScope(context), ids, { ...options, independent: true });
  const keys = ids.map((id) => context.layout.recordPrefix + id);
  const store = async (tx: TextTransaction): Promise<[Replaced, Replaced]> => {
    const before = await readLeniently(tx, keys);
    await migrateRecords(context, tx, ids, {}, before);
    await migrateRecords(context, tx, ids, { update: withGeneratedDefaults });
    return [before, await readLeniently(tx, keys)];
  };
  return scope
    .transaction((tx) => scope.exclusively(tx, store), { ...options, independent: true })
    .catch(async (error: unknown) => {
      if (!isReadOnly(error)) throw error;
      const texts = await scope.getMany(keys, options);
      return [texts, texts];
    });
}

/**
 * Decodes a record after {@link storeGenerated}, which may have been unable to store it.
 * @throws CollectionError `COLLECTION_DECODE_FAILED` if a generated value is still not stored
 */
export function decodeSettled(context: Context, text: string, id: string): unknown {
  const settled = decodeIfSettled(context, text, id);
  if (settled !== undefined) return settled;
  const record = context.codec.decode(text, id);
  // An output that JSON cannot represent must not make the read fail.
  const [name] = attempt(() => generatedFields(context, text, id)) ?? [];
  if (name === undefined) return record;
  throw notStored(context, text, id, name);
}

function notStored(context: Context, text: string, id: string, field: string): CollectionError {
  const advice = context.codec.lacksMigrations(text)
    ? "call build() in a program that may write, or replace the record"
    : `read it in a program that may write, or store all defaults by the migration { name: "store-defaults", up: (record) => record, olderVersions: "allow" }`;
  const message = `${context.layout.describe(id)} lacks a generated value for ${show(field)}, which cannot be stored because this call may not write or the record does not fit an index; ${advice}`;
  return new CollectionError("COLLECTION_DECODE_FAILED", message, { key: keyOf(id) });
}

type Stored = { readonly text: string; readonly id: string };

/** Decodes a record that was read by its primary key. The result may be a promise. */
export function readRecord(
  context: Context,
  scope: Scope,
  row: Stored,
  options: RecordOptions | undefined,
): unknown {
  if (!context.codec.hasUnknownVersion(row.text)) return readSettled(context, scope, row, options);
  return scope.get(context.layout.definitionKey, options).then((definition) => {
    learnVersions(context, definition);
    return readSettled(context, scope, row, options);
  });
}

/**
 * Decodes a record, and stores it first if it is provisional. If another write has changed it
 * meanwhile, the result has the fields of `text`, with the generated values that are now stored.
 */
function readSettled(
  context: Context,
  scope: Scope,
  { text, id }: Stored,
  options: RecordOptions | undefined,
): unknown {
  const settled = decodeIfSettled(context, text, id);
  if (settled !== undefined) return settled;
  return storeGenerated(context, scope, [id], options).then(([[before], [stored]]) => {
    if (stored === undefined) return context.codec.decode(text, id);
    const current = decodeSettled(context, stored, id) as Fields;
    if (before === text) return current;
    const read = context.codec.decode(text, id) as Fields;
    const names = attempt(() => generatedFields(context, text, id)) ?? [];
    const generated = names.map((name) => [name, current[name]]);
    const record: unknown = { ...read, ...Object.fromEntries(generated) };
    return contentOf(record) === contentOf(current) ? current : record;
  });
}
