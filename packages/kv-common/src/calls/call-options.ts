/**
 * The names of the options that each call accepts on every backend. A backend adds its own names,
 * and passes the list to `checkOptions`, which refuses a misspelled option.
 */

import { checkOptions, isBytes, type OptionNames, refuseUnknownNames } from "@titan/platform";
import type * as api from "../api/requests.js";
import type { TransactionOptions } from "../api/transaction.js";
import type { WatchOptions } from "../api/watch.js";

export const CALL_OPTIONS: OptionNames<api.CallOptions> = { timeoutMs: true, signal: true };
export const BOUNDS = { prefix: true, gt: true, gte: true, lt: true, lte: true } as const;
export const ORDERED_RANGE = { ...BOUNDS, reverse: true, limit: true } as const;
const TXN_FIELDS: OptionNames<api.TxnRequest<unknown>> = {
  if: true,
  then: true,
  otherwise: true,
};
export const TAKE_OPTIONS: OptionNames<api.TakeOptions> = {
  ...ORDERED_RANGE,
  onError: true,
  holdMs: true,
  waitMs: true,
  ...CALL_OPTIONS,
};
export const TRANSACTION_OPTIONS: OptionNames<TransactionOptions> = {
  ...CALL_OPTIONS,
  maxAttempts: true,
  readOnly: true,
  independent: true,
};
/** The options of a watch that concern neither ranges nor values. Collections accept them too. */
export const KEY_WATCH_OPTIONS = {
  key: true,
  initial: true,
  from: true,
  progressIntervalMs: true,
  giveUpAfterMs: true,
  ...CALL_OPTIONS,
  onError: true,
} as const;
export const WATCH_OPTIONS: OptionNames<WatchOptions> = {
  ...BOUNDS,
  keysOnly: true,
  ...KEY_WATCH_OPTIONS,
};

/** @throws TypeError for an unknown field, or an `if` that is present but `undefined` */
export function checkTxnFields(request: { readonly if?: unknown }, call: string): void {
  checkOptions(request, TXN_FIELDS, call);
  if (request.if !== undefined || !("if" in request)) return;
  throw new TypeError(
    "if is undefined, so txn() would check nothing; give it a list of conditions, or leave it out",
  );
}

/** @throws TypeError for an unknown option, or a `key` or `prefix` that is present but `undefined` */
export function checkWatchOptions(
  options: { readonly key?: unknown; readonly prefix?: unknown } | undefined,
  known: object,
  call = "watch()",
): void {
  checkOptions(options, known, call);
  if (!options || options.key !== undefined) return;
  for (const name of ["key", "prefix"] as const) {
    if (options[name] !== undefined || !(name in options)) continue;
    throw new TypeError(
      `${name} is undefined, so ${call} would report other keys too; give it a value, or leave it out`,
    );
  }
}

const KEY_OPTIONS = ["key", "prefix", "gt", "gte", "lt", "lte", "start", "end"];

/** Copies the keys and bounds that are bytes, for a call that reads them after it has returned. */
export function withOwnBounds<Options extends object>(options: Options): Options {
  let own = options;
  for (const name of KEY_OPTIONS) {
    const bound = (options as Record<string, unknown>)[name];
    if (!isBytes(bound)) continue;
    // Options may be inherited, so the copy has the original as its prototype.
    if (own === options) own = Object.setPrototypeOf({ ...options }, options) as Options;
    Object.defineProperty(own, name, { value: new Uint8Array(bound), enumerable: true });
  }
  return own;
}

export function toLimit({ limit = Number.POSITIVE_INFINITY }: api.OrderedRange): number {
  if (limit === Number.POSITIVE_INFINITY || (Number.isSafeInteger(limit) && limit >= 0))
    return limit;
  throw new RangeError(`limit must be an integer of 0 or more: ${limit}`);
}

/** @throws RangeError unless `value` is left out or a positive integer */
export function checkPositive(value: number | undefined, name: string): void {
  if (value === undefined || (Number.isSafeInteger(value) && value > 0)) return;
  throw new RangeError(`${name} must be a positive integer: ${value}`);
}

/** `start` and `end` are the bounds of a scan, which a deletion refuses if they have a value. */
const BOUND_NAMES = [...Object.keys(BOUNDS), "start", "end"];

/**
 * Checks the range of a call that deletes. A variable that was never set must not widen it.
 * @param known the names of all the call's options
 * @throws TypeError if it has no bound, one that is present but `undefined`, or an unknown name
 */
export function checkDeletedRange(
  range: api.RangeBounds | undefined,
  known: object,
  call: string,
): void {
  const given: Record<string, unknown> = Object(range);
  const names = BOUND_NAMES.filter((name) => name in given);
  if (names.every((name) => given[name] === undefined))
    throw new TypeError(`${call} needs prefix, gt, gte, lt or lte; { prefix: "" } means all keys`);
  refuseUnsetBounds(given, call);
  refuseUnknownNames(given, known, call);
}

/** @throws TypeError for a bound that is present but `undefined` */
export function refuseUnsetBounds(range: object | undefined, call: string): void {
  const given: Record<string, unknown> = Object(range);
  const unset = BOUND_NAMES.find((name) => name in given && given[name] === undefined);
  if (unset === undefined) return;
  throw new TypeError(
    `${unset} is undefined, so ${call} could remove more keys than you mean; ` +
      "give it a value, or leave it out",
  );
}
