/**
 * Makes generated values stable across reads. A migration, or the schema's default for an indexed
 * field, may generate a value such as a random ID or the current time. Until that value is stored, each
 * read would return a different one, and the record is called *provisional*. A read therefore stores
 * such a record before returning it.
 */
import { attempt, contentOf } from "@titan/kv-common";
import { lacks } from "../../format/defaults.js";
import { dataOf, keyOf } from "../../format/layout.js";
import type { RecordOptions } from "../../model/api.js";
import { CollectionError } from "../../model/errors.js";
import {
  type Context,
  isReadOnly,
  learnVersions,
  readLeniently,
  type TextTransaction,
  warnOnce,
} from "../context/context.js";
import type { Scope } from "../context/scopes.js";
import { decodeShown } from "../context/varying-defaults.js";
import { showsCurrentTime } from "../guesses/current-times.js";
import { fillDefaults, migrateRecords, type Replaced } from "./writes.js";

type Fields = Record<string, unknown>;

/**
 * Whether a read has to store the record first. A record that lacks only named migrations always
 * counts, so that those need not run twice to see whether they generate values.
 */
export function isProvisional(context: Context, text: string, id: string): boolean {
  return context.codec.lacksOnlyNamed(text) || hasGeneratedValues(context, text, id);
}

/**
 * Whether the record may lack an indexed default. Finding a field's name in the text is not enough
 * for a known default, since another array item may still lack the field.
 */
function mayLackDefault({ indexed }: Context, text: string): boolean {
  if (indexed.names.some((name) => !text.includes(name))) return true;
  if (indexed.filled.length === 0) return false;
  const data = attempt(() => dataOf(text));
  return indexed.filled.some((path) => lacks(data, path));
}

function hasGeneratedValues(context: Context, text: string, id: string): boolean {
  if (!context.codec.lacksMigrations(text)) {
    if (!mayLackDefault(context, text)) return false;
    if (!fillDefaults(context, dataOf(text))) return false;
    warnOfUnknownDefault(context, text, id);
  }
  return generatedFields(context, text, id).length > 0;
}

/** The top-level fields that differ between two reads, or seem to hold the current time. */
function generatedFields({ codec }: Context, text: string, id: string): string[] {
  const isNow = (shown: string = ""): boolean =>
    !codec.lacksOnlyNamed(text) && showsCurrentTime(shown, text);
  try {
    const read = (): Fields => codec.toData(codec.decode(text, id)) as Fields;
    const [first, second] = [read(), read()];
    return Object.keys(first).filter((name) => {
      const shown = JSON.stringify(first[name]);
      return shown !== JSON.stringify(second[name]) || isNow(shown);
    });
  } catch {
    // The read itself reports a record that does not fit.
    return [];
  }
}

/**
 * Warns if the record gets an indexed default that the definition does not list. Opening can miss a
 * default that the schema does not describe; see `findDefaults`.
 */
function warnOfUnknownDefault(context: Context, text: string, id: string): void {
  const known = context.definitions.last?.stored.indexes.flatMap(({ defaults = [] }) => defaults);
  const unknown = context.indexed.paths.filter((path) => known?.includes(path) === false);
  if (!fillDefaults(context, dataOf(text), unknown)) return;
  const message = `${context.layout.describe(id)} gets an indexed value from a default that is not stored, so queries can miss it; call build()`;
  warnOnce(context, "default", message);
}

/** Brings records up to date if the program may write, and returns their texts before and after. */
export function storeGenerated(
  context: Context,
  scope: Scope,
  ids: readonly string[],
  options: RecordOptions | undefined,
): Promise<[before: Replaced, after: Replaced]> {
  const keys = ids.map((id) => context.layout.recordPrefix + id);
  const store = async (tx: TextTransaction): Promise<[Replaced, Replaced]> => {
    const before = await readLeniently(tx, keys);
    await migrateRecords(context, tx, ids, {}, before);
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
 * Decodes a record after {@link storeGenerated}, which may have been unable to store it. An
 * unstored value of a migration is an error. An unstored default only causes a warning, because
 * release 0.3.0 returned such records.
 */
export function decodeSettled(context: Context, text: string, id: string): unknown {
  if (hasGeneratedValues(context, text, id)) {
    const message = `${context.layout.describe(id)} lacks a generated value, which cannot be stored because this reader may not write or the record does not fit an index; call build() in a program that may write, or replace the record`;
    if (context.codec.lacksMigrations(text))
      throw new CollectionError("COLLECTION_DECODE_FAILED", message, { key: keyOf(id) });
    warnOnce(context, "provisional", message);
  }
  return context.codec.decode(text, id);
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
  if (!isProvisional(context, text, id)) return decodeShown(context, text, id);
  return storeGenerated(context, scope, [id], options).then(([[before], [stored]]) => {
    if (stored === undefined) return context.codec.decode(text, id);
    const current = decodeSettled(context, stored, id) as Fields;
    if (before === text) return current;
    const read = context.codec.decode(text, id) as Fields;
    const generated = generatedFields(context, text, id).map((name) => [name, current[name]]);
    const record: unknown = { ...read, ...Object.fromEntries(generated) };
    return contentOf(record) === contentOf(current) ? current : record;
  });
}
