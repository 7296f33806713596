/** `increment`, `expire` and `persist`. Counters are stored as decimal text, as in a cluster. */
import { checkCounter, counterSum, type ResolvedCodec } from "@titan/kv-common";
import { checkOptions, type OptionNames } from "@titan/platform";
import { checkDuration, toExpiry, toSyncMode, WRITE_OPTIONS } from "../../engine/call-arguments.js";
import { keyBytes, valueBytes } from "../../model/bytes.js";
import type { Key } from "../../model/entries.js";
import { notApplied } from "../../model/errors.js";
import type { WriteOptions } from "../../model/options.js";
import type { Decision, LatestState, Version } from "./latest-state.js";
import type { IncrementOptions, IncrementResult } from "./requests.js";

const OPTIONS: OptionNames<IncrementOptions> = { ttlMs: true, initialTtlMs: true, sync: true };

/** @throws TypeError, RangeError */
export function checkIncrement(delta: number, options: IncrementOptions): void {
  if (typeof delta !== "number") throw new TypeError(`delta must be a number, got ${typeof delta}`);
  if (!Number.isSafeInteger(delta)) throw new RangeError(`delta must be a safe integer: ${delta}`);
  checkOptions(options, OPTIONS, "increment()");
  const { ttlMs, initialTtlMs } = options;
  if (ttlMs !== undefined && initialTtlMs !== undefined) {
    throw new TypeError("specify ttlMs or initialTtlMs, not both");
  }
  checkDuration(initialTtlMs, "initialTtlMs");
  checkDuration(ttlMs, "ttlMs");
}

export function increment(
  state: LatestState,
  codec: ResolvedCodec<unknown>,
  givenKey: Key,
  delta: number,
  options: IncrementOptions = {},
): Promise<IncrementResult> {
  const { time, options: settings } = state.store;
  const key = keyBytes(givenKey, settings.maxKeyBytes);
  checkIncrement(delta, options);
  const { ttlMs, initialTtlMs } = options;
  const newExpiry = toExpiry({ ttlMs: ttlMs ?? initialTtlMs }, time);
  return changeKey(state, key, options, (old) => {
    const stored = old?.read();
    const sum = counterSum(stored, delta, (message) =>
      notApplied("BITCASK_NOT_A_COUNTER", message),
    );
    checkCounter(codec, stored, sum);
    const value = valueBytes(String(sum), settings.maxValueBytes);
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
  givenKey: Key,
  ttlMs: number | undefined,
  options: WriteOptions | undefined,
): Promise<boolean> {
  const { time, options: settings } = state.store;
  const key = keyBytes(givenKey, settings.maxKeyBytes);
  checkOptions(options, WRITE_OPTIONS, ttlMs === undefined ? "persist()" : "expire()");
  const expiresAt = toExpiry({ ttlMs }, time);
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
  const sync = toSyncMode(options, state.store.options.sync);
  return state.change(
    key.length,
    sync,
    () => decide(state.find(key)),
    state.store.reader.warm([key]),
  );
}
