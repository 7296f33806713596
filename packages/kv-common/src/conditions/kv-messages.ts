/**
 * Conversions of `titan.v1` messages that the server and the test server share. The messages are
 * typed by shape, so that the embedded store does not depend on `@titan/proto`.
 */
import { type ComparedEntry, type Condition, jsonOperandProblem } from "./conditions.js";

const NOTHING = new Uint8Array(0);
/** Indexed by `CompareOperator`, in which 0 is unspecified. */
const OPERATORS = ["equal", "equal", "not-equal", "less", "greater"] as const;

interface CompareMessage {
  readonly key: Uint8Array;
  readonly operator: number;
  readonly jsonValue?: Uint8Array | undefined;
  readonly roundFractions?: boolean | undefined;
  readonly target?:
    | Case<"value", Uint8Array>
    | Case<"revision", number>
    | Case<"exists", boolean>
    | undefined;
}

type Case<Name, Value> = { readonly $case: Name; readonly value: Value };

interface Entry extends ComparedEntry {
  readonly expiresAtMs: number | undefined;
}

export type TxnStepResult<Found = Entry> =
  | { readonly type: "put" }
  | { readonly type: "delete"; readonly existed: boolean }
  | { readonly type: "get"; readonly entry: Found | undefined };

interface TxnResult {
  readonly succeeded: boolean;
  readonly results: readonly TxnStepResult[];
  readonly revision: number;
}

export function toCondition(
  message: CompareMessage,
  index: number,
  invalidField: (field: string, problem: string) => Error,
): Condition & { readonly key: Uint8Array } {
  const { key, target, jsonValue } = message;
  const operator = OPERATORS[message.operator];
  if (operator === undefined) {
    throw invalidField(`compares[${index}].operator`, `${message.operator} is not a known value`);
  }
  if (jsonValue !== undefined) {
    const problem = target
      ? "cannot be combined with a target"
      : jsonOperandProblem(jsonValue, operator);
    if (problem !== undefined) throw invalidField(`compares[${index}].json_value`, problem);
    const onJson = { type: "value", key, operator, value: jsonValue, json: true } as const;
    return message.roundFractions === true ? { ...onJson, roundsFractions: true } : onJson;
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
      throw invalidField(`compares[${index}].target`, "is not set");
  }
}

/** The remaining `ttlMs` to report for an entry. It is at least 1 as long as the entry exists. */
function ttlOf(entry: Entry, nowMs: number): number | undefined {
  return entry.expiresAtMs === undefined ? undefined : Math.max(1, entry.expiresAtMs - nowMs);
}

/** @param nowMs the shard's time, from which the remaining time to live is counted */
export function fromEntry(key: Uint8Array, entry: Entry, nowMs: number) {
  return { key, value: entry.value, revision: entry.revision, ttlMs: ttlOf(entry, nowMs) };
}

/** The shard that has answered a read, with its revision and its clock's time at that moment. */
interface ReadFrom {
  readonly shard: number;
  readonly shardRevision: number;
  readonly nowMs: number;
}

export function fromRead(entry: Entry | undefined, { shard, shardRevision, nowMs }: ReadFrom) {
  const { value, revision } = entry ?? { value: NOTHING, revision: 0 };
  const ttlMs = entry && ttlOf(entry, nowMs);
  return { found: entry !== undefined, value, revision, ttlMs, shard, shardRevision };
}

export function fromTxnResult(result: TxnResult, shard: number, nowMs: number) {
  const { succeeded, results, revision } = result;
  const from = { shard, shardRevision: revision, nowMs };
  return {
    succeeded,
    results: results.map((step) => fromStep(step, from)),
    revision,
    shard,
  };
}

function fromStep(step: TxnStepResult, from: ReadFrom) {
  const { shard, shardRevision: revision } = from;
  switch (step.type) {
    case "put":
      return { result: { $case: "put", value: { revision, shard } } } as const;
    case "delete":
      return {
        result: { $case: "delete", value: { existed: step.existed, revision, shard } },
      } as const;
    case "get":
      return { result: { $case: "get", value: fromRead(step.entry, from) } } as const;
  }
}
