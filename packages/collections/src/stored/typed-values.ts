/**
 * Turns typed text into the values of a query. A command line or a form cannot tell the number 7 from
 * the string "7", and there is no schema, so the stored values decide: a text that reads as a number, a
 * boolean or null is one if the field holds that type. A JSON string in quotes is always a string.
 * Likewise, a time in any ISO form is one of the type that the field holds, and a tag states a type.
 */
import {
  attempt,
  type CallOptions,
  fromTagged,
  fromText,
  keptTypeOf,
  keyText,
  sortableText,
} from "@titan/kv-common";
import type { Field } from "../format/field-paths.js";
import { AFTER_PARTS } from "../format/key-values.js";
import { dataOf } from "../format/layout.js";
import { show } from "../model/errors.js";
import type { Scalar } from "../model/field-types.js";
import type { Context } from "../records/context/context.js";
import type { QueryText, StoredQuery } from "./api.js";

const BOUNDS = ["gt", "gte", "lt", "lte"] as const;
/** A part begins with its type, as in `#n:`. */
const TYPE_LENGTH = 3;
/** The beginning of a time of day, with or without a date. */
const TIME_START = /^(\d{4}-\d\d-\d\d[T ])?\d\d:/;

type Value = Scalar | null;

export async function parseQuery(
  context: Context,
  query: QueryText,
  options: CallOptions | undefined,
): Promise<StoredQuery> {
  const { equals = [], startsWith } = query;
  const { label, fields, start } = targetOf(context, query.index);
  const hasBounds = startsWith !== undefined || BOUNDS.some((name) => query[name] !== undefined);
  if (equals.length + Number(hasBounds) > fields.length) {
    const use = hasBounds ? "; a bound applies to the field after the exact values" : "";
    const count = fields.length === 1 ? "one field" : `${fields.length} fields`;
    throw new TypeError(`${label} has only ${count}${use}`);
  }
  const exists = async (range: { prefix: string } | { gte: string; lt: string }) => {
    for await (const _ of context.store.keys({ ...options, ...range, limit: 1 })) return true;
    return false;
  };
  const parse = async (text: string, field: Field, head: string, isExact: boolean) => {
    const isStored = (one: Value): Promise<boolean> => {
      const gte = head + field.lookupOf(one);
      return exists({ gte, lt: gte + AFTER_PARTS });
    };
    const tagged = taggedValueOf(text);
    if (tagged !== undefined) return tagged;
    const value = literalOf(text, field, query.index === undefined);
    if (value === text && TIME_START.test(text)) {
      const type = await timeTypeOf(
        context,
        { field, head, isIndex: query.index !== undefined },
        options,
      );
      const time = type && keyText(fromText(type, text));
      if (time && !(isExact && (await isStored(text)))) return time;
    }
    if (typeof value === "string") return value;
    const type = field.lookupOf(value).slice(0, TYPE_LENGTH);
    if (!(await exists({ prefix: head + type })))
      return (await exists({ prefix: `${head}#s:` })) ? text : value;
    if (!isExact || !(await isStored(text)) || (await isStored(value))) return value;
    throw new TypeError(
      `${field.subject} has values of several types, and ${text} only as a string; for that, write ${show(text)} with the quotes`,
    );
  };
  const prefix: Value[] = [];
  let head = start;
  for (const [at, text] of equals.entries()) {
    const field = fields[at] as Field;
    const value = await parse(text, field, head, true);
    prefix.push(value);
    head += field.lookupOf(value);
  }
  const bounds: { -readonly [Name in (typeof BOUNDS)[number]]?: Value } = {};
  for (const name of BOUNDS) {
    const text = query[name];
    if (text !== undefined)
      bounds[name] = await parse(text, fields[equals.length] as Field, head, false);
  }
  return {
    ...(prefix.length > 0 && { prefix }),
    ...bounds,
    ...(startsWith !== undefined && { startsWith }),
  };
}

/** The fields by which an index or the primary key sorts, and the text before them in its keys. */
function targetOf(
  { layout, definitions }: Context,
  name: string | undefined,
): { label: string; fields: readonly Field[]; start: string } {
  if (name === undefined) {
    const label = `the primary key of ${layout.name}`;
    return { label, fields: [layout.keyField], start: layout.recordPrefix };
  }
  const indexes = definitions.last?.indexes ?? [];
  const index = indexes.find(({ stored }) => stored.name === name);
  if (index !== undefined)
    return {
      label: `index "${name}" of ${layout.name}`,
      fields: index.fields,
      start: index.prefix,
    };
  const names = indexes.map(({ stored }) => stored.name).join(", ");
  throw new TypeError(`${layout.name} has no index ${show(name)}; it has ${names || "none"}`);
}

/** What a text means as JSON, if the field can hold that, and otherwise the text itself. */
function literalOf(text: string, field: Field, isPrimaryKey: boolean): Value {
  const value = text === text.trim() ? attempt((): unknown => JSON.parse(text)) : undefined;
  if (typeof value === "string") return value;
  if (typeof value === "boolean" && !isPrimaryKey) return value;
  if (value === null && field.includesMissing) return value;
  if (typeof value !== "number") return text;
  // A number would round a long integer, and so select another record.
  if (/^-?\d{1,999}$/.test(text) && !Number.isSafeInteger(value)) return BigInt(text);
  return Number.isFinite(value) ? value : text;
}

/** The bigint, or the stored text of the time, that a tag such as `{"#bigint":"7"}` states. */
function taggedValueOf(text: string): Value | undefined {
  const json = /^\{\s*"#/.test(text) ? attempt((): unknown => JSON.parse(text)) : undefined;
  const value = fromTagged(json);
  const type = keptTypeOf(value);
  if (type === undefined) return undefined;
  const stored = typeof value === "bigint" ? value : keyText(value);
  if (stored === undefined) throw new TypeError(`${text} cannot be a key or an indexed value`);
  return stored;
}

/** The kept type of the last time that a field holds after `head`. */
async function timeTypeOf(
  { store, layout }: Context,
  { field, head, isIndex }: { field: Field; head: string; isIndex: boolean },
  options: CallOptions | undefined,
): Promise<string | undefined> {
  // Times begin with a digit, and ":" follows the digits.
  const range = { gte: `${head}#s:0`, lt: `${head}#s::`, reverse: true, limit: 1 };
  for await (const value of store.values({ ...options, ...range })) {
    const text = isIndex ? await store.get(layout.recordPrefix + value, options) : value;
    const time = attempt(() => field.valuesIn(dataOf(text)).find(sortableText));
    return keptTypeOf(time)?.name;
  }
  return undefined;
}
