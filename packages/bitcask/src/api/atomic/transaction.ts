/**
 * Implements `txn`, which evaluates conditions and then atomically runs either its `then` or its
 * `otherwise` operations. `cas` is a `txn` with one condition.
 */
import {
  type ComparedEntry,
  type Condition,
  type ConditionContext,
  casCondition,
  checkTxnFields,
  conditionTest,
  parseCondition,
} from "@titan/kv-common";
import { checkOptions } from "@titan/platform";
import { batchRecords, toList } from "../../engine/call-arguments.js";
import type { Store } from "../../engine/store.js";
import type { QueuedRecord } from "../../engine/write/write-backlog.js";
import { keyBytes } from "../../model/bytes.js";
import { type Coding, decodeEntry } from "../../model/coding.js";
import type { Key, TxnAnswer, TxnResult } from "../../model/entries.js";
import type { WriteOptions } from "../../model/options.js";
import { type Decision, type LatestState, toKeyText, type Version } from "./latest-state.js";
import type { CasRequest, CasResult, TxnCompare, TxnOperation, TxnRequest } from "./requests.js";
import { changeWithin, withOwnBytes } from "./single-key.js";

export type KeyCondition = Condition & {
  readonly key: Uint8Array;
  readonly value: Uint8Array | undefined;
};
export type ByteResult = TxnResult<Uint8Array, Uint8Array>;

interface Operation extends QueuedRecord {
  readonly type: "put" | "delete" | "get";
  readonly key: Uint8Array;
  readonly value: Uint8Array | undefined;
}

/** An operation of a `txn`, encoded. Its expiry is not checked yet. */
export type Step = TxnOperation<Uint8Array> & { readonly key: Uint8Array };

export interface ByteTxn {
  readonly conditions: readonly KeyCondition[];
  readonly onSuccess: readonly Step[];
  readonly onFailure: readonly Step[];
}

export function transact(
  state: LatestState,
  request: ByteTxn,
  options: WriteOptions | undefined,
): Promise<ByteResult> {
  const { store } = state;
  const conditions = request.conditions.map(withOwnBytes);
  const onSuccess = toOperations(store, request.onSuccess).map(withOwnBytes);
  const onFailure = toOperations(store, request.onFailure).map(withOwnBytes);
  const scope = [...conditions, ...onSuccess, ...onFailure];
  const bytes = scope.reduce((sum, { key, value }) => sum + key.length + (value?.length ?? 0), 0);
  const decide = (): Decision<ByteResult> => {
    const succeeded = conditions.every(
      conditionTest(conditions, (key) => toCompared(state.find(key))),
    );
    return perform(state, succeeded ? onSuccess : onFailure, succeeded);
  };
  const reads = store.keydir.persistent && warm(store, conditions, [...onSuccess, ...onFailure]);
  return changeWithin(state, bytes, options, decide, { scope, reads });
}

/** Fetches from a slow disk the values that are compared or returned, and looks up other keys. */
function warm(
  { reader, keydir }: Store,
  conditions: readonly Pick<Operation, "key" | "value">[],
  operations: readonly Operation[],
): Promise<void> | undefined {
  const read: Uint8Array[] = [];
  const sought: Uint8Array[] = [];
  for (const { key, value } of conditions) (value === undefined ? sought : read).push(key);
  for (const { key, type } of operations) {
    if (type !== "put") (type === "get" ? read : sought).push(key);
  }
  const values = reader.warm(read);
  const entries = keydir.prefetch?.(sought);
  return values && entries ? values.then(() => entries) : (values ?? entries);
}

/** Checks the field names of a request, and encodes it. */
export function toByteTxn<W>(
  request: TxnRequest<W>,
  coding: Coding<unknown, Key, W>,
  maxKeyBytes: number,
): ByteTxn {
  checkTxnFields(request, "txn()");
  const conditions = Array.from(toList(request.if, "if")).flatMap((given) =>
    parseCondition(given, conditionContext(coding)).map((condition) => ({
      value: undefined,
      ...condition,
      key: keyBytes(given.key, maxKeyBytes),
    })),
  );
  const toStep = (one: TxnOperation<W>): Step => {
    const key = keyBytes(one.key, maxKeyBytes);
    if (one.type === "get") checkOptions(one, { type: true, key: true }, "a get of txn()");
    return one.type === "put" ? { ...one, key, value: coding.encode(one.value) } : { ...one, key };
  };
  const onSuccess = toList(request.then, "then").map(toStep);
  return { conditions, onSuccess, onFailure: toList(request.otherwise, "otherwise").map(toStep) };
}

function conditionContext<W>(coding: Coding<unknown, Key, W>): ConditionContext {
  return { codec: coding.codec, hasRevisions: false, encode: (value: W) => coding.encode(value) };
}

/** @throws BitcaskError `BITCASK_DECODE_FAILED`, which says whether the transaction has written */
export function decodeAnswers<V, K extends Key>(
  coding: Coding<V, K, never>,
  result: ByteResult,
): TxnResult<V, K> {
  const outcome = result.answers.some(({ type }) => type !== "get") ? "applied" : "not-applied";
  const answers = result.answers.map((answer) =>
    answer.type === "get"
      ? { ...answer, entry: answer.entry && decodeEntry(coding, answer.entry, { outcome, result }) }
      : answer,
  );
  return { succeeded: result.succeeded, answers };
}

/** The transaction that does a `cas`, and reads the key if it is not as expected. */
export function casTransaction<W>(
  key: Key,
  request: CasRequest<W>,
  coding: Coding<unknown, Key, W>,
): TxnRequest<W> {
  const condition = { ...casCondition(request, conditionContext(coding)), key } as TxnCompare<W>;
  const { value, ttlMs } = request;
  return {
    if: [condition],
    then: [value === undefined ? { type: "delete", key } : { type: "put", key, value, ttlMs }],
    otherwise: [{ type: "get", key }],
  };
}

export function casResult<V, K extends Key>({ answers }: TxnResult<V, K>): CasResult<V, K> {
  const [answer] = answers;
  return answer?.type === "get" ? { applied: false, current: answer.entry } : { applied: true };
}

/** Reads the disk only if the condition needs the value. The store has no revisions. */
function toCompared(version: Version | undefined): ComparedEntry | undefined {
  if (version === undefined) return undefined;
  return {
    revision: 0,
    get value() {
      return version.read();
    },
  };
}

function toOperations(store: Store, steps: readonly Step[]): Operation[] {
  const writes = steps.filter((one) => one.type !== "get");
  const records = batchRecords(store, writes);
  let next = 0;
  return steps.map((step) => {
    const { type, key } = step;
    const expiresAt = type === "get" ? 0 : (records[next++] as QueuedRecord).expiresAt;
    return { type, key, value: type === "put" ? step.value : undefined, expiresAt };
  });
}

/** Each operation sees the writes of those before it. */
function perform(
  state: LatestState,
  operations: readonly Operation[],
  succeeded: boolean,
): Decision<ByteResult> {
  const written = new Map<string, Operation>();
  const find = (key: Uint8Array): Version | undefined => {
    const own = written.get(toKeyText(key));
    if (own === undefined) return state.find(key);
    const { value, expiresAt } = own;
    if (value === undefined || state.store.time.hasExpired(expiresAt)) return undefined;
    return { key, expiresAt, read: () => new Uint8Array(value) };
  };
  const answers = operations.map((operation): TxnAnswer<Uint8Array, Uint8Array> => {
    const { type, key } = operation;
    const old = type === "put" ? undefined : find(key);
    if (type === "get") return { type, entry: old && state.entryOf(old) };
    written.set(toKeyText(key), operation);
    return type === "put" ? { type } : { type, existed: old !== undefined };
  });
  return { records: [...written.values()], result: { succeeded, answers } };
}
