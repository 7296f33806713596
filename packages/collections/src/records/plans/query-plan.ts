/**
 * Checks a query, and turns it into a *plan*: a range of positions, with the query's options. A
 * *position* is a key without the prefix of its index, or of the records. For example, the entry
 * `users#i#age.1#n:b42#n:a7` has the position `#n:b42#n:a7`. A cursor holds the last position of a
 * page and a hash of its query.
 */
import { ORDERED_RANGE } from "@titan/kv-common";
import { checkOptions } from "@titan/platform";
import type { DeclaredIndex } from "../../format/definition.js";
import type { Field } from "../../format/field-paths.js";
import { hashOf } from "../../format/hash.js";
import { AFTER_PARTS, compareKeys, kindOf, NULL_PART } from "../../format/key-values.js";
import type { RecordOptions } from "../../model/api.js";
import { CollectionError } from "../../model/errors.js";
import type { Context } from "../context/context.js";
import { RECORD_OPTIONS, type Scope } from "../context/scopes.js";
import type { FindPending } from "./pending-entries.js";

const NOT_ASCII = /[^ -~]/;
export const BOUNDS = ["gt", "gte", "lt", "lte", "startsWith"] as const;
const RANGE_OPTIONS = { ...RECORD_OPTIONS, ...ORDERED_RANGE, startsWith: true };
const OPTIONS = {
  ...RANGE_OPTIONS,
  cursor: true,
  filter: true,
  onError: true,
};
/** The parts for infinite bounds, which sort before and after those of all stored numbers. */
const INFINITE = new Map<unknown, string>([
  [Number.NEGATIVE_INFINITY, "#n:"],
  [Number.POSITIVE_INFINITY, "#n:~"],
]);

export type AnyQuery = { readonly [Name in keyof typeof OPTIONS]?: unknown };

/** What a query reads: an index, or the records by primary key. */
export interface QueryTarget {
  readonly label: string;
  readonly index?: DeclaredIndex;
  readonly fields: readonly Field[];
  /** Converts a value for the field at position `at` to the form that the field's codec stores. */
  readonly toStored: ((at: number, value: unknown, isBound: boolean) => unknown) | undefined;
  /** Stores the index's new defaults, if opening has left that to the first query. */
  storeDefaults?(scope: Scope, plan: QueryPlan): Promise<void>;
  /**
   * Runs `read`, possibly twice, so that it sees the records that older programs have written.
   * `read` must pass the definition, as of the instant that it reads, to `definitions.parse`. If it
   * is given `findPending`, it must read in a snapshot and call that function there.
   */
  whenCurrent<R>(
    scope: Scope,
    plan: QueryPlan,
    read: (findPending?: FindPending) => Promise<R>,
  ): Promise<R>;
}

export interface Querying {
  readonly context: Context;
  readonly scope: Scope;
  readonly target: QueryTarget;
}

interface Bound {
  readonly name: string;
  readonly value: unknown;
  /** The tag at the start of the encoded value, such as `#n:` for a number. */
  readonly type: string;
}

export interface QueryPlan {
  /** Matching positions begin with `prefix`, and are at least `from` and less than `to`. */
  readonly prefix: string;
  readonly from: string;
  readonly to: string;
  readonly reverse: boolean;
  /** The exact `values` that the query gives for the first fields, encoded as parts of a key. */
  readonly base: string;
  readonly values: readonly unknown[];
  /** The finite bounds on the next field. */
  readonly bounds: readonly Bound[];
  /** Whether one record can match at several positions, through the elements of an array. */
  readonly mayRepeat: boolean;
  readonly limit: number | undefined;
  /** The position after which the query continues. */
  readonly after: string | undefined;
  readonly filter: ((record: unknown) => unknown) | undefined;
  readonly onError: ((error: Error) => unknown) | undefined;
  readonly options: RecordOptions;
  /** Whether the query is the `get` of a unique value. */
  readonly isLookup: boolean;
  /** Whether the defaults that are not stored yet are outside the range. `storeDefaults` sets this. */
  excludesDefaults: boolean;
}

export function planQuery(
  target: QueryTarget,
  given: AnyQuery | undefined,
  call: string,
): QueryPlan {
  checkOptions(given, call === "live()" ? RANGE_OPTIONS : OPTIONS, call);
  if (Array.isArray(given)) throw new TypeError(`${call} takes an object, such as { prefix: [] }`);
  const query = inStoredForm(target, given ?? {});
  const {
    prefix: values = [],
    reverse = false,
    limit,
    cursor,
    filter,
    onError,
    timeoutMs,
    signal,
    independent,
  } = query;
  const { fields } = target;
  if (!Array.isArray(values) || values.length > fields.length) {
    const advice = "to match the beginning of a string, use startsWith";
    throw new TypeError(
      `prefix must be an array of exact values for at most ${fields.length} fields; ${advice}`,
    );
  }
  if (typeof reverse !== "boolean") throw new TypeError("reverse must be true or false");
  checkFunction(filter, "filter");
  checkFunction(onError, "onError");
  const isCount = Number.isSafeInteger(limit) && (limit as number) > 0;
  if (limit !== undefined && limit !== Number.POSITIVE_INFINITY && !isCount) {
    throw new RangeError(`limit must be a positive integer, not ${kindOf(limit)}`);
  }
  let base = "";
  for (const [at, value] of values.entries()) base += (fields[at] as Field).lookupOf(value);
  // The fields are named one by one, because a spread would add about 5% to a short query.
  const { prefix, from, to, bounds } = rangeOf(base, fields[values.length], query);
  const isFirstPage = cursor === undefined || cursor === null || cursor === "";
  return {
    prefix,
    from,
    to,
    reverse,
    base,
    values,
    bounds,
    mayRepeat: fields.findIndex((field) => field.isArray) >= values.length,
    limit: limit as number | undefined,
    after: isFirstPage ? undefined : positionOf(target, { prefix, from, to, reverse }, cursor),
    filter: filter as QueryPlan["filter"],
    onError: onError as QueryPlan["onError"],
    options: { timeoutMs, signal, independent } as RecordOptions,
    isLookup: call === "get()",
    excludesDefaults: false,
  };
}

function checkFunction(given: unknown, name: string): void {
  if (given !== undefined && typeof given !== "function")
    throw new TypeError(`${name} must be a function`);
}

function inStoredForm({ toStored }: QueryTarget, query: AnyQuery): AnyQuery {
  const { prefix = [] } = query;
  if (toStored === undefined || !Array.isArray(prefix)) return query;
  const stored = { ...query, prefix: prefix.map((value, at) => toStored(at, value, false)) };
  for (const name of BOUNDS) {
    if (query[name] !== undefined) stored[name] = toStored(prefix.length, query[name], true);
  }
  return stored;
}

type Range = Pick<QueryPlan, "prefix" | "from" | "to">;
type BoundedRange = Range & Pick<QueryPlan, "bounds">;
type OrderedRange = Range & Pick<QueryPlan, "reverse">;

function rangeOf(base: string, field: Field | undefined, query: AnyQuery): BoundedRange {
  const bounds: Bound[] = [];
  let [prefix, from, to] = [base, base, base + AFTER_PARTS];
  for (const name of BOUNDS) {
    const value = query[name];
    if (value === undefined) continue;
    if (field === undefined) {
      throw new TypeError(`${name} bounds the field after prefix, but prefix gives all fields`);
    }
    const at = base + (INFINITE.get(value) ?? field.boundOf(value));
    // A missing value is not less than a bound: "due before today" must not match it.
    const present = base + NULL_PART + AFTER_PARTS;
    if (field.includesMissing && value !== null && compareKeys(present, from) > 0) from = present;
    if (!INFINITE.has(value)) bounds.push({ name, value, type: typeAt(at, base) });
    const bound = name === "gt" || name === "lte" ? at + AFTER_PARTS : at;
    if (name === "startsWith") {
      if (typeof value !== "string") throw new TypeError("startsWith must be a string");
      prefix = at;
    } else if (name === "gt" || name === "gte") {
      if (compareKeys(bound, from) > 0) from = bound;
    } else if (compareKeys(bound, to) < 0) {
      to = bound;
    }
  }
  return { prefix, from, to, bounds };
}

/** Returns the type tag, such as `#n:`, of the encoded value that follows `base`. */
export function typeAt(position: string, base: string): string {
  return position.slice(base.length, base.length + 3);
}

export function isInRange({ prefix, from, to }: Range, position: string): boolean {
  return (
    position.startsWith(prefix) && compareKeys(position, from) >= 0 && compareKeys(position, to) < 0
  );
}

/**
 * The cursor that continues a query after `position`. Cursors are safe in URLs. They are not
 * secret, and cannot lead outside their query's range.
 */
export function cursorAt(target: QueryTarget, range: OrderedRange, position: string): string {
  const bytes = NOT_ASCII.test(position)
    ? String.fromCharCode(...new TextEncoder().encode(position))
    : position;
  const base64 = btoa(bytes).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
  return checksum(target, range, position) + base64;
}

function positionOf(target: QueryTarget, range: OrderedRange, cursor: unknown): string {
  try {
    const bytes = atob((cursor as string).slice(8).replaceAll("-", "+").replaceAll("_", "/"));
    const position = new TextDecoder().decode(Uint8Array.from(bytes, (one) => one.charCodeAt(0)));
    if (cursorAt(target, range, position) === cursor && isInRange(range, position)) return position;
  } catch {
    // Text that is not base64 is refused below.
  }
  const message = `the cursor does not belong to this query of ${target.label}; pass it with the same prefix, bounds and reverse`;
  throw new CollectionError("COLLECTION_WRONG_CURSOR", message);
}

function checksum({ label, index }: QueryTarget, range: OrderedRange, position: string): string {
  const text = `${label} ${index?.fields.join()} ${index?.unique} ${range.prefix} ${range.from} ${range.to} ${range.reverse} ${position}`;
  return hashOf(text);
}
