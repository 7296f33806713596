/**
 * Checks the conditions of `cas` and `txn` as a program writes them, such as
 * `{ key, value: 5, is: "less" }`, and converts them to the form that `conditions.ts` evaluates.
 * The *operand* is the value in the condition. The view's codec decides whether it is compared as
 * bytes, as JSON or as a decoded value.
 *
 * Comparing the stored bytes or JSON with the operand gives an *order*: negative, 0 or positive as
 * in a sort, or `NaN` if they differ but cannot be ordered. A condition's `refine` function then
 * corrects the order with the codec, for example to 0 if different bytes decode to the same value.
 */
import { isDeepStrictEqual, types } from "node:util";
import { checkOptions, isRecord, reasonOf } from "@titan/platform";
import { isDeepEqual } from "../values/deep-equal.js";
import { findNumbers, isFraction, isRounded } from "../values/exact-json.js";
import { toJsonData } from "../values/json-data.js";
import { encodeJson, jsonText } from "../values/json-values.js";
import { keptTypeOf, sortableText } from "../values/kept-types.js";
import { attempt, typeNameOf } from "../values/value-parts.js";
import type { ResolvedCodec } from "../values/values.js";
import {
  ComparedValue,
  type Comparison,
  type Condition,
  isOrdering,
  jsonOperandProblem,
  type Refine,
} from "./conditions.js";

export interface ConditionContext {
  readonly codec: ResolvedCodec<unknown>;
  readonly hasRevisions: boolean;
  /** Encodes a value with the checks and errors of a write. */
  encode(value: unknown): Uint8Array;
}

type OnValue = Extract<Condition, { readonly type: "value" }>;

/**
 * An internal value of `as`. It compares like `as: "json"`, but first rounds fractions to doubles,
 * as a view with `values: "json"` does: 0.10000000000000001 equals 0.1. The owner of a shared store
 * uses it for the conditions that other processes send.
 */
export const AS_JSON_VIEW: unique symbol = Symbol("as a JSON view");

const COMPARISONS: readonly Comparison[] = ["equal", "not-equal", "less", "greater"];
const FIELDS = { key: true, exists: true, value: true, is: true, as: true };
const FIELDS_WITH_REVISION = { ...FIELDS, revision: true };
const ENTRY_FIELDS = { key: true, value: true, revision: true, ttlMs: true };
const CAS_FIELDS = { expected: true, value: true, remove: true, ttlMs: true };

/**
 * Converts one item of a transaction's `if`, without its key. An entry that was read may serve as
 * an item; it gives two conditions, on the revision and on the value.
 * @throws TypeError for unknown, missing or contradictory fields; RangeError for a bad revision
 */
export function parseCondition(given: unknown, context: ConditionContext): Condition[] {
  if (!isRecord(given))
    throw new TypeError("a condition must be an object, such as { key, value }");
  const { exists, value, revision, is = "equal", as } = given;
  if (isEntry(given, context)) {
    checkOptions(given, ENTRY_FIELDS, "a condition with both a value and a revision");
    return [onRevision(revision, "equal"), onEntryValue(value, context)];
  }
  checkOptions(given, context.hasRevisions ? FIELDS_WITH_REVISION : FIELDS, "a condition");
  if ([exists, value, revision].filter((field) => field !== undefined).length !== 1) {
    const targets = context.hasRevisions ? "a value, a revision" : "a value";
    throw new TypeError(`a condition must have ${targets} or exists, and only one of them`);
  }
  const operator = COMPARISONS.find((name) => name === is);
  if (operator === undefined) throw new TypeError(`is must be one of ${COMPARISONS.join(", ")}`);
  if (as === AS_JSON_VIEW) return [onJson(context.encode(value), operator, true)];
  if (as !== undefined) {
    if (as !== "json" || value === undefined)
      throw new TypeError('as must be "json" and requires a value');
    const { kind } = context.codec;
    if (kind === "bytes" || kind === "custom")
      return [onJson(context.encode(value), operator, false)];
  }
  if (value !== undefined) return [onValue(value, operator, context, as === undefined)];
  if (revision !== undefined) return [onRevision(revision, operator)];
  if (typeof exists !== "boolean") throw new TypeError("exists must be true or false");
  if (operator !== "equal") throw new TypeError(`exists cannot be combined with is: "${operator}"`);
  return [{ type: "exists", operator, exists }];
}

/**
 * Checks the request of a `cas`.
 * @returns its expectation as an argument for {@link parseCondition}
 */
export function casCondition(request: unknown, context: ConditionContext): object {
  if (!isRecord(request)) throw new TypeError("cas() takes a request: { expected, value }");
  checkOptions(request, CAS_FIELDS, "the request of cas()");
  const { expected, value, ttlMs, remove = false } = request;
  if (typeof remove !== "boolean") throw new TypeError("remove must be true or false");
  if (remove ? value !== undefined || ttlMs !== undefined : value === undefined) {
    throw new TypeError("cas() takes either a value (and perhaps ttlMs) or remove: true");
  }
  if (expected === "absent" || expected === "present") return { exists: expected === "present" };
  const { hasRevisions } = context;
  const revision = hasRevisions && isRecord(expected) ? expected["revision"] : undefined;
  if (!isRecord(expected) || (revision ?? expected["value"]) === undefined) {
    const forms = hasRevisions ? "{ value }, { revision }" : "{ value }";
    throw new TypeError(`expected must be ${forms}, "absent" or "present"`);
  }
  const fields = hasRevisions ? ENTRY_FIELDS : { value: true };
  checkOptions(expected, fields, "expected");
  return { revision, value: expected["value"] };
}

function isEntry(given: Record<string, unknown>, { hasRevisions }: ConditionContext): boolean {
  return hasRevisions && given["revision"] !== undefined && given["value"] !== undefined;
}

function onRevision(revision: unknown, operator: Comparison): Condition {
  if (typeof revision !== "number") throw new TypeError("revision must be a number");
  if (Number.isSafeInteger(revision) && revision >= 0)
    return { type: "revision", operator, revision };
  throw new RangeError(`revision must be an integer of 0 or more: ${revision}`);
}

function onJson(value: Uint8Array, operator: Comparison, roundsFractions: boolean): OnValue {
  const problem = jsonOperandProblem(value, operator);
  if (problem !== undefined) throw new TypeError(problem);
  return { type: "value", operator, value, json: true, roundsFractions };
}

/**
 * The condition on the value of an entry that also gives its revision. The operand matches the
 * stored bytes, and also what a read or an increment returned for them. Otherwise an unchanged
 * entry would never match if reading it rounds a number, or its codec adds a nonce.
 */
function onEntryValue(operand: unknown, context: ConditionContext): Condition {
  const { codec } = context;
  const exact = onValue(operand, "equal", context, true);
  const refine: Refine = (bytes, order, stored) => {
    if (order === 0 || codec.kind === "bytes") return order;
    // The operand has a number that a double cannot hold. It cannot have come from a read, so the
    // caller means all its digits.
    if (exact.json && findNumbers(jsonText(exact.value) ?? "", isRounded).size > 0) return order;
    if (typeof operand === "number" && Buffer.from(String(operand)).equals(bytes)) return 0;
    const read = decoded(stored, codec);
    if (
      read !== undefined &&
      isDeepEqual(
        read,
        attempt(() => codec.decode(exact.value)),
      )
    )
      return 0;
    return exact.refine?.(bytes, order, stored) ?? order;
  };
  return { ...exact, refine, ofEntry: true };
}

function onValue(
  operand: unknown,
  operator: Comparison,
  context: ConditionContext,
  roundsFractions: boolean,
): OnValue {
  const { codec } = context;
  if (isOrdering(operator) && (codec.kind === "json" || codec.kind === "schema"))
    checkSortable(operand, operator);
  if (codec.kind === "schema" && isOrdering(operator))
    return onBound(operand, operator, codec, roundsFractions);
  const value = context.encode(operand);
  const onBytes = { type: "value", operator, value } as const;
  if (codec.kind === "bytes") return onBytes;
  if (codec.kind === "json") return onJson(value, operator, roundsFractions);
  // A serializer may write equal values as different texts, and its texts do not sort as the values
  // do. So its values are compared after decoding.
  const isSerialized = codec.decodeText !== undefined;
  if (!isOrdering(operator)) {
    const isSame = (stored: ComparedValue): boolean =>
      isSerialized && isSameData(decoded(stored, codec), codec.decode(value));
    // Equal bytes always match. Different bytes may still stand for the same value, which only
    // `refine` can find out.
    return {
      ...onBytes,
      refine: (_bytes, order, stored) =>
        order && (isSame(stored) ? 0 : compareAsRead(stored, value, codec, roundsFractions)),
    };
  }
  if (!isNumeric(operand) && !isSerialized) return onBytes;
  if (!isNumeric(operand) && !types.isDate(operand) && typeof operand !== "string")
    throw new TypeError(`"${operator}" compares numbers, strings or dates only`);
  const refine: Refine = (_bytes, _order, stored) => compareValues(decoded(stored, codec), operand);
  return { ...onBytes, refine };
}

/** Refuses a bound of a kept type whose JSON does not sort as its values do. */
function checkSortable(bound: unknown, operator: Comparison): void {
  if (typeof bound !== "object" || !keptTypeOf(bound) || sortableText(bound) !== undefined) return;
  throw new TypeError(`"${operator}" cannot compare this ${typeNameOf(bound)}`);
}

/**
 * Whether two values are deeply equal and hold no instance of a program's class, which could differ
 * in private fields. `structuredClone` drops such a class, so the clone then differs from the
 * original.
 */
function isSameData(a: unknown, b: unknown): boolean {
  return (
    isDeepStrictEqual(a, b) && attempt(() => isDeepStrictEqual(structuredClone(a), a)) === true
  );
}

/**
 * Orders two strings, dates or numbers, and returns `NaN` for any other pair. Strings sort by their
 * UTF-8 bytes, as in a JSON comparison.
 */
function compareValues(a: unknown, b: unknown): number {
  if (typeof a === "string" && typeof b === "string")
    return Buffer.compare(Buffer.from(a), Buffer.from(b));
  if (types.isDate(a) && types.isDate(b)) return Math.sign(a.getTime() - b.getTime());
  return isNumeric(a) && isNumeric(b) ? Number(a > b) - Number(a < b) : Number.NaN;
}

/**
 * A "less" or "greater" condition under a schema. The bound need not fit the schema: a value that
 * must be positive may be compared with 0.
 */
function onBound(
  bound: unknown,
  operator: Comparison,
  codec: ResolvedCodec<unknown>,
  roundsFractions: boolean,
): OnValue {
  const output = attempt(() => codec.decode(codec.encode(bound))) ?? bound;
  let value: Uint8Array;
  try {
    // The schema may convert the bound's type, such as "5" to 5. A change within the type, such as
    // rounding, is ignored because it would move the bound.
    value = encodeBound(typeof output === typeof bound ? bound : output);
  } catch (cause) {
    const message = `"${operator}" compares JSON numbers or strings only: ${reasonOf(cause)}`;
    throw new TypeError(message, { cause });
  }
  const refine: Refine = (_bytes, order, stored) => {
    if (!Number.isNaN(order)) return order;
    const read = stored.once("output", () =>
      attempt(() => new ComparedValue({ value: encodeBound(decoded(stored, codec)) })),
    );
    return read?.compareJson(value) ?? order;
  };
  return { ...onJson(value, operator, roundsFractions), refine };
}

/** A schema's output may be of any class, which is then compared by its `toJSON`. */
function encodeBound(bound: unknown): Uint8Array {
  return encodeJson(toJsonData(bound, "converted"));
}

/** Gives 0 if reading `stored` and writing it back would store `operand`. */
function compareAsRead(
  stored: ComparedValue,
  operand: Uint8Array,
  codec: ResolvedCodec<unknown>,
  roundsFractions: boolean,
): number {
  const rewrite = (bytes: Uint8Array): ComparedValue | undefined =>
    attempt(() => new ComparedValue({ value: codec.encode(codec.decode(bytes)) }));
  const current = stored.once("rewritten", rewrite);
  if (current === undefined) return Number.NaN;
  const isJson = codec.kind === "schema";
  const order = isJson ? current.compareJson(operand) : Buffer.compare(current.bytes, operand);
  if (order === 0)
    return isJson && reliesOnRounding(stored, operand, roundsFractions) ? Number.NaN : 0;
  const isSame = (bytes: Uint8Array): boolean => Buffer.compare(current.bytes, bytes) === 0;
  if (stored.once("stable", (bytes) => isSame(bytes) || isSame((rewrite(bytes) ?? current).bytes)))
    return order;
  // The codec gives other bytes each time, so no operand could ever match. Reporting a mismatch
  // would make the caller's retry loop endless.
  throw new TypeError(
    `the stored value cannot be compared: as ${codec.name} it is different each time ` +
      "(a random default or nonce?); use update()",
  );
}

function decoded(stored: ComparedValue, codec: ResolvedCodec<unknown>): unknown {
  return stored.once("decoded", (bytes) => attempt(() => codec.decode(bytes)));
}

/**
 * Whether a match may be due only to rounding. For example, a stored 9007199254740993 is read as
 * 9007199254740992, but must not match an operand with that number.
 */
function reliesOnRounding(
  stored: ComparedValue,
  operand: Uint8Array,
  roundsFractions: boolean,
): boolean {
  const differs = (number: string): boolean =>
    isRounded(number) && !(roundsFractions && isFraction(number));
  const rounded = stored.once(`rounded ${roundsFractions}`, (bytes) =>
    findNumbers(jsonText(bytes) ?? "", differs),
  );
  return findNumbers(jsonText(operand) ?? "", (number) => rounded.has(Number(number))).size > 0;
}

function isNumeric(value: unknown): value is number | bigint {
  return typeof value === "number" || typeof value === "bigint";
}
