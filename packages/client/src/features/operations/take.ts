/** Implements `take`, which gives the first entries of a range to one caller. */
import type * as kv from "@titan/kv-common";
import {
  checkDeletedRange,
  TAKE_OPTIONS,
  takeChecked,
  takeDecodable,
  takeHoldMs,
  withOwnBounds,
} from "@titan/kv-common";
import { checkOptions } from "@titan/platform";
import type { KeyValue } from "@titan/proto";
import type { ClientError } from "../../model/errors.js";
import { type Key, toKeyRange } from "../../model/keys.js";
import { toCompare } from "../../model/messages.js";
import { checkInteger, checkOptional } from "../../model/options.js";
import type { CallOptions, Entry } from "../../model/requests.js";
import { transactionError } from "../../model/transaction-refusals.js";
import type { View } from "../view/view.js";
import { entryAt, getOf, isTooLarge, sharedDeadline } from "./conditional-writes.js";
import { takeWithin } from "./waiting-takes.js";

/** A waiting take counts as a watch, and polls if `maxConcurrentWatches` are open. */
export interface TakeOptions extends kv.TakeOptions<ClientError> {}

/** The contract's limit on the keys of one take (kv.proto). */
const MAX_TAKEN = 1_000;

export async function take<V, K extends Key>(
  view: View<V, K>,
  given: TakeOptions,
): Promise<Entry<V, K>[]> {
  checkOptions(given, TAKE_OPTIONS, "take()");
  checkDeletedRange(given, TAKE_OPTIONS, "take()");
  // The caller may reuse its object while this call waits. Options may also be inherited.
  const names = Object.keys(TAKE_OPTIONS) as (keyof TakeOptions)[];
  const options: TakeOptions = withOwnBounds(
    Object.fromEntries(names.map((name) => [name, given?.[name]])),
  );
  const waitMs = options.waitMs ?? 0;
  if (typeof waitMs !== "number" || !(waitMs >= 0)) checkInteger(waitMs, "waitMs", 0);
  const mayRemoveUndecodable = options.holdMs === undefined && !view.codec.isRaw;
  return takeDecodable(options.onError, {
    async take(isFirst, decodes) {
      const attempt = () =>
        mayRemoveUndecodable ? holdAndRemove(view, options, decodes) : takeNow(view, options);
      const entries = await attempt();
      const waits = isFirst && entries.length === 0 && waitMs > 0;
      return waits ? takeWithin(view, waitMs, options, attempt) : entries;
    },
    decode: (entry: KeyValue) => view.codec.entry(entry),
  });
}

async function takeNow(
  { caller, keyspace }: View,
  options: TakeOptions,
  limits: CallOptions | undefined = options,
): Promise<KeyValue[]> {
  const range = toKeyRange(options);
  const { reverse = false, limit = 1, holdMs } = options;
  if (typeof reverse !== "boolean") throw new TypeError("reverse must be true or false");
  const request = {
    range,
    keyspace,
    reverse,
    limit: checkInteger(limit, "limit", 1, MAX_TAKEN),
    holdMs: checkOptional(holdMs, "holdMs"),
    writeId: undefined,
  };
  if (range === undefined) {
    caller.checkCallable(limits);
    return [];
  }
  return (await caller.call("take", request, limits)).answer.entries;
}

/** Removes only the entries that decode. All of its requests share the caller's timeout. */
function holdAndRemove(
  view: View,
  options: TakeOptions,
  decodes: (entry: KeyValue) => boolean,
): Promise<KeyValue[]> {
  view.caller.checkCallable(options);
  const limits = sharedDeadline(view, options);
  const holdMs = takeHoldMs(options.timeoutMs ?? view.caller.options.timeoutMs);
  return takeChecked({
    reverse: options.reverse,
    decodes,
    hold: (bounds) => takeNow(view, { ...options, ...bounds, holdMs }, limits()),
    remove: (entries) => removeAll(view, entries, limits()),
    conflict: (message) => transactionError("CONFLICT", message),
  });
}

/** @returns fewer entries if nothing was removed, because some have changed or there are too many */
async function removeAll(
  { caller, keyspace }: View,
  entries: readonly KeyValue[],
  limits: CallOptions | undefined,
): Promise<"removed" | KeyValue[]> {
  const compares = entries.map(({ key, revision }) =>
    toCompare({ key, type: "revision", operator: "equal", revision }),
  );
  const then = entries.map(
    ({ key }) => ({ operation: { $case: "delete", value: { key } } }) as const,
  );
  const otherwise = entries.map(({ key }) => getOf(key));
  try {
    const request = { compares, then, otherwise, keyspace, writeId: undefined };
    const { answer } = await caller.call("txn", request, limits);
    if (answer.succeeded) return "removed";
    return entries.filter(({ revision }, at) => entryAt(answer, at)?.revision === revision);
  } catch (error) {
    if (entries.length > 1 && isTooLarge(error)) return entries.slice(0, entries.length >> 1);
    throw error;
  }
}
