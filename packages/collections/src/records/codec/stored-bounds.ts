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

/** A date or time without an offset. */
const ISO_TIME = /^(\d{4}(-\d\d){0,2}([T ][\d:.]+Z?)?|\d\d:[\d:.]+)$/i;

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
    if (read !== undefined) {
      checkOrder([codec], path, value);
      continue;
    }
    const stored = storedForm(codec, value, path);
    if (jsonOf(stored) === json) {
      if (json !== value) warnOfTwoForms(codec, path, value);
      continue;
    }
    const isExact = jsonOf(outputOf(codec, stored)) === json;
    if (isExact && (!isBound || keepsOrder(value, stored))) return stored;
    if (isExact) throw unordered(path, stored);
    throw notIndexable(
      `the field "${path}"`,
      `has a codec that stores the query's value as ${show(stored)}, which stands for another value; pass the stored form to compare by that`,
    );
  }
  return value;
}

/**
 * Refuses to order records by stored text that stands for another value, as "100" for a number. A
 * stored number is taken to be the value's rank, as cents are for an amount.
 * @throws CollectionError `COLLECTION_NOT_INDEXABLE`
 */
export function checkOrder(codecs: readonly StandardSchema[], path: string, stored: unknown): void {
  if (typeof stored !== "string") return;
  const values = codecs
    .map((codec) => outputOf(unwrapped(codec), stored))
    .filter((one) => one !== undefined);
  if (values.length > 0 && !values.some((value) => keepsOrder(value, stored)))
    throw unordered(path, stored);
}

function unordered(path: string, stored: unknown): Error {
  return notIndexable(
    `the field "${path}"`,
    `has a codec that stores values such as ${show(stored)}, which may sort in another order; query it by exact values only, or store it as a number, a bigint or a date`,
  );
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
 * Whether the stored form is known to sort as the values do: it is the value itself, or a time as
 * milliseconds, as seconds or in ISO form.
 */
function keepsOrder(value: unknown, stored: unknown): boolean {
  if (typeof value === "boolean")
    return [value, Number(value), String(value)].includes(stored as never);
  if (typeof value === "bigint" && typeof stored === "number") return Number(value) === stored;
  if (value instanceof URL) return value.href === stored;
  if (typeof value !== "object" || value === null) return value === stored;
  const { epochMilliseconds, [Symbol.toStringTag]: tag } = Object(value);
  const time: unknown = isDate(value) ? value.getTime() : epochMilliseconds;
  if (typeof stored === "number") return stored === time || stored === Number(time) / 1000;
  return (isDate(value) || String(tag).startsWith("Temporal.")) && ISO_TIME.test(String(stored));
}
