/**
 * Converts the values of a query to the form that the index holds. For example, if a zod codec
 * stores a date as milliseconds, the bound `gte: new Date(5)` has to become `gte: 5`.
 */
import {
  isDate,
  outputOf,
  reverse,
  type StandardSchema,
  storedForm,
  unwrapped,
} from "@titan/kv-common";
import { warnOnce } from "@titan/platform/portable-checks";
import { notIndexable } from "../../format/key-values.js";
import { show } from "../../model/errors.js";

/**
 * The stored form of a value in a query. An input of the codec is returned as it is.
 * @param codecs those of the field at `path`
 * @param isBound whether the query compares the value by order
 * @throws CollectionError `COLLECTION_NOT_INDEXABLE` if the stored form could match other records
 */
export function toStoredValue(
  codecs: readonly StandardSchema[],
  path: string,
  value: unknown,
  isBound: boolean,
): unknown {
  for (const codec of codecs) {
    const json = jsonOf(value);
    const read = json === value ? outputOf(unwrapped(codec), value) : undefined;
    if (read !== undefined && (!isBound || storedForm(codec, read, path) === read)) continue;
    const stored = storedForm(codec, value, path);
    if (jsonOf(stored) === json) {
      if (json !== value) warnOfTwoForms(codec, path, value);
      continue;
    }
    const isExact = jsonOf(outputOf(codec, stored)) === json;
    if (isExact && (!isBound || keepsOrder(value, stored))) return stored;
    const problem = isExact ? "may sort in another order" : "stands for another value";
    throw notIndexable(
      `the field "${path}"`,
      `has a codec that stores the query's value as ${show(stored)}, which ${problem}; pass the stored form to compare by that`,
    );
  }
  return value;
}

/**
 * Warns if a value is stored as its own JSON, although its codec would encode it differently.
 * Records in the encoded form would not match.
 */
function warnOfTwoForms(codec: StandardSchema, path: string, value: unknown): void {
  const encoded = reverse(codec, value);
  if (encoded === undefined || jsonOf(encoded) === jsonOf(value)) return;
  const message = `the codec of the indexed field "${path}" accepts its own output as JSON, so that is stored and queried instead of what it encodes. If records have the encoded form, convert them by a migration with up: (record) => record`;
  warnOnce(message, "TitanCollectionWarning", `two forms of ${path}`);
}

function jsonOf(value: unknown): unknown {
  if (value instanceof Uint8Array) return `bytes ${value.join()}`;
  return (value as Partial<Date> | undefined)?.toJSON?.() ?? value;
}

/**
 * Whether the stored form is known to sort as the values do. That is known only for a date that is
 * stored as milliseconds, as seconds or as the beginning of its ISO string.
 */
function keepsOrder(value: unknown, stored: unknown): boolean {
  if (!isDate(value)) return false;
  if (typeof stored === "string") return value.toJSON().startsWith(stored);
  return stored === value.getTime() || stored === value.getTime() / 1000;
}
