/** Translates between the messages of the contract and the requests of the router. */
import { jsonOperandProblem } from "@titan/platform";
import {
  type CompareAndSetRequest,
  type Compare as CompareMessage,
  CompareOperator as CompareOperatorMessage,
  Consistency,
  type GetResponse,
  type KeyRange,
  type KeyValue,
  type ReadOptions,
  type ShardRevision,
  type TxnOperation as TxnOperationMessage,
  type TxnRequest,
  type TxnResponse,
  type TxnResult as TxnResultMessage,
  type WriteId as WriteIdMessage,
  type WriteOperation as WriteOperationMessage,
} from "@titan/proto";
import { invalidField } from "../../model/kv/kv-error.js";
import type {
  Compare,
  CompareAndSet,
  CompareOperator,
  Entry,
  Expectation,
  Revision,
  Txn,
  TxnOperation,
  TxnResult,
  TxnStepResult,
  WriteOperation,
} from "../../model/kv/requests.js";
import { LINEARIZABLE, type ReadLevel } from "../../routing/replication.js";
import type { Router } from "../../routing/router.js";
import type { WriteId } from "../../shard/commands/definition.js";

const NOTHING = new Uint8Array(0);
const MAX_SESSION_ID_BYTES = 32;

/** @throws KvError `FIELD_INVALID` */
export function toWriteOperation(message: WriteOperationMessage, index: number): WriteOperation {
  const { operation } = message;
  if (operation === undefined) throw unset(`operations[${index}].operation`);
  return toOperation(operation);
}

/** @throws KvError `FIELD_INVALID` */
export function toCompareAndSet(message: CompareAndSetRequest): Omit<CompareAndSet, "keyspace"> {
  const { update } = message;
  if (update === undefined) throw unset("update");
  if (update.$case === "remove" && !update.value) throw invalidField("remove", "must be true");
  return {
    key: message.key,
    expected: toExpectation(message.expected),
    newValue: update.$case === "newValue" ? update.value : undefined,
    ttlMs: message.ttlMs,
    keepTtl: message.keepTtl,
  };
}

function toExpectation(expected: CompareAndSetRequest["expected"]): Expectation {
  switch (expected?.$case) {
    case "value":
      return { type: "value", value: expected.value };
    case "revision":
      return { type: "revision", revision: expected.value };
    case "absent":
      return { type: "absent", absent: expected.value };
    case undefined:
      throw unset("expected");
  }
}

/** @throws KvError `FIELD_INVALID` */
export function toTxn(message: TxnRequest): Omit<Txn, "keyspace"> {
  return {
    compares: message.compares.map(toCompare),
    then: message.then.map((step, index) => toTxnOperation(step, `then[${index}]`)),
    otherwise: message.otherwise.map((step, index) => toTxnOperation(step, `otherwise[${index}]`)),
  };
}

function toTxnOperation({ operation }: TxnOperationMessage, field: string): TxnOperation {
  if (operation === undefined) throw unset(`${field}.operation`);
  return operation.$case === "get"
    ? { type: "get", key: operation.value.key }
    : toOperation(operation);
}

function toOperation(operation: NonNullable<WriteOperationMessage["operation"]>): WriteOperation {
  if (operation.$case === "delete") return { type: "delete", key: operation.value.key };
  const { key, value, ttlMs } = operation.value;
  return { type: "put", key, value, ttlMs };
}

const OPERATORS: ReadonlyMap<CompareOperatorMessage, CompareOperator> = new Map([
  [CompareOperatorMessage.UNSPECIFIED, "equal"],
  [CompareOperatorMessage.EQUAL, "equal"],
  [CompareOperatorMessage.NOT_EQUAL, "not-equal"],
  [CompareOperatorMessage.LESS, "less"],
  [CompareOperatorMessage.GREATER, "greater"],
]);

function toCompare(message: CompareMessage, index: number): Compare {
  const { key, target, jsonValue } = message;
  const operator = OPERATORS.get(message.operator);
  if (operator === undefined) {
    throw invalidField(`compares[${index}].operator`, `${message.operator} is not a known value`);
  }
  if (jsonValue !== undefined) {
    const problem = target
      ? "cannot be combined with a target"
      : jsonOperandProblem(jsonValue, operator);
    if (problem !== undefined) throw invalidField(`compares[${index}].json_value`, problem);
    return { type: "value", key, operator, value: jsonValue, json: true };
  }
  if (target?.$case === "exists" && operator !== "equal") {
    throw invalidField(`compares[${index}].operator`, "must be equal for exists");
  }
  switch (target?.$case) {
    case "value":
      return { type: "value", key, operator, value: target.value };
    case "revision":
      return { type: "revision", key, operator, revision: target.value };
    case "exists":
      return { type: "exists", key, operator, exists: target.value };
    case undefined:
      throw unset(`compares[${index}].target`);
  }
}

/** What is not set is empty. */
export function toBounds(range: KeyRange | undefined) {
  return {
    prefix: range?.prefix ?? NOTHING,
    start: range?.start ?? NOTHING,
    end: range?.end ?? NOTHING,
  };
}

/**
 * The write id, checked for what can be told from it alone.
 * @throws KvError `FIELD_INVALID`
 */
export function toWriteId(message: WriteIdMessage | undefined): WriteId | undefined {
  if (message === undefined) return undefined;
  const { sessionId, sequence, acknowledgedBelow } = message;
  checkSessionId("write_id.session_id", sessionId);
  if (sequence < 1) throw invalidField("write_id.sequence", "must be at least 1");
  if (acknowledgedBelow > sequence) {
    throw invalidField("write_id.acknowledged_below", "must not exceed the sequence");
  }
  return { sessionId, sequence, acknowledgedBelow };
}

/** @throws KvError `FIELD_INVALID` */
export function checkSessionId(field: string, sessionId: Uint8Array): void {
  if (sessionId.length >= 1 && sessionId.length <= MAX_SESSION_ID_BYTES) return;
  throw invalidField(field, `has 1 to ${MAX_SESSION_ID_BYTES} bytes`);
}

/** `ttlMs` of an answer: at least 1 while the entry is there. */
function ttlOf(entry: Entry, nowMs: number): number | undefined {
  return entry.expiresAtMs === undefined ? undefined : Math.max(1, entry.expiresAtMs - nowMs);
}

/** @param nowMs the shard's time, from which the remaining time to live is counted */
export function fromEntry(key: Uint8Array, entry: Entry, nowMs: number): KeyValue {
  return { key, value: entry.value, revision: entry.revision, ttlMs: ttlOf(entry, nowMs) };
}

/** What an answer was read from: a shard, up to a revision, by its clock. */
interface ReadFrom {
  readonly shard: number;
  readonly shardRevision: Revision;
  readonly nowMs: number;
}

export function fromRead(
  entry: Entry | undefined,
  { shard, shardRevision, nowMs }: ReadFrom,
): GetResponse {
  if (entry === undefined) {
    return { found: false, value: NOTHING, revision: 0, ttlMs: undefined, shard, shardRevision };
  }
  return {
    found: true,
    value: entry.value,
    revision: entry.revision,
    ttlMs: ttlOf(entry, nowMs),
    shard,
    shardRevision,
  };
}

export function fromTxnResult(result: TxnResult, shard: number, nowMs: number): TxnResponse {
  const { succeeded, results, revision } = result;
  const from = { shard, shardRevision: revision, nowMs };
  return {
    succeeded,
    results: results.map((step) => fromStep(step, from)),
    revision,
    shard,
  };
}

function fromStep(step: TxnStepResult, from: ReadFrom): TxnResultMessage {
  const { shard, shardRevision: revision } = from;
  switch (step.type) {
    case "put":
      return { result: { $case: "put", value: { revision, shard } } };
    case "delete":
      return { result: { $case: "delete", value: { existed: step.existed, revision, shard } } };
    case "get":
      return { result: { $case: "get", value: fromRead(step.entry, from) } };
  }
}

function unset(field: string): Error {
  return invalidField(field, "is not set");
}

const CONSISTENCIES: ReadonlySet<number> = new Set(Object.values(Consistency));

/**
 * How a read is to be served; linearizable where nothing is said.
 * @throws KvError `FIELD_INVALID`
 */
export function toReadLevel(
  read: ReadOptions | undefined,
  router: Pick<Router, "checkShards">,
): ReadLevel {
  if (read === undefined) return LINEARIZABLE;
  if (!CONSISTENCIES.has(read.consistency)) {
    throw invalidField("read.consistency", `${String(read.consistency)} is not a known value`);
  }
  return {
    consistency: read.consistency === Consistency.STALE ? "stale" : "linearizable",
    maxStalenessMs: read.maxStalenessMs,
    atLeast: toPositions("read.at_least", read.atLeast, router),
  };
}

/**
 * Positions by shard; the highest counts where one is named twice.
 * @throws KvError `FIELD_INVALID` for a shard that does not exist
 */
export function toPositions(
  field: string,
  positions: readonly ShardRevision[],
  router: Pick<Router, "checkShards">,
): ReadonlyMap<number, number> {
  const found = new Map<number, number>();
  for (const { shard, revision } of positions) {
    found.set(shard, Math.max(revision, found.get(shard) ?? 0));
  }
  router.checkShards(field, found.keys());
  return found;
}
