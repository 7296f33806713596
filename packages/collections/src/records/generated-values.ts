/**
 * A migration or an indexed default may generate a value, such as an ID or the time. It is
 * *provisional* until it is stored, so reads store it before they show it.
 */
import { dataOf, keyOf } from "../format/layout.js";
import type { RecordOptions } from "../model/api.js";
import { CollectionError } from "../model/errors.js";
import {
  type Context,
  isReadOnly,
  readLeniently,
  type TextTransaction,
  warnOnce,
} from "./context.js";
import type { Scope } from "./scopes.js";
import { fillDefaults, migrateRecords, type Replaced } from "./writes.js";

type Fields = Record<string, unknown>;

const TIMES = /\d{4}-\d\d-\d\dT[\d:.]+Z|\d{10,13}/g;

/** The dates in a text, and the numbers that could be seconds or milliseconds since 1970. */
function timesIn(text = ""): number[] {
  return (text.match(TIMES) ?? []).map((time) =>
    time.includes("T") ? Date.parse(time) : Number(time.padEnd(13, "0")),
  );
}

export function isProvisional(context: Context, text: string, id: string): boolean {
  const { codec, indexed } = context;
  if (!codec.lacksMigrations(text)) {
    if (indexed.names.every((name) => text.includes(name))) return false;
    if (!fillDefaults(context, dataOf(text))) return false;
    warnOfUnknownDefault(context, text, id);
  }
  return generatedFields(context, text, id).length > 0;
}

/** The fields that differ between two reads, or show a current time that is not stored. */
function generatedFields({ codec }: Context, text: string, id: string): string[] {
  const stored = timesIn(text).flatMap((ms) => [ms, ms - (ms % 1000)]);
  const isNow = (ms: number): boolean => Math.abs(ms - Date.now()) < 2000 && !stored.includes(ms);
  try {
    const [first, second] = [codec.decode(text, id), codec.decode(text, id)] as [Fields, Fields];
    return Object.keys(first).filter((name) => {
      const shown = JSON.stringify(first[name]);
      return shown !== JSON.stringify(second[name]) || timesIn(shown).some(isNow);
    });
  } catch {
    // The read itself reports a record that does not fit.
    return [];
  }
}

/** Opening can miss a default that the schema does not describe; see `findDefaults`. */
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

/** Decodes a record after {@link storeGenerated}. Release 0.3.0 showed a provisional default, so that only warns. */
export function decodeSettled(context: Context, text: string, id: string): unknown {
  if (isProvisional(context, text, id)) {
    const message = `${context.layout.describe(id)} lacks a generated value, which cannot be stored because this reader may not write or the record does not fit an index; call build() in a program that may write, or replace the record`;
    if (context.codec.lacksMigrations(text))
      throw new CollectionError("COLLECTION_DECODE_FAILED", message, { key: keyOf(id) });
    warnOnce(context, "provisional", message);
  }
  return context.codec.decode(text, id);
}

/** Decodes `text` with its generated values as stored, even if a later write has changed other fields. */
export function readRecord(
  context: Context,
  scope: Scope,
  { text, id }: { readonly text: string; readonly id: string },
  options: RecordOptions | undefined,
): unknown {
  if (!isProvisional(context, text, id)) return context.codec.decode(text, id);
  return storeGenerated(context, scope, [id], options).then(([[before], [stored]]) => {
    if (stored === undefined) return context.codec.decode(text, id);
    const current = decodeSettled(context, stored, id) as Fields;
    if (before === text) return current;
    const read = context.codec.decode(text, id) as Fields;
    const generated = generatedFields(context, text, id).map((name) => [name, current[name]]);
    const record: unknown = { ...read, ...Object.fromEntries(generated) };
    return JSON.stringify(record) === JSON.stringify(current) ? current : record;
  });
}
