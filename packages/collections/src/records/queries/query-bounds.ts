/**
 * Refuses a query that would match or miss records by accident. A bound matches only values of its
 * own type, so `lt: "5"` on a numeric field would find nothing. A date in another format than the
 * stored one sorts wrongly.
 *
 * A *part* is a value as encoded in a key, and its *type* is the tag at its start, such as `#n:`
 * for numbers. The keys that the query has matched (its *positions*; see `plans/query-plan.ts`)
 * usually show the field's type, so most checks need no extra read.
 */
import { classifyError, IF_GRANTED, storedKindsAt, type TransactionRange } from "@titan/kv-common";
import { stepsOf } from "../../format/defaults.js";
import type { Field } from "../../format/field-paths.js";
import {
  AFTER_PARTS,
  decodeParts,
  encodeLookup,
  kindOf,
  SEPARATOR,
} from "../../format/key-values.js";
import { CollectionError, show } from "../../model/errors.js";
import type { Listed } from "../context/scopes.js";
import { planAt, split } from "../plans/merged-plans.js";
import { isInRange, isWithin, type Querying, type QueryPlan, typeAt } from "../plans/query-plan.js";
import { coerced, coercionOf, probe } from "../writes/coerced-keys.js";
import { readyIndex, storedRange } from "./query-rows.js";

const TYPES = new Map([
  ["#b:", { kind: "boolean", plural: "booleans" }],
  ["#n:", { kind: "number", plural: "numbers" }],
  ["#s:", { kind: "string", plural: "strings or dates" }],
]);
/**
 * If no entry within the query's prefix has the bound's type, this many entries of the whole index
 * are searched for it.
 */
const SAMPLE = 1000;
const STORED_DATE = /^#s:\d{4}-\d\d-\d\d(t[\d:.]+(z|[+-][\d:]+)?)?(#|$)/i;
const DATE_TEXT = /\d{4}-\d\d|\d\d:\d\d|\d[./]\d{4}|\d \d{4}/;
/**
 * Matches an ISO timestamp or a prefix of one, optionally followed by high characters such as `~`
 * that make it an upper bound.
 */
const ISO_BOUND =
  /^(\d{0,4}|\d{4}-([01]?|\d\d|\d\d-[0-3]?)|\d{4}-\d\d-\d\d(T[\d:.]*|T[\d:.]{12}Z)?)[z~-\uffff]*$/;

/** The types that each field was seen to hold. An empty result then needs no further read. */
const known = new WeakMap<object, Set<string>>();

function typesOf(field: Field): Set<string> {
  return known.get(field) ?? (known.set(field, new Set()).get(field) as Set<string>);
}

/** Stands for the position of a match that is not known. It suffices unless {@link needsMatch}. */
export const SOME_MATCH = "";

/** Whether a read's bounds may be dates in another form, so that their check needs a real position. */
export function needsMatch({ type, bounds }: QueryPlan): boolean {
  return (
    type === "#s:" &&
    bounds.some(
      ({ name, value }) => name !== "startsWith" && !ISO_BOUND.test(String(jsonOf(value))),
    )
  );
}

/**
 * Throws if a bound or prefix has another type or form than the stored values.
 * @param positions some positions that the query has matched, usually the first and the last
 * @param isDeletion applies stricter rules, since a mistake would lose records
 * @throws CollectionError `COLLECTION_NOT_INDEXABLE`
 */
export async function checkBounds(
  querying: Querying,
  plan: QueryPlan,
  positions: readonly (string | undefined)[],
  isDeletion: boolean = false,
): Promise<void> {
  if (plan.merge !== undefined) return checkMerged(querying, plan, positions, isDeletion);
  // A query with a cursor was checked with its first page, unless that had values of other types.
  if (plan.after !== undefined && isInRange(plan, plan.after)) return;
  if (positions[0] === undefined && plan.base !== "") await checkPrefix(querying, plan);
  if (plan.bounds.length > 0) await checkRange(querying, plan, positions, isDeletion);
}

/**
 * Checks each range of `anyOf` or `allOf`, since the matches of one say nothing about the others.
 * Their values may change between pages, so a cursor is no exception. Most ranges need no read.
 */
async function checkMerged(
  querying: Querying,
  plan: QueryPlan,
  positions: readonly (string | undefined)[],
  isDeletion: boolean,
): Promise<void> {
  const { context, target } = querying;
  const { bases, match } = plan.merge as NonNullable<QueryPlan["merge"]>;
  const field = plan.bounds.length > 0 ? target.fields[plan.values.length] : undefined;
  const matched = positions.flatMap((one) =>
    one ? [{ base: split(plan, one)[0], position: one }] : [],
  );
  if (field && positions[0] !== undefined) typesOf(field).add(plan.type);
  for (const { base } of matched)
    for (const [at, value] of bases.get(base)?.entries() ?? [])
      typesOf(target.fields[at] as Field).add(typeOf(value));
  const coerce = await coercionOf(
    context,
    pathsOf(querying).slice(0, plan.values.length),
    plan.options,
  );
  const mayMisreadDates = needsMatch(plan) || (isDeletion && plan.type === "#s:");
  let first: Promise<Listed[] | undefined> | undefined;
  for (const [base, values] of bases) {
    const hasOtherForm =
      coerce(values) !== undefined ||
      values.some((value, at) => mayHaveOtherType(target.fields[at] as Field, value));
    const hasDoubtfulBound =
      field !== undefined && (mayMisreadDates || !typesOf(field).has(plan.type));
    if (!hasOtherForm && !hasDoubtfulBound) continue;
    // An empty index, or one that is granted only in part, would cost a futile read for each range.
    const all = { prefix: startOf(querying, plan) + SEPARATOR, limit: 1 };
    if (hasOtherForm || positions[0] === undefined) first ??= scanIfGranted(querying, all, plan);
    const entries = await first;
    if (entries?.length === 0) return;
    const single = planAt(plan, base);
    const own = matched.filter((one) => one.base === base).map(({ position }) => position);
    // A value is not missed if `anyOf` also has its stored form.
    const isMissed = async (other: string): Promise<boolean> =>
      (match === "all" || !bases.has(other)) && !(await hasEntry(querying, single));
    if (hasOtherForm && own.length === 0 && entries !== undefined)
      await checkPrefix(querying, single, isMissed);
    if (hasDoubtfulBound) await checkRange(querying, single, own, isDeletion);
  }
}

/** Whether the field may hold this value as another type, as it may hold 7 for "7". */
function mayHaveOtherType(field: Field, value: unknown): boolean {
  if (value === null) return false;
  const type = typeof value === "string" ? "#s:" : typeOf(value);
  if (typesOf(field).has(type)) return false;
  return [...TYPES.keys()].some(
    (other) => other !== type && converted(value, other, true) !== undefined,
  );
}

async function hasEntry(querying: Querying, plan: QueryPlan): Promise<boolean> {
  const range = storedRange({ start: startOf(querying, plan), plan }, undefined, 1);
  return ((await scanIfGranted(querying, range, plan)) ?? []).length > 0;
}

async function checkRange(
  querying: Querying,
  plan: QueryPlan,
  positions: readonly (string | undefined)[],
  isDeletion: boolean,
): Promise<void> {
  const { base, bounds, values } = plan;
  const hasMatch = positions[0] !== undefined;
  const field = querying.target.fields[values.length];
  if (field === undefined) return;
  if (hasMatch) typesOf(field).add(plan.type);
  if (hasMatch && plan.type !== "#s:") return;
  const parts = positions.flatMap((one) => one?.slice(base.length) ?? []);
  // `startsWith` is a test of strings that any field can fail.
  for (const { name, value } of bounds.filter((one) => one.name !== "startsWith")) {
    const refuse = (held: string): never => {
      const message = `${name} is ${kindOf(value)}, but ${field.subject} holds ${held}; convert the bound, or leave it out`;
      throw refusal(querying, message);
    };
    const isMisread =
      plan.type === "#s:" &&
      (await misreadsDates(querying, plan, { name, value }, parts, isDeletion));
    if (isMisread) refuse("dates in another form");
    const other = hasMatch ? undefined : await otherTypeOf(querying, plan, field, value);
    if (other !== undefined) refuse(other);
  }
}

/** Names what the field holds, if a bound that has matched nothing has the wrong type for it. */
async function otherTypeOf(
  querying: Querying,
  plan: QueryPlan,
  field: Field,
  value: unknown,
): Promise<string | undefined> {
  const { codec } = querying.context;
  const { type, base, values } = plan;
  const path = pathsOf(querying)[values.length] as string;
  const kinds: readonly string[] = codec.schema
    ? storedKindsAt(codec.schema, stepsOf(path))
    : ["unknown"];
  const declared = [...TYPES].filter(([, { kind }]) => kinds.includes(kind));
  if (declared.some(([tag]) => tag === type) || typesOf(field).has(type)) return undefined;
  if (!kinds.includes("unknown"))
    return declared.map(([, { plural }]) => plural).join(" and ") || "no such values";
  const part = await findPart(querying, plan, type);
  const found = typeAt(part, "");
  if (found === type) typesOf(field).add(type);
  if (found === type || !TYPES.has(found)) return undefined;
  if (codec.hasSchema) {
    const output = await outputAt(querying, plan, values.length, value);
    const isAllowed = typeOf(output) === type || codec.description.allows(path, value);
    return isAllowed ? undefined : TYPES.get(found)?.plural;
  }
  // Without a schema, the field may come to hold any type. But a bound is meant for the stored
  // values if they lie on its open side, or if it is another form of them.
  const isOtherForm =
    type === "#s:"
      ? converted(value, found) !== undefined || DATE_TEXT.test(String(jsonOf(value)))
      : found === "#s:" && converted(decodeParts(part)[0], type) !== undefined;
  return isOtherForm || isWithin(plan.untyped, base + part) ? TYPES.get(found)?.plural : undefined;
}

/**
 * Whether a string bound is compared with dates in another format. Any string that is not in ISO
 * form may be one. A deletion also checks a complete timestamp, and a bound that ends in a month or
 * day of one digit.
 * @param parts some values that the query has matched
 */
async function misreadsDates(
  querying: Querying,
  plan: QueryPlan,
  { name, value }: QueryPlan["bounds"][number],
  parts: readonly string[],
  isDeletion: boolean,
): Promise<boolean> {
  const text = String(jsonOf(value));
  if (ISO_BOUND.test(text) && !(isDeletion && /Z$|-\d$/.test(text))) return false;
  if (/\d{4}/.test(text) && !Number.isNaN(Date.parse(text)))
    return misplacesDate(querying, plan, name, text, isDeletion);
  if (!parts.every((one) => STORED_DATE.test(one))) return false;
  const outputOf = (one: unknown): Promise<unknown> =>
    outputAt(querying, plan, plan.values.length, one);
  const hasDates = parts.length > 0;
  if (hasDates && isDeletion) return true;
  const areDates = hasDates || (await outputOf(new Date().toJSON())) instanceof Date;
  return (
    areDates && querying.context.codec.hasSchema && typeof (await outputOf(value)) !== "string"
  );
}

/**
 * Whether a date bound sorts wrongly: a neighbouring stored date is before it as text but after it
 * in time, or the reverse. For a deletion, a bound in another format than the stored dates also
 * counts, because records may be written while the deletion runs.
 */
async function misplacesDate(
  querying: Querying,
  plan: QueryPlan,
  name: string,
  text: string,
  isDeletion: boolean,
): Promise<boolean> {
  const [{ base, values }, start] = [plan, startOf(querying, plan)];
  const end = name === "gt" || name === "lte" ? AFTER_PARTS : "";
  // Dates begin with a digit, and ":" follows the digits.
  const nearest = text < ":" ? text : ":";
  const cut = base + querying.target.fields[values.length]?.boundOf(nearest) + end;
  for (const reverse of [true, false]) {
    const side = { [reverse ? "lt" : "gte"]: start + cut };
    const range = { prefix: `${start}${base}#s:`, ...side, reverse, limit: 1 };
    const [found] = (await scanIfGranted(querying, range, plan)) ?? [];
    const part = found?.key.slice(start.length + base.length) ?? "";
    if (!STORED_DATE.test(part)) continue;
    const stored = String(decodeParts(part)[0]).toUpperCase();
    if (Date.parse(stored) < Date.parse(text) + end.length !== reverse) return true;
    if (isDeletion && !ISO_BOUND.test(text) && stored.length !== text.length) return true;
  }
  return false;
}

/**
 * Checks a prefix that has matched nothing, such as `["7"]`. It is refused only if its stored form,
 * `[7]`, has matches. Otherwise the empty result is right.
 * @param isMissed confirms the refusal, given the stored form as a base
 */
async function checkPrefix(
  querying: Querying,
  plan: QueryPlan,
  isMissed?: (other: string) => Promise<boolean>,
): Promise<void> {
  const { context, target } = querying;
  const { values, base, options } = plan;
  const paths = pathsOf(querying).slice(0, values.length);
  const meant = (await coerced(context, paths, values, options)) ?? [...values];
  let other = "";
  for (const [at, value] of meant.entries()) {
    const [field, type] = [target.fields[at] as Field, typeOf(value)];
    // If the schema turns a number into another number, as by rounding, that is a different value
    // and not a different form. Keep the given one.
    if (type === "#n:" && typeof values[at] === "number") meant[at] = values[at];
    const isKnown = type === "" || typesOf(field).has(type);
    if (!isKnown && typeOf(await outputAt(querying, plan, at, value)) !== type) {
      const found = typeAt(await findPart(querying, { ...plan, base: other }, type, at), "");
      if (found === type) typesOf(field).add(type);
      else meant[at] = converted(value, found, true) ?? value;
    }
    other += field.lookupOf(meant[at]);
  }
  if (other === base) return;
  const moved = (position: string): string => other + position.slice(base.length);
  const range = { prefix: moved(plan.prefix), from: moved(plan.from), to: moved(plan.to) };
  if (!(await hasEntry(querying, { ...plan, ...range })) || (await isMissed?.(other)) === false)
    return;
  const message = `prefix is ${show(values)}, but ${target.label} holds it as ${show(meant)}; pass that`;
  throw refusal(querying, message);
}

/**
 * Converts a value to `type`, or returns undefined if it has no such form. With `isExact`, "7"
 * converts to 7 but "007" does not.
 */
function converted(value: unknown, type: string, isExact = false): unknown {
  const text = String(jsonOf(value));
  if (type === "#s:") return text;
  if (type === "#b:") return text === "true" || (text === "false" ? false : undefined);
  const plain = isExact && String(Number(text)) !== text ? "" : text.trim();
  const number = STORED_DATE.test(`#s:${text}`) ? Date.parse(text) : Number(plain || "NaN");
  return type === "#n:" && Number.isFinite(number) ? number : undefined;
}

function jsonOf(value: unknown): string | number | boolean {
  return typeof value === "object" ? (value as Date).toJSON() : (value as string);
}

function typeOf(value: unknown): string {
  return value === undefined || value === null ? "" : typeAt(encodeLookup(value, ""), "");
}

/** Returns the schema's output for a value in the field at position `at`. */
async function outputAt(
  querying: Querying,
  plan: QueryPlan,
  at: number,
  value: unknown,
): Promise<unknown> {
  const outputOf = await probe(querying.context, pathsOf(querying).slice(at, at + 1), plan.options);
  return outputOf([jsonOf(value)])?.[0];
}

function pathsOf({ context, target }: Querying): readonly string[] {
  return target.index?.fields ?? [context.layout.keyPath];
}

function startOf({ context, target }: Querying, plan: QueryPlan): string {
  const { definitions, layout } = context;
  const index = definitions.last && readyIndex(context, definitions.last, target, plan);
  return index?.prefix ?? layout.recordPrefix;
}

function refusal({ target: { index } }: Querying, message: string): CollectionError {
  return new CollectionError("COLLECTION_NOT_INDEXABLE", message, index && { index: index.name });
}

/**
 * Finds an example of what the field at position `at` holds, as a part of a key. It prefers a part
 * of `type`, and otherwise gives the last part within the query's prefix, or "" if there is none.
 */
async function findPart(
  querying: Querying,
  plan: QueryPlan,
  type: string,
  at: number = plan.values.length,
): Promise<string> {
  const { base } = plan;
  const start = startOf(querying, plan);
  const partsAt = async (prefix: string, limit: number): Promise<string[]> => {
    const range = { prefix: start + prefix, reverse: true, limit };
    const found = (await scanIfGranted(querying, range, plan)) ?? [];
    return found.map(({ key }) => SEPARATOR + key.slice(start.length).split(SEPARATOR)[at + 1]);
  };
  const [last = ""] = await partsAt(base + SEPARATOR, 1);
  if (last.startsWith(type) || !TYPES.has(typeAt(last, ""))) return last;
  const [own] = await partsAt(base + type, 1);
  if (own !== undefined || base === "") return own ?? last;
  return (await partsAt(SEPARATOR, SAMPLE)).find((part) => part.startsWith(type)) ?? last;
}

/**
 * Looks beyond the query's own range. A program may be allowed to read only that range, which must
 * not fail a query that has merely found nothing.
 * @returns undefined if the read is denied
 */
async function scanIfGranted(
  { scope }: Querying,
  range: TransactionRange,
  { options }: QueryPlan,
): Promise<Listed[] | undefined> {
  const optional = { ...range, [IF_GRANTED]: true };
  try {
    return await scope.scan(optional, options, true);
  } catch (error) {
    if (classifyError(error).kind !== "denied") throw error;
    return undefined;
  }
}
