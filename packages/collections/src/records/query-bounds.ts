/**
 * Refuses a query that would match or miss records by accident. Types sort one after the other, so a
 * bound of a type that the index does not hold would match all records or none. The result of the
 * query usually shows the type already.
 */
import type { Field } from "../format/field-paths.js";
import { encodePart, kindOf, SEPARATOR } from "../format/key-values.js";
import { CollectionError, show } from "../model/errors.js";
import { coerced, probe } from "./coerced-keys.js";
import type { Context } from "./context.js";
import { type QueryPlan, type QueryTarget, typeAt } from "./query-plan.js";
import { readyIndex, storedRange } from "./query-rows.js";
import type { Scope } from "./scopes.js";

const TYPES = new Map([
  ["#b:", "booleans"],
  ["#n:", "numbers"],
  ["#s:", "strings or dates"],
]);
/** So many entries with other values in the first fields are searched for the type. */
const SAMPLE = 1000;
const STORED_DATE = /^#s:\d{4}-\d\d-\d\dt[\d:.]{12}z(#|$)/i;
/** An ISO date or its beginning, possibly followed by a character that sorts after all of it. */
const ISO_BOUND = /^(\d{0,4}|\d{4}-(\d\d-)?\d{0,2}|\d{4}-\d\d-\d\dT[\d:.+Z-]*)[z~-\uffff]*$/;

export interface Querying {
  readonly context: Context;
  readonly scope: Scope;
  readonly target: QueryTarget;
}

/** The types that each field has had. They spare a query without results any further read. */
const known = new WeakMap<object, Set<string>>();

function typesOf(field: Field): Set<string> {
  return known.get(field) ?? (known.set(field, new Set()).get(field) as Set<string>);
}

/**
 * @param positions some of those that the query has matched
 * @param isDeletion whether stored dates count as dates even if no schema says so
 */
export async function checkBounds(
  querying: Querying,
  plan: QueryPlan,
  positions: readonly (string | undefined)[],
  isDeletion: boolean = false,
): Promise<void> {
  const { base, bounds, values } = plan;
  // The first page has been checked.
  if (plan.after !== undefined) return;
  if (positions[0] === undefined && base !== "") await checkPrefix(querying, plan);
  const field = querying.target.fields[values.length];
  if (field === undefined || bounds.length === 0) return;
  const held = typesOf(field);
  const parts = positions.flatMap((one) => one?.slice(base.length) ?? []);
  const matched = parts.map((one) => typeAt(one, "")).filter((one) => TYPES.has(one));
  const outputOf = (value: unknown) => outputAt(querying, plan, values.length, value);
  for (const { name, value, type } of bounds) {
    // `startsWith` matches only strings.
    if (!TYPES.has(type) || name === "startsWith") continue;
    const refuse = (types: string | undefined): never => {
      const reason = "so it would match all records or none; convert the bound";
      throw refusal(
        querying,
        `${name} is ${kindOf(value)}, but ${field.subject} holds ${types}, ${reason}`,
      );
    };
    const isText = typeof value === "string" && !ISO_BOUND.test(value);
    if (isText && parts.every((one) => STORED_DATE.test(one))) {
      const areDates = querying.context.codec.hasSchema
        ? (await outputOf(new Date().toJSON())) instanceof Date
        : isDeletion && parts.length > 0;
      if (areDates && typeof (await outputOf(value)) !== "string") refuse("dates");
    }
    if (matched.length === 0 && held.has(type)) continue;
    const found = matched.includes(type)
      ? type
      : await findType(querying, plan, type, values.length);
    if (found === type) held.add(type);
    if (found === type || !TYPES.has(found)) continue;
    // An empty result is right if the field may hold the bound, but does not yet.
    const mayHold = querying.context.codec.hasSchema
      ? typeOf(await outputOf(value)) === type
      : typeof value === "string" && !/^\d/.test(value) && converted(value, found) === undefined;
    if (matched.length > 0 || !mayHold) refuse(TYPES.get(found));
  }
}

/** Refuses a prefix without matches only if its stored form has some, so a right result stays. */
async function checkPrefix(querying: Querying, plan: QueryPlan): Promise<void> {
  const { context, scope, target } = querying;
  const { values, base, options } = plan;
  const paths = pathsOf(querying).slice(0, values.length);
  const meant = (await coerced(context, paths, values, options)) ?? [...values];
  let other = "";
  for (const [at, value] of meant.entries()) {
    const [field, type] = [target.fields[at] as Field, typeOf(value)];
    const isKnown = type === "" || typesOf(field).has(type);
    if (!isKnown && typeOf(await outputAt(querying, plan, at, value)) !== type) {
      const found = await findType(querying, { ...plan, base: other }, type, at);
      if (found === type) typesOf(field).add(type);
      else meant[at] = converted(value, found) ?? value;
    }
    other += field.partOf(meant[at]);
  }
  if (other === base) return;
  const moved = (position: string): string => other + position.slice(base.length);
  const range = { prefix: moved(plan.prefix), from: moved(plan.from), to: moved(plan.to) };
  const source = { start: startOf(querying), plan: { ...plan, ...range } };
  if ((await scope.scan(storedRange(source, undefined, 1), options, true)).length === 0) return;
  const message = `prefix is ${show(values)}, but ${target.label} holds it as ${show(meant)}; pass that`;
  throw refusal(querying, message);
}

/** The same value in another type, if it has such a form. */
function converted(value: unknown, type: string): unknown {
  const text = String(jsonOf(value));
  if (type === "#s:") return text;
  if (type === "#b:") return text === "true" || (text === "false" ? false : undefined);
  const number = STORED_DATE.test(`#s:${text}`) ? Date.parse(text) : Number(text.trim() || "NaN");
  return type === "#n:" && Number.isFinite(number) ? number : undefined;
}

function jsonOf(value: unknown): string | number | boolean {
  return typeof value === "object" ? (value as Date).toJSON() : (value as string);
}

function typeOf(value: unknown): string {
  return value === undefined || value === null ? "" : typeAt(encodePart(value, ""), "");
}

/** What the schema makes of a value in the field at position `at`. */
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

function startOf({ context, target }: Querying): string {
  const { definitions, layout } = context;
  const index = definitions.last && readyIndex(context, definitions.last, target);
  return index?.prefix ?? layout.recordPrefix;
}

function refusal({ target: { index } }: Querying, message: string): CollectionError {
  return new CollectionError(
    "COLLECTION_NOT_INDEXABLE",
    message,
    index ? { index: index.name } : {},
  );
}

/** `type` if the field holds it, or else another type that follows the query's prefix, or "". */
async function findType(
  querying: Querying,
  { base, options }: QueryPlan,
  type: string,
  at: number,
): Promise<string> {
  const [{ scope }, start] = [querying, startOf(querying)];
  const typesAt = async (prefix: string, limit: number): Promise<string[]> => {
    const found = await scope.scan({ prefix: start + prefix, reverse: true, limit }, options, true);
    const parts = found.map(({ key }) => key.slice(start.length).split(SEPARATOR)[at + 1] ?? "");
    return parts.map((part) => typeAt(SEPARATOR + part, ""));
  };
  const [last = ""] = await typesAt(base + SEPARATOR, 1);
  if (last === type || !TYPES.has(last)) return last;
  if ((await typesAt(base + type, 1)).length > 0) return type;
  return base !== "" && (await typesAt(SEPARATOR, SAMPLE)).includes(type) ? type : last;
}
