/**
 * Implements `increment`, changes of expiry, and plain writes with a timeout or signal. Each reads the
 * latest state and queues its records synchronously, which makes it atomic. Counters are stored as
 * decimal text, as in a cluster.
 */
import {
  COUNTER_ADVICE,
  checkCounter,
  checkPositive,
  counterSum,
  type ResolvedCodec,
} from "@titan/kv-common";
import type { OptionNames } from "@titan/platform";
import { checkCall, toExpiry, toSyncMode, WRITE_OPTIONS } from "../../engine/call-arguments.js";
import { hasLimits, limitWrites } from "../../engine/call-deadline.js";
import { type StepNeeds, sizeOf } from "../../engine/write/waiting-calls.js";
import type { QueuedRecord } from "../../engine/write/write-backlog.js";
import { toOwnBytes, valueBytes } from "../../model/bytes.js";
import type { Key } from "../../model/entries.js";
import { notApplied } from "../../model/errors.js";
import type { WriteOptions } from "../../model/options.js";
import { type Decision, deletionOf, type LatestState, type Version } from "./latest-state.js";
import type { IncrementOptions, IncrementResult } from "./requests.js";

const OPTIONS: OptionNames<IncrementOptions> = {
  ttlMs: true,
  initialTtlMs: true,
  ...WRITE_OPTIONS,
};

/** @throws TypeError, RangeError */
export function checkIncrement(delta: number, options: IncrementOptions): void {
  if (typeof delta !== "number") throw new TypeError(`delta must be a number, got ${typeof delta}`);
  if (!Number.isSafeInteger(delta)) throw new RangeError(`delta must be a safe integer: ${delta}`);
  checkCall(options, OPTIONS, "increment()");
  const { ttlMs, initialTtlMs } = options;
  if (ttlMs !== undefined && initialTtlMs !== undefined) {
    throw new TypeError("specify ttlMs or initialTtlMs, not both");
  }
  checkPositive(initialTtlMs, "initialTtlMs");
  checkPositive(ttlMs, "ttlMs");
}

/** @returns the sum, and its stored form */
export function addToCounter(
  codec: ResolvedCodec<unknown>,
  stored: Uint8Array | undefined,
  delta: number,
  maxValueBytes: number,
): { sum: number; value: Uint8Array } {
  const sum = counterSum(stored, delta, (message) =>
    notApplied("BITCASK_NOT_A_COUNTER", message + COUNTER_ADVICE),
  );
  checkCounter(codec, sum);
  return { sum, value: valueBytes(String(sum), maxValueBytes) };
}

export function increment(
  state: LatestState,
  codec: ResolvedCodec<unknown>,
  given: Uint8Array,
  delta: number,
  options: IncrementOptions,
): Promise<IncrementResult> {
  const key = toOwnBytes(given, "key");
  const { time, options: settings } = state.store;
  const { ttlMs, initialTtlMs } = options;
  const newExpiry = toExpiry({ ttlMs: ttlMs ?? initialTtlMs }, time);
  return changeKey(state, key, options, (old) => {
    const { sum, value } = addToCounter(codec, old?.read(), delta, settings.maxValueBytes);
    const expiresAt = old !== undefined && ttlMs === undefined ? old.expiresAt : newExpiry;
    return { records: [{ key, value, expiresAt }], result: { value: sum } };
  });
}

/**
 * Writes the key's value again with another expiry, because the expiry is part of the record.
 * @param ttlMs `undefined` removes the expiry
 * @returns whether the key exists
 */
export function setExpiry(
  state: LatestState,
  given: Uint8Array,
  ttlMs: number | undefined,
  options: WriteOptions | undefined,
): Promise<boolean> {
  const key = toOwnBytes(given, "key");
  const expiresAt = toExpiry({ ttlMs }, state.store.time);
  return changeKey(state, key, options, (old) => {
    if (old === undefined) return { records: [], result: false };
    return { records: [{ key, value: old.read(), expiresAt }], result: true };
  });
}

function changeKey<T>(
  state: LatestState,
  key: Uint8Array,
  options: WriteOptions | undefined,
  decide: (old: Version | undefined) => Decision<T>,
): Promise<T> {
  const needs = { scope: [{ key }], reads: state.store.reader.warm([key]) };
  return changeWithin(state, key.length, options, () => decide(state.find(key)), needs);
}

/** A `put` or `batch` that can be withdrawn while it waits for room in the queue. */
export function writeRecords(
  state: LatestState,
  given: readonly QueuedRecord[],
  options: WriteOptions,
): Promise<void> {
  const records = given.map(withOwnBytes);
  const decide = (): Decision<void> => ({ records, result: undefined });
  return changeWithin(state, sizeOf(records).bytes, options, decide, { scope: records });
}

/** Copies the buffers of a record or condition, which the caller may reuse while its call waits. */
export function withOwnBytes<T extends Pick<QueuedRecord, "key"> & Partial<QueuedRecord>>(
  given: T,
): T {
  const { key, value } = given;
  if (typeof key === "string" && typeof value === "string") return given;
  return {
    ...given,
    key: typeof key === "string" ? key : toOwnBytes(key, "key"),
    value: typeof value === "object" ? toOwnBytes(value, "value") : value,
  };
}

/** A `delete` that can be withdrawn while it waits for room in the queue. */
export function deleteKey(state: LatestState, given: Key, options: WriteOptions): Promise<boolean> {
  const key = toOwnBytes(given, "key");
  const decide = (): Decision<boolean> => ({
    records: [deletionOf(key)],
    result: state.find(key) !== undefined,
  });
  const reads = state.store.keydir.prefetch?.([key]);
  return changeWithin(state, key.length, options, decide, { scope: [{ key }], reads });
}

/** `LatestState.change` with the call's `sync`, `timeoutMs` and `signal`. */
export function changeWithin<T>(
  state: LatestState,
  bytes: number,
  options: WriteOptions | undefined,
  decide: () => Decision<T>,
  needs: StepNeeds,
): Promise<T> {
  const sync = toSyncMode(options, state.store.options.sync);
  if (!hasLimits(options)) return state.change(bytes, sync, decide, needs);
  const limit = limitWrites(state.store, options);
  return limit((begin) => {
    const decideInTime = (): Decision<T> => {
      begin();
      return decide();
    };
    return state.change(bytes, sync, decideInTime, needs);
  });
}
