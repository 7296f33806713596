/**
 * A migration or an indexed default may generate a value, such as an ID or the time. It is
 * *provisional* until it is stored, so reads store it before they show it.
 */
import { dataOf, keyOf } from "../format/layout.js";
import type { RecordOptions } from "../model/api.js";
import { CollectionError } from "../model/errors.js";
import { type Context, isReadOnly, type TextTransaction, warnOnce } from "./context.js";
import type { Scope } from "./scopes.js";
import { fillDefaults, migrateRecords } from "./writes.js";

const TIMES = /\d{4}-\d\d-\d\dT[\d:.]+Z|\d{10,13}/g;

export function isProvisional(context: Context, text: string, id: string): boolean {
  const { codec, indexed } = context;
  const lacksField = codec.hasSchema && !indexed.names.every((name) => text.includes(name));
  if (!codec.lacksMigrations(text)) {
    if (!lacksField || !fillDefaults(context, dataOf(text))) return false;
    warnOfUnknownDefault(context, text, id);
  }
  // Two reads may see the same time.
  const isNow = (time: string): boolean =>
    !text.includes(time) &&
    [Date.parse(time), +time, +time * 1000].some((ms) => Math.abs(ms - Date.now()) < 2000);
  try {
    const shown = JSON.stringify(codec.decode(text, id));
    return (
      shown !== JSON.stringify(codec.decode(text, id)) || (shown.match(TIMES) ?? []).some(isNow)
    );
  } catch {
    // The read itself reports a record that does not fit.
    return false;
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

/** Brings records up to date if the program may write, and returns their texts. */
export function storeGenerated(
  context: Context,
  scope: Scope,
  ids: readonly string[],
  options: RecordOptions | undefined,
): Promise<(string | undefined)[]> {
  const keys = ids.map((id) => context.layout.recordPrefix + id);
  const store = (tx: TextTransaction): Promise<(string | undefined)[]> =>
    migrateRecords(context, tx, ids).then(() => tx.getMany(keys));
  return scope
    .transaction((tx) => scope.exclusively(tx, store), { ...options, independent: true })
    .catch((error: unknown) => {
      if (isReadOnly(error)) return scope.getMany(keys, options);
      throw error;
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

export function readRecord(
  context: Context,
  scope: Scope,
  { text, id }: { readonly text: string; readonly id: string },
  options: RecordOptions | undefined,
): unknown {
  if (!isProvisional(context, text, id)) return context.codec.decode(text, id);
  return storeGenerated(context, scope, [id], options).then(
    ([stored]) => stored && decodeSettled(context, stored, id),
  );
}
