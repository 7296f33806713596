/**
 * Refuses a bound of a type that the index does not hold. Types sort one after the other, so such a
 * bound would match all records or none. The result of the query usually shows the type already.
 */
import { kindOf, SEPARATOR } from "../format/key-values.js";
import { CollectionError } from "../model/errors.js";
import type { Context } from "./context.js";
import { type QueryPlan, type QueryTarget, typeAt } from "./query-plan.js";
import { readyIndex } from "./query-rows.js";
import type { Scope } from "./scopes.js";

const TYPES = new Map([
  ["#b:", "booleans"],
  ["#n:", "numbers"],
  ["#s:", "strings or dates"],
]);
/** So many entries with other values in the first fields are searched for the type. */
const SAMPLE = 1000;

export interface Querying {
  readonly context: Context;
  readonly scope: Scope;
  readonly target: QueryTarget;
}

/** The types that each field has had. They spare a query without results any further read. */
const known = new WeakMap<object, Set<string>>();

/** @param positions some of those that the query has matched */
export async function checkBounds(
  querying: Querying,
  plan: QueryPlan,
  positions: readonly (string | undefined)[],
): Promise<void> {
  const { base, bounds, after } = plan;
  const depth = base.split(SEPARATOR).length;
  const field = querying.target.fields[depth - 1];
  // The first page has been checked.
  if (field === undefined || bounds.length === 0 || after !== undefined) return;
  const held = known.get(field) ?? new Set();
  known.set(field, held);
  const matched = positions.map((one = "") => typeAt(one, base)).filter((one) => TYPES.has(one));
  for (const { name, value, type } of bounds) {
    if (!TYPES.has(type) || (matched.length === 0 && held.has(type))) continue;
    const found = matched.includes(type) ? type : await findType(querying, plan, type, depth);
    if (found === type) held.add(type);
    if (found === type || !TYPES.has(found)) continue;
    const message = `${name} is ${kindOf(value)}, but ${field.subject} holds ${TYPES.get(found)}, so it would match all records or none; convert the bound`;
    const index = querying.target.index?.name;
    throw new CollectionError("COLLECTION_NOT_INDEXABLE", message, index ? { index } : {});
  }
}

/** `type` if the field holds it, or else another type that follows the query's prefix, or "". */
async function findType(
  querying: Querying,
  { base, options }: QueryPlan,
  type: string,
  depth: number,
): Promise<string> {
  const { context, scope, target } = querying;
  const { definitions, layout } = context;
  const index = target.index && definitions.last && readyIndex(context, definitions.last, target);
  const start = index?.prefix ?? layout.recordPrefix;
  const typesAt = async (prefix: string, limit: number): Promise<string[]> => {
    const found = await scope.scan({ prefix: start + prefix, reverse: true, limit }, options, true);
    const parts = found.map(({ key }) => key.slice(start.length).split(SEPARATOR)[depth] ?? "");
    return parts.map((part) => typeAt(SEPARATOR + part, ""));
  };
  const [last = ""] = await typesAt(base + SEPARATOR, 1);
  if (last === type || !TYPES.has(last)) return last;
  if ((await typesAt(base + type, 1)).length > 0) return type;
  return base !== "" && (await typesAt(SEPARATOR, SAMPLE)).includes(type) ? type : last;
}
