/** Runs a transaction on the present state, and then commits one change for each key. */
import { type Comparison, conditionHolds, jsonOperandProblem } from "@titan/platform";
import {
  type Compare,
  CompareOperator,
  type TxnOperation,
  type TxnRequest,
  type TxnResponse,
} from "@titan/proto";
import { toLatin1 } from "../keys.js";
import { type KeyCondition, OPERATORS } from "../messages.js";
import { type StoredEntry, toFound } from "./key-table.js";
import type { MemoryKeyspace } from "./memory-keyspaces.js";
import type { MemoryState, MemoryStore } from "./memory-store.js";
import { checkTogether, crossShard, invalidField, Refusal } from "./refusal.js";

type Step = NonNullable<TxnOperation["operation"]>;
type Seen = Omit<StoredEntry, "key" | "shard">;
type StepResult =
  | { readonly type: "put" }
  | { readonly type: "delete"; readonly existed: boolean }
  | { readonly type: "get"; readonly entry: Seen | undefined };

/** Bytes that an entry takes in an answer beside its value, as a node counts. */
const RESULT_OVERHEAD_BYTES = 48;

export function txn(state: MemoryState, request: TxnRequest): TxnResponse {
  const { store, keyspaces, limits } = state;
  const compares = request.compares.map(toCondition);
  const then = stepsOf(request.then, "then");
  const otherwise = stepsOf(request.otherwise, "otherwise");
  const keyspace = keyspaces.get(request.keyspace);
  const steps = [...then, ...otherwise].map(({ value }) => value);
  const parts = [...compares.map(({ key }) => ({ key })), ...steps];
  checkTogether(parts, limits);
  const shards = new Set(parts.map(({ key }) => store.shardOf(key)));
  if (shards.size > 1) throw crossShard("the transaction", shards);
  const shard = [...shards][0] ?? store.shards[0];
  if (shard === undefined) throw new Error("assertion: there is a shard");
  const { succeeded, results, revision } = shard.write(request.writeId, (revision) => {
    const run = new TxnRun(store, keyspace, revision);
    const table = store.table(keyspace.number);
    const succeeded = compares.every((compare) => conditionHolds(compare, table.get(compare.key)));
    const results = (succeeded ? then : otherwise).map((step) => run.step(step));
    checkResponse(results, limits.maxResponseBytes);
    run.commit();
    return { succeeded, results, revision };
  });
  const from = { shard: shard.number, shardRevision: revision };
  const nowMs = store.nowMs();
  return {
    succeeded,
    revision,
    shard: shard.number,
    results: results.map((result) => toResult(result, from, nowMs)),
  };
}

class TxnRun {
  readonly #store: MemoryStore;
  readonly #keyspace: MemoryKeyspace;
  readonly #revision: number;
  /** What the steps so far have written. An undefined entry is a delete. */
  readonly #changes = new Map<string, { key: Uint8Array; entry: Seen | undefined }>();

  constructor(store: MemoryStore, keyspace: MemoryKeyspace, revision: number) {
    this.#store = store;
    this.#keyspace = keyspace;
    this.#revision = revision;
  }

  step({ $case, value: operation }: Step): StepResult {
    const { key } = operation;
    if ($case === "get") return { type: "get", entry: this.#seen(key) };
    if ($case === "delete") {
      const existed = this.#seen(key) !== undefined;
      if (existed) this.#changes.set(toLatin1(key), { key, entry: undefined });
      return { type: "delete", existed };
    }
    const ttlMs = operation.ttlMs || this.#keyspace.defaultTtlMs;
    const expiresAtMs = ttlMs > 0 ? this.#store.nowMs() + ttlMs : undefined;
    const entry = { value: operation.value, revision: this.#revision, expiresAtMs };
    this.#changes.set(toLatin1(key), { key, entry });
    return { type: "put" };
  }

  commit(): void {
    const { number } = this.#keyspace;
    for (const { key, entry } of this.#changes.values()) {
      if (entry === undefined) this.#store.remove(number, key);
      else this.#store.putUntil(number, key, entry.value, entry.expiresAtMs);
    }
  }

  /** Reads a key, including the transaction's own changes. */
  #seen(key: Uint8Array): Seen | undefined {
    const own = this.#changes.get(toLatin1(key));
    return own === undefined ? this.#store.table(this.#keyspace.number).get(key) : own.entry;
  }
}

function stepsOf(operations: readonly TxnOperation[], field: string): readonly Step[] {
  return operations.map(({ operation }, at) => {
    if (operation === undefined) throw invalidField(`${field}[${at}].operation`, "is not set");
    return operation;
  });
}

function checkResponse(results: readonly StepResult[], limit: number): void {
  const gets = results.filter((result) => result.type === "get");
  const bytes = gets.map(({ entry }) => RESULT_OVERHEAD_BYTES + (entry?.value.length ?? 0));
  if (bytes.reduce((sum, size) => sum + size, 0) <= limit) return;
  const message = `the values read exceed ${limit} bytes in total`;
  throw new Refusal("RESPONSE_TOO_LARGE", message, { limit: String(limit) });
}

function toResult(
  result: StepResult,
  from: { readonly shard: number; readonly shardRevision: number },
  nowMs: number,
): TxnResponse["results"][number] {
  const { shard, shardRevision: revision } = from;
  switch (result.type) {
    case "put":
      return { result: { $case: "put", value: { revision, shard } } };
    case "delete":
      return { result: { $case: "delete", value: { existed: result.existed, revision, shard } } };
    case "get":
      return { result: { $case: "get", value: toFound(result.entry, from, nowMs) } };
  }
}

function toCondition(compare: Compare, index: number): KeyCondition {
  const { key, target, jsonValue } = compare;
  const code = compare.operator || CompareOperator.EQUAL;
  const operator = (Object.keys(OPERATORS) as Comparison[]).find(
    (name) => OPERATORS[name] === code,
  );
  if (operator === undefined)
    throw invalidField(`compares[${index}].operator`, `${code} is not a known value`);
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
      throw invalidField(`compares[${index}].target`, "is not set");
  }
}
