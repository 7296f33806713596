/** Runs a transaction on the present state, and then commits one change for each key. */
import { conditionHolds, fromTxnResult, type TxnStepResult, toCondition } from "@titan/platform";
import type { TxnOperation, TxnRequest, TxnResponse } from "@titan/proto";
import { toLatin1 } from "../keys.js";
import type { StoredEntry } from "./key-table.js";
import type { MemoryKeyspace } from "./memory-keyspaces.js";
import type { MemoryState, MemoryStore } from "./memory-store.js";
import { checkTogether, crossShard, invalidField, Refusal } from "./refusal.js";

type Step = NonNullable<TxnOperation["operation"]>;
type Seen = Omit<StoredEntry, "key" | "shard">;

/** Bytes that an entry takes in an answer beside its value, as a node counts. */
const RESULT_OVERHEAD_BYTES = 48;

export function txn(state: MemoryState, request: TxnRequest): TxnResponse {
  const { store, keyspaces, limits } = state;
  const compares = request.compares.map((compare, at) => toCondition(compare, at, invalidField));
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
  const result = shard.write(request.writeId, (revision) => {
    const run = new TxnRun(store, keyspace, revision);
    const table = store.table(keyspace.number);
    const succeeded = compares.every((compare) => conditionHolds(compare, table.get(compare.key)));
    const results = (succeeded ? then : otherwise).map((step) => run.step(step));
    checkResponse(results, limits.maxResponseBytes);
    run.commit();
    return { succeeded, results, revision };
  });
  return fromTxnResult(result, shard.number, store.nowMs());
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

  step({ $case, value: operation }: Step): TxnStepResult {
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

function checkResponse(results: readonly TxnStepResult[], limit: number): void {
  const gets = results.filter((result) => result.type === "get");
  const bytes = gets.map(({ entry }) => RESULT_OVERHEAD_BYTES + (entry?.value.length ?? 0));
  if (bytes.reduce((sum, size) => sum + size, 0) <= limit) return;
  const message = `the values read exceed ${limit} bytes in total`;
  throw new Refusal("RESPONSE_TOO_LARGE", message, { limit: String(limit) });
}
