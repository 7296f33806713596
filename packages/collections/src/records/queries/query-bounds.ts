/**
 * Refuses a query that would match or miss records by accident. A bound matches only values of its
 * own type, so `lt: "5"` on a numeric field would find nothing. A date in another format than the
 * stored one sorts wrongly.
 *
 * A *part* is a value as encoded in a key, and its *type* is the tag at its start, such as `#n:`
 * for numbers. The keys that the query has matched (its *positions*; see `plans/query-plan.ts`)
 * usually show the field's type, so most checks need no extra read.
 */
import {
  classifyError,
  codecsAt,
  fromKeyTime,
  IF_GRANTED,
  keptTypeOf,
  schemasAt,
  storedKindsAt,
  type TransactionRange,
  toKeyTime,
} from "@titan/kv-common";
import type { Field } from "../../format/field-paths.js";
import {
  AFTER_PARTS,
  decodeParts,
  encodeLookup,
  kindOf,
  SEPARATOR,
} from "../../format/key-values.js";
import { stepsOf } from "../../format/path-steps.js";
import { CollectionError, show } from "../../model/errors.js";
import { checkOrder } from "../codec/stored-bounds.js";
import type { Listed } from "../context/scopes.js";
import { planAt, split } from "../plans/merged-plans.js";
import { isInRange, type Querying, type QueryPlan, typeAt } from "../plans/query-plan.js";
import { coerced, fieldOutput } from "../writes/coerced-keys.js";
import { readyIndex, storedRange } from "./query-rows.js";

const TYPES = new Map([
  ["#b:", { kind: "boolean", plural: "booleans" }],
  ["#n:", { kind: "number", plural: "numbers" }],
  ["#s:", { kind: "string", plural: "strings or dates" }],
]);
const STORED_DATE = /^#s:\d{4}-\d\d-\d\d(t[\d:.]+(z(\d{6})?|[+-][\d:]+)?)?(#|$)/i;
const STORED_NANOSECONDS = /^#s:[\d-]{10}T[\d:]{8}\.\d{9}Z/i;
const DATE_TEXT = /\d{4}-\d\d|\d\d:\d\d|\d[./]\d{4}|\d \d{4}/;
/**
 * Matches an ISO timestamp or a prefix of one, optionally followed by high characters such as `~`
 * that make it an upper bound.
 */
const ISO_BOUND =
  /^(\d{0,4}|\d{4}-([01]?|\d\d|\d\d-[0-3]?)|\d{4}-\d\d-\d\d(T[\d:.]*|T[\d:.]{12}Z(\d{6})?)?)[z~-\uffff]*$/;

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
 * Throws if any of the matches is ordered by a field whose codec does not keep the order.
 * Records can always be listed by ascending primary key, since that is the only way to list them all.
 * @throws CollectionError `COLLECTION_NOT_INDEXABLE`
 */
export function checkOrdered<Match>(
  querying: Querying,
  { values, reverse }: QueryPlan,
  matches: readonly Match[],
  positionOf: (match: Match) => string,
): void {
  const { context, target } = querying;
  if (target.toStored === undefined || (target.index === undefined && !reverse)) return;
  for (const [at, path] of pathsOf(querying).entries()) {
    const codecs = at < values.length ? [] : codecsAt(context.codec.schema, stepsOf(path));
    for (const match of codecs.length > 0 ? matches : [])
      checkOrder(codecs, path, decodeParts(positionOf(match))[at]);
  }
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
  const mayMisreadDates = needsMatch(plan) || (isDeletion && plan.type === "#s:");
  let first: Promise<Listed[] | undefined> | undefined;
  for (const [base, values] of bases) {
    const hasOtherForm =
      coerced(context, pathsOf(querying), values) !== undefined ||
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
    const other = hasMatch ? undefined : await otherTypeOf(querying, plan, value);
    if (other !== undefined) refuse(other);
  }
}

/**
 * Names what the field holds, if a bound that has matched nothing has the wrong type for it. Unless
 * the schema declares the field's types, the bound has to be another form of the stored values.
 */
async function otherTypeOf(
  querying: Querying,
  plan: QueryPlan,
  value: unknown,
): Promise<string | undefined> {
  const at = plan.values.length;
  const declared = declaredTypes(querying, at);
  if (declared?.includes(plan.type)) return undefined;
  if (declared)
    return declared.map((type) => TYPES.get(type)?.plural).join(" and ") || "no such values";
  const output = fieldOutput(querying.context, pathsOf(querying)[at] as string, value);
  if (typeOf(output) === plan.type) return undefined;
  const isFormOf = (type: string, stored: unknown): boolean => {
    if (type === typeOf(output)) return true;
    if (type === "#s:") return converted(stored, plan.type) !== undefined;
    const isDate = type === "#n:" && DATE_TEXT.test(String(jsonOf(value)));
    return plan.type === "#s:" && (isDate || converted(value, type) !== undefined);
  };
  const held = await heldInstead(querying, plan, at, plan.type);
  return TYPES.get(held.find(({ type, stored }) => isFormOf(type, stored))?.type ?? "")?.plural;
}

/** The types that the schema allows for the field at position `at`, if its structure tells. */
function declaredTypes(querying: Querying, at: number): string[] | undefined {
  const { schema } = querying.context.codec;
  const kinds: readonly string[] | undefined =
    schema && storedKindsAt(schema, stepsOf(pathsOf(querying)[at] as string));
  if (kinds === undefined || kinds.includes("unknown")) return undefined;
  return [...TYPES].filter(([, { kind }]) => kinds.includes(kind)).map(([type]) => type);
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
  // Within one millisecond, a date or an instant sorts after all strings with nine fractional digits.
  const type = keptTypeOf(value)?.name;
  const isMoment = type === "Date" || type === "Instant";
  if (isMoment && parts.some((part) => STORED_NANOSECONDS.test(part))) return true;
  if (type !== undefined && type !== "Date") return false;
  if (ISO_BOUND.test(text) && !(isDeletion && /Z$|-\d$/.test(text))) return false;
  if (/\d{4}/.test(text) && !Number.isNaN(Date.parse(text)))
    return misplacesDate(querying, plan, name, text, isDeletion);
  if (!parts.every((one) => STORED_DATE.test(one))) return false;
  if (parts.length > 0 && isDeletion) return true;
  // Among dates, a read may compare with other text only if the schema takes that as text.
  const { context } = querying;
  const path = pathsOf(querying)[plan.values.length] as string;
  if (schemasAt(context.codec.schema, stepsOf(path)).length === 0) return false;
  if (typeof fieldOutput(context, path, value) === "string") return false;
  return parts.length > 0 || STORED_DATE.test((await partAt(querying, plan, "#s:")) ?? "");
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
    const time = fromKeyTime(stored);
    const order = Date.parse(time) - Date.parse(text) || finerPart(time) - finerPart(text);
    if ((end === "" ? order < 0 : order <= 0) !== reverse) return true;
    if (isDeletion && !ISO_BOUND.test(text) && stored.length !== text.length) return true;
  }
  return false;
}

/** The fraction of a millisecond in a timestamp, which `Date.parse` drops. */
function finerPart(time: string): number {
  return Number(`0.${/:\d\d\.\d{3}(\d+)/.exec(time)?.[1] ?? ""}`);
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
  const { values, base } = plan;
  const paths = pathsOf(querying);
  let other = "";
  const meant: unknown[] = [];
  for (const [at, given] of values.entries()) {
    const field = target.fields[at] as Field;
    const output = fieldOutput(context, paths[at] as string, given);
    // If the schema turns a number into another number, as by rounding, that is a different value
    // and not a different form. Keep the given one.
    meant[at] = typeof given === "number" && typeof output === "number" ? given : (output ?? given);
    if (output === undefined && mayHaveOtherType(field, given)) {
      const held = await heldInstead(querying, { ...plan, base: other }, at, typeOf(given));
      const forms = held.map(({ type }) => converted(given, type, true));
      meant[at] = forms.find((form) => form !== undefined) ?? given;
    }
    if (typeof given === "string" && meant[at] === given) meant[at] = toKeyTime(given);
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
 * If the field at position `at` has no value of `type` after the plan's base, this gives a value of
 * each type that it has there.
 */
async function heldInstead(
  querying: Querying,
  plan: QueryPlan,
  at: number,
  type: string,
): Promise<{ type: string; stored: unknown }[]> {
  const types = typesOf(querying.target.fields[at] as Field);
  if (types.has(type)) return [];
  const last = await partAt(querying, plan, SEPARATOR, true);
  if (last === undefined || !TYPES.has(typeAt(last, ""))) return [];
  if (last.startsWith(type) || (await partAt(querying, plan, type)) !== undefined) {
    types.add(type);
    return [];
  }
  const starts = [...TYPES.keys()].filter((other) => other !== type);
  // Text that stands for a number or a date begins with a digit, and ":" follows the digits.
  const parts = await Promise.all(
    starts.map((start) => partAt(querying, plan, start, true, start === "#s:" ? ":" : undefined)),
  );
  return [last, ...parts].flatMap((part) =>
    part === undefined ? [] : [{ type: typeAt(part, ""), stored: decodeParts(part)[0] }],
  );
}

/** The first or last part after the plan's base that begins with `start`, and goes on with less than `before`. */
async function partAt(
  querying: Querying,
  plan: QueryPlan,
  start: string,
  reverse = false,
  before?: string,
): Promise<string | undefined> {
  const base = startOf(querying, plan) + plan.base;
  const range = {
    prefix: base + start,
    ...(before && { lt: base + start + before }),
    reverse,
    limit: 1,
  };
  const [found] = (await scanIfGranted(querying, range, plan)) ?? [];
  return found && SEPARATOR + found.key.slice(base.length).split(SEPARATOR)[1];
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
