/** `update` and `increment`. Both check their result before they write it. */
import {
  applyChange,
  type Change,
  COUNTER_ADVICE,
  checkCounter,
  constrainsCounters,
  counterSum,
  type UpdateCoding,
} from "@titan/kv-common";
import type { UpdateTarget } from "../../call/updater.js";
import { notApplied } from "../../model/errors.js";
import { type Key, keyToBytes } from "../../model/keys.js";
import { checkOptional } from "../../model/options.js";
import type { IncrementOptions, IncrementResult, UpdateOptions } from "../../model/requests.js";
import type { View } from "../view/view.js";

export async function update<V>(
  { codec, keyspace, updater }: View<V>,
  givenKey: Key,
  change: Change<V>,
  options: UpdateOptions | undefined,
  target?: UpdateTarget,
): Promise<V | undefined> {
  if (typeof change !== "function") throw new TypeError("update() takes a function: old => next");
  const key = keyToBytes(givenKey);
  const coding: UpdateCoding<V, V> = {
    codec: codec.values,
    decode: (bytes) => codec.decode(bytes, key),
    encode: (value) => codec.value(value),
  };
  let result: V | undefined;
  const changeBytes = async (old: Uint8Array | undefined) => {
    const changed = await applyChange(coding, old, change);
    result = changed.result;
    return changed.next;
  };
  const ttlMs = checkOptional(options?.ttlMs, "ttlMs");
  await updater.update({ key, keyspace, ttlMs, change: changeBytes, target }, options);
  return result;
}

/**
 * The server knows no schema or codec, so if one could reject the sum, the increment runs as an
 * `update`.
 */
export async function increment(
  { caller, codec, keyspace, updater }: View,
  key: Key,
  delta: number,
  options: IncrementOptions | undefined,
): Promise<IncrementResult> {
  const request = codec.increment(key, delta, options ?? {});
  if (!constrainsCounters(codec.values)) {
    checkCounter(codec.values, delta);
    const { answer } = await caller.call("increment", request, options);
    return { value: answer.value, revision: answer.revision };
  }
  const result = { value: 0, revision: 0 };
  const change = async (old: Uint8Array | undefined) => {
    result.value = counterSum(old, delta, (message) =>
      notApplied("CLIENT_FAILED_PRECONDITION", message + COUNTER_ADVICE, {
        reason: "NOT_A_COUNTER",
      }),
    );
    checkCounter(codec.values, result.value);
    return Buffer.from(String(result.value));
  };
  const onWritten = (revision: number): void => {
    result.revision = revision;
  };
  const { ttlMs = 0, initialTtlMs } = options ?? {};
  const expiry = { ttlMs, initialTtlMs, skipDefaultTtl: true } as const;
  await updater.update({ key: request.key, keyspace, ...expiry, change, onWritten }, options);
  return result;
}
