/**
 * Implements the conditional transaction `txn` for a shared store. Normally the *owner*, the process
 * that has the files open, evaluates the conditions. If one needs the caller's schema or codec, this
 * process evaluates them and commits optimistically. A *step* is one get, put or delete of the
 * transaction.
 */
import { type BufferedWrite, conditionTest, toLatin1 } from "@titan/kv-common";
import type { TxnCompare } from "../../api/atomic/requests.js";
import { withOwnBytes } from "../../api/atomic/single-key.js";
import type { ByteResult, ByteTxn, KeyCondition, Step } from "../../api/atomic/transaction.js";
import { batchRecords, type ExpiryTime } from "../../engine/call-arguments.js";
import type { TxnAnswer } from "../../model/entries.js";
import type { WriteOptions } from "../../model/options.js";
import type { LatestRead } from "../wire/protocol.js";
import type { Handle } from "./handle.js";
import { changeOptimistically } from "./optimistic.js";

/** The time by which a member validates expiry options. The owner computes the real expiry. */
export function wallTime({ options }: Handle): ExpiryTime {
  return { now: () => Math.floor(options.clock.wallMs()), fromWall: (wallMs) => wallMs };
}

export function transact(
  handle: Handle,
  request: ByteTxn,
  options: WriteOptions | undefined,
): Promise<ByteResult> {
  const conditions = request.conditions.map(withOwnBytes);
  const then = checkSteps(handle, request.onSuccess).map(withOwnBytes);
  const otherwise = checkSteps(handle, request.onFailure).map(withOwnBytes);
  if (!conditions.some((condition) => condition.type === "value" && condition.refine)) {
    const plain = { if: conditions.map(toCompare), then, otherwise };
    const rounded = conditions.map((one) => one.type === "value" && one.roundsFractions === true);
    return handle.call("txn", [plain, handle.syncOf(options), rounded], options);
  }
  const read = [...conditions, ...[...then, ...otherwise].filter(({ type }) => type !== "put")];
  const keys = [...new Map(read.map(({ key }) => [toLatin1(key), key])).values()];
  return changeOptimistically(handle, keys, options, (reads) => {
    const state = new Map<string, Partial<LatestRead>>(
      reads.map((one) => [toLatin1(one.key), one]),
    );
    const holds = conditionTest(conditions, (key) => {
      const value = state.get(toLatin1(key))?.value;
      return value && { value, revision: 0 };
    });
    const succeeded = conditions.every(holds);
    const { writes, answers } = perform(
      state,
      succeeded ? then : otherwise,
      handle.options.clock.wallMs(),
    );
    return { writes, result: { succeeded, answers } };
  });
}

/** Checks the writes against the store's limits, and drops the fields that deletions ignore. */
function checkSteps(handle: Handle, steps: readonly Step[]): Step[] {
  const writes = steps.filter((one) => one.type !== "get");
  batchRecords({ options: handle.options, time: wallTime(handle) }, writes);
  return steps.map((one) => (one.type === "put" ? one : { type: one.type, key: one.key }));
}

/** Converts a condition to the form that the owner's byte store accepts. */
function toCompare(condition: KeyCondition): TxnCompare<Uint8Array> {
  const { key } = condition;
  if (condition.type !== "value")
    return { key, exists: condition.type === "exists" && condition.exists };
  return { key, value: condition.value, is: condition.operator, as: condition.json && "json" };
}

/** Runs the steps against `state` in order, so that each sees the writes of those before it. */
function perform(state: Map<string, Partial<LatestRead>>, steps: readonly Step[], wallMs: number) {
  const writes = new Map<string, BufferedWrite>();
  const answers = steps.map((step): TxnAnswer<Uint8Array, Uint8Array> => {
    const { type, key } = step;
    const name = toLatin1(key);
    const old = state.get(name) ?? {};
    if (type === "get") {
      const entry = old.value && { key: new Uint8Array(key), value: new Uint8Array(old.value) };
      return {
        type,
        entry: entry && old.ttlMs !== undefined ? { ...entry, ttlMs: old.ttlMs } : entry,
      };
    }
    const put = type === "put" ? step : undefined;
    const expiresAtMs = put?.expiresAtMs;
    const ttlMs = expiresAtMs === undefined ? put?.ttlMs : Math.ceil(expiresAtMs - wallMs);
    const isExpired = ttlMs !== undefined && ttlMs <= 0;
    const write = isExpired
      ? { key, value: undefined, ttlMs: undefined, keepTtl: false }
      : { key, value: put?.value, ttlMs, keepTtl: false };
    writes.set(name, write);
    state.set(name, write);
    return type === "put" ? { type } : { type, existed: old.value !== undefined };
  });
  return { writes: [...writes.values()], answers };
}
