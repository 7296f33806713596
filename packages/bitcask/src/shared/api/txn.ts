/** `txn` and `batch`. The owner decides the conditions, unless one needs the caller's schema or codec. */
import { type BufferedWrite, conditionTest, toLatin1 } from "@titan/kv-common";
import { checkOptions } from "@titan/platform";
import type { TxnOperation, TxnRequest, WriteOperation } from "../../api/atomic/requests.js";
import { type ByteResult, type KeyCondition, toConditions } from "../../api/atomic/transaction.js";
import { batchRecords, type ExpiryTime, toList } from "../../engine/call-arguments.js";
import { toBytes } from "../../model/bytes.js";
import type { Coding } from "../../model/coding.js";
import type { Key, TxnAnswer } from "../../model/entries.js";
import type { WriteOptions } from "../../model/options.js";
import type { CallControl } from "../member/member.js";
import type { LatestRead } from "../wire/protocol.js";
import type { CallOptions, Handle } from "./handle.js";
import { changeOptimistically } from "./optimistic.js";

interface Step {
  readonly type: "put" | "delete" | "get";
  readonly key: Uint8Array;
  readonly value?: Uint8Array;
  readonly ttlMs?: number | undefined;
  readonly expiresAtMs?: number | undefined;
}

/** Serves to check expiries. The owner converts them by the store's own time. */
export const ANY_TIME: ExpiryTime = { now: () => 0, fromWall: (wallMs) => wallMs };

/** Checks the writes of a batch against the store's limits, and encodes them. */
export function toWrites<W>(
  { options }: Handle,
  given: readonly WriteOperation<W>[],
  coding: Coding<unknown, Key, W>,
): Step[] {
  const writes = given.map((one) =>
    one.type === "put" ? { ...one, value: coding.encode(one.value) } : one,
  );
  batchRecords({ options, time: ANY_TIME }, writes);
  return writes.map((one): Step => {
    const key = toBytes(one.key, "key");
    return one.type === "put" ? { ...one, key } : { type: "delete", key };
  });
}

export function transact<W>(
  handle: Handle,
  request: TxnRequest<W>,
  coding: Coding<unknown, Key, W>,
  options: (CallOptions & WriteOptions) | undefined,
  control: CallControl | undefined,
): Promise<ByteResult> {
  const conditions = toConditions(request, coding, handle.options.maxKeyBytes);
  const then = toSteps(handle, toList(request.then, "then"), coding);
  const otherwise = toSteps(handle, toList(request.otherwise, "otherwise"), coding);
  if (!conditions.some((condition) => condition.type === "value" && condition.refine)) {
    const plain = { if: conditions.map(toCompare), then, otherwise };
    return handle.member.call("txn", [plain, handle.syncOf(options)], control);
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

function toSteps<W>(
  handle: Handle,
  given: readonly TxnOperation<W>[],
  coding: Coding<unknown, Key, W>,
): Step[] {
  const writes = given.filter((one) => one.type !== "get");
  const encoded = toWrites(handle, writes, coding);
  let next = 0;
  return given.map((one) => {
    if (one.type !== "get") return encoded[next++] as Step;
    checkOptions(one, { type: true, key: true }, "a get of txn()");
    return { type: "get", key: handle.key(one.key) };
  });
}

/** A condition as the owner's store of bytes takes it. */
function toCompare(condition: KeyCondition): object {
  const { key } = condition;
  if (condition.type !== "value")
    return { key, exists: condition.type === "exists" && condition.exists };
  return { key, value: condition.value, is: condition.operator, as: condition.json && "json" };
}

/** Each step sees the writes of those before it. */
function perform(state: Map<string, Partial<LatestRead>>, steps: readonly Step[], wallMs: number) {
  const writes = new Map<string, BufferedWrite>();
  const answers = steps.map((step): TxnAnswer<Uint8Array, Uint8Array> => {
    const { type, key, expiresAtMs } = step;
    const name = toLatin1(key);
    const old = state.get(name) ?? {};
    if (type === "get") {
      const entry = old.value && { key: new Uint8Array(key), value: new Uint8Array(old.value) };
      return {
        type,
        entry: entry && old.ttlMs !== undefined ? { ...entry, ttlMs: old.ttlMs } : entry,
      };
    }
    const ttlMs = expiresAtMs === undefined ? step.ttlMs : Math.ceil(expiresAtMs - wallMs);
    const isExpired = ttlMs !== undefined && ttlMs <= 0;
    const write = isExpired
      ? { key, value: undefined, ttlMs: undefined, keepTtl: false }
      : { key, value: step.value, ttlMs, keepTtl: false };
    writes.set(name, write);
    state.set(name, write);
    return type === "put" ? { type } : { type, existed: old.value !== undefined };
  });
  return { writes: [...writes.values()], answers };
}
