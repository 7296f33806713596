/**
 * The *condition* of a partial index, which is its option `where`. It is part of the stored
 * definition and depends only on a record's JSON data, so every program decides alike.
 */
import { isDate, sortableText, untyped } from "@titan/kv-common";
import { isRecord } from "@titan/platform";
import type { IndexOptions, IndexStatus } from "../model/api.js";
import { show } from "../model/errors.js";
import type { Scalar } from "../model/field-types.js";
import { isFieldPath } from "./field-paths.js";
import { kindOf } from "./key-values.js";
import { stepsOf } from "./path-steps.js";

type StoredCondition = NonNullable<IndexStatus["where"]>;
type GivenCondition = NonNullable<IndexOptions["where"]>;

const MAX_FIELDS = 8;
const MAX_VALUES = 1000;

/** The paths of all fields on which a record's entries in an index depend. */
export function fieldsReadBy({
  fields,
  where,
}: Pick<IndexStatus, "fields"> & Pick<IndexOptions, "where">): readonly string[] {
  return where === undefined ? fields : [...fields, ...Object.keys(where)];
}

/** Returns the test of whether a record's data matches. The test never throws. */
export function matcherOf(where: StoredCondition): (data: unknown) => boolean {
  const tests = Object.entries(where).map(([path, given]) => {
    const steps = stepsOf(path);
    const wanted = new Set<unknown>([given].flat());
    // A value of a kept type counts as its JSON, as it does for earlier releases.
    const isWanted = (value: unknown): boolean => wanted.has(untyped(value));
    return (data: unknown): boolean => {
      const values = valuesAt(data, steps);
      return values.length === 0 ? wanted.has(null) : values.some(isWanted);
    };
  });
  return (data) => tests.every((test) => test(data));
}

/**
 * Returns a function that says why a record must be refused, if it must: a path meets an array that
 * it does not name with "[]", or names one that is none. The record would otherwise be left out
 * silently. One that fails the condition of another field is left out anyway.
 */
export function misfitFinderOf(where: StoredCondition): (data: unknown) => string | undefined {
  const tests = Object.entries(where).map(([path, given]) => ({
    path,
    steps: stepsOf(path),
    // An array is not null, so a test for null alone has an answer.
    wantsValue: [given].flat().some((value) => value !== null),
    matches: matcherOf({ [path]: given }),
  }));
  return (data) => {
    let found: string | undefined;
    for (const { path, steps, wantsValue, matches } of tests) {
      const misfit = misfitAt(data, steps, wantsValue);
      if (misfit === undefined && !matches(data)) return undefined;
      if (misfit !== undefined) found ??= `has ${show(path)} in its where, but ${misfit}`;
    }
    return found;
  };
}

function misfitAt(
  value: unknown,
  steps: readonly string[],
  wantsValue: boolean,
  at: number = 0,
): string | undefined {
  if (value === undefined || value === null) return undefined;
  const step = steps[at];
  if (Array.isArray(value) && step === "[]") {
    let misfit: string | undefined;
    for (const item of value) misfit ??= misfitAt(item, steps, wantsValue, at + 1);
    return misfit;
  }
  if (step === "[]") return `that requires an array, not ${kindOf(value)}`;
  if (Array.isArray(value) && (step !== undefined || wantsValue)) {
    const path = steps.toSpliced(at, 0, "[]").join(".").replaceAll(".[]", "[]");
    return `the record has an array there; to match its elements, write ${show(path)}`;
  }
  if (step === undefined || !isRecord(value) || !Object.hasOwn(value, step)) return undefined;
  return misfitAt(value[step], steps, wantsValue, at + 1);
}

/** The values at a path, without missing and null ones. */
function valuesAt(data: unknown, steps: readonly string[]): unknown[] {
  let values = [data];
  for (const step of steps) {
    values =
      step === "[]"
        ? values.filter(Array.isArray).flat()
        : values.map((one) => (isRecord(one) && Object.hasOwn(one, step) ? one[step] : undefined));
  }
  return values.filter((value) => value !== undefined && value !== null);
}

/** Compares conditions without regard to the order of their fields and values. */
export function isSameCondition(a?: StoredCondition, b?: StoredCondition): boolean {
  if (a === undefined || b === undefined) return a === b;
  if (JSON.stringify(a) === JSON.stringify(b)) return true;
  const pairsOf = (where: StoredCondition): Set<string> =>
    new Set(
      Object.entries(where).flatMap(([path, values]) =>
        [values].flat().map((value) => JSON.stringify([path, value])),
      ),
    );
  const [first, second] = [pairsOf(a), pairsOf(b)];
  return first.size === second.size && [...first].every((pair) => second.has(pair));
}

export function isStoredCondition(where: unknown): where is StoredCondition {
  return isRecord(where) && Object.values(where).flat().every(isStoredValue);
}

function isStoredValue(value: unknown): value is Scalar | null {
  return value === null || ["string", "boolean"].includes(typeof value) || Number.isFinite(value);
}

/**
 * Checks the option `where`. Returns `undefined` if it has no fields, since all records then match.
 * @param subject names the index in errors
 */
export function checkCondition(where: unknown, subject: string): GivenCondition | undefined {
  if (where === undefined) return undefined;
  if (!isPlainObject(where)) {
    throw new TypeError(
      `where of ${subject} must be a plain object of fields and their values, such as { deletedAt: null }`,
    );
  }
  const paths = [...Object.keys(where), ...Object.getOwnPropertySymbols(where)];
  if (paths.length > MAX_FIELDS || !paths.every(isFieldPath)) {
    throw new TypeError(
      `where of ${subject} takes up to ${MAX_FIELDS} fields, such as "role", "address.city" or "tags[]"`,
    );
  }
  for (const [path, given] of Object.entries(where)) {
    const values: unknown[] = Array.isArray(given) ? given : [given];
    if (values.length === 0 || values.length > MAX_VALUES) {
      const reason = `needs 1 to ${MAX_VALUES} values, not ${values.length}`;
      throw new TypeError(`${describeField(path, subject)} ${reason}`);
    }
    for (const value of values) toJsonValue(value, path, subject);
  }
  return paths.length === 0 ? undefined : (where as GivenCondition);
}

/**
 * Copies a checked condition in the form that the definition holds.
 * @param convert gives the form in which the schema stores a value of the field at `path`
 */
export function toStoredCondition(
  where: GivenCondition,
  subject: string,
  convert: (path: string, value: unknown) => unknown,
): StoredCondition {
  const entries = Object.entries(where).map(([path, given]) => {
    const store = (value: unknown): Scalar | null =>
      value === null ? null : toJsonValue(convert(path, value), path, subject);
    return [path, Array.isArray(given) ? given.map(store) : store(given)] as const;
  });
  return Object.fromEntries(entries);
}

function toJsonValue(value: unknown, path: string, subject: string): Scalar | null {
  if (isStoredValue(value)) return value;
  if (isDate(value) && !Number.isNaN(value.getTime())) return value.toJSON();
  const text = typeof value === "bigint" ? `${value}` : sortableText(value);
  if (text !== undefined) return text;
  const advice = kindOf(value) === "an object" ? "; there are no operators" : "";
  throw new TypeError(
    `${describeField(path, subject)} must be a string, finite number, bigint, boolean, date or null, or a list of those, not ${kindOf(value)}${advice}`,
  );
}

/** A map or an instance of a class may hide its fields, and would then seem to match all records. */
function isPlainObject(value: unknown): value is Record<string, unknown> {
  if (!isRecord(value)) return false;
  // `Object.prototype` is not compared, since another realm, such as Jest's, has its own.
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

function describeField(path: string, subject: string): string {
  return `the field ${show(path)} in where of ${subject}`;
}
