/** Runs a transaction on the present state, and then commits one change for each key. */
import {
  conditionTest,
  fromRead,
  fromTxnResult,
  isWithin,
  spanOf,
  type TxnStepResult,
  toCondition,
} from "@titan/kv-common";
import type {
  CommitRequest,
  CommitResponse,
  GetManyRequest,
  GetManyResponse,
  KeyRange,
  TxnOperation,
  TxnRequest,
  TxnResponse,
} from "@titan/proto";
import { toLatin1 } from "../model/keys.js";
import type { KeyTable, StoredEntry } from "./key-table.js";
import type { MemoryKeyspace } from "./memory-keyspaces.js";
import { fetchPage } from "./memory-ranges.js";
import type { MemoryState, MemoryStore } from "./memory-store.js";
import { checkTogether, invalidField, Refusal } from "./refusal.js";

type Step = NonNullable<TxnOperation["operation"]>;
type Seen = Omit<StoredEntry, "key" | "shard">;

/** Bytes that an entry takes in an answer beside its value, as a node counts. */
const RESULT_OVERHEAD_BYTES = 48;

export function txn(state: MemoryState, request: TxnRequest): TxnResponse {
  const { store, keyspaces, limits } = state;
  const compares = request.compares.map((compare, at) => toCondition(compare, at, invalidField));
  const then = operationsOf(request.then, "then");
  const otherwise = operationsOf(request.otherwise, "otherwise");
  const keyspace = keyspaces.get(request.keyspace);
  const steps = [...then, ...otherwise].map(({ value }) => value);
  const parts = [...compares.map(({ key }) => ({ key })), ...steps];
  checkTogether(parts, limits);
  const { steps: done, ...result } = store.writeTogether(parts, request.writeId, (home) => {
    const run = new TxnRun(store, keyspace);
    const table = store.table(keyspace.number);
    const succeeded = compares.every(conditionTest(compares, (key) => table.get(key)));
    const ran = (succeeded ? then : otherwise).map((step) => {
      const { number, revision } = store.shardOf(step.value.key);
      return { succeeded, results: [run.step(step)], revision, shard: number };
    });
    checkResponse(
      ran.flatMap(({ results }) => results),
      limits.maxResponseBytes,
    );
    run.commit();
    return { succeeded, steps: ran, revision: home.revision, shard: home.number };
  });
  const results = done.flatMap((step) => fromTxnResult(step, step.shard, store.nowMs()).results);
  return { ...result, results };
}

export function commit(state: MemoryState, request: CommitRequest): CommitResponse {
  const { store, keyspaces, limits } = state;
  const { reads, ranges, writeId } = request;
  const operations = request.operations.map(({ operation, putKeepingTtl: value }) => ({
    operation: operation ?? (value && ({ $case: "put", value } as const)),
  }));
  const steps = operationsOf(operations, "operations");
  const keyspace = keyspaces.get(request.keyspace);
  const writes = steps.map(({ value }) => value);
  const allReads = [...reads, ...ranges.flatMap(({ entries }) => entries)];
  const parts = [...writes, ...allReads];
  checkTogether(parts, limits, ranges.length);
  const table = store.table(keyspace.number);
  const decide = (): CommitResponse => {
    const conflicts = [
      ...allReads.filter(({ key, revision }) => (table.get(key)?.revision ?? 0) !== revision),
      ...ranges.flatMap(({ range, entries }) => firstPhantom(table, range, entries) ?? []),
    ].map(({ key }) => key);
    if (conflicts.length > 0) return { committed: false, conflicts, revisions: [] };
    const run = new TxnRun(store, keyspace);
    for (const [at, step] of steps.entries()) {
      run.step(step, request.operations[at]?.operation === undefined);
    }
    run.commit();
    const revisions = store
      .shardsOf(writes)
      .map(({ number, revision }) => ({ shard: number, revision }));
    return { committed: true, conflicts, revisions };
  };
  return steps.length === 0 ? decide() : store.writeTogether(parts, writeId, decide);
}

function firstPhantom(
  table: KeyTable,
  range: KeyRange | undefined,
  entries: readonly { readonly key: Uint8Array }[],
): StoredEntry | undefined {
  const span = spanOf(range);
  const known = new Set(entries.map(({ key }) => toLatin1(key)));
  for (const entry of span ? table.within(span, false) : []) {
    if (!known.has(toLatin1(entry.key))) return entry;
  }
  return undefined;
}

export function getMany(
  state: MemoryState,
  { gets, ranges, keyspace, scan }: GetManyRequest,
): GetManyResponse {
  const { store, keyspaces, limits } = state;
  const table = store.table(keyspaces.get(keyspace).number);
  if (scan && ranges.length > 0) throw invalidField("scan", "cannot be combined with ranges");
  checkTogether(gets, limits, scan ? 1 : ranges.length);
  const rangesDiffer = ranges.some((range) => {
    const span = spanOf(range);
    const expected = gets.filter(({ key }) => span !== undefined && isWithin(span, key));
    return (
      expected.some(({ key }) => !table.get(key)) ||
      firstPhantom(table, range, expected) !== undefined
    );
  });
  if (rangesDiffer) return { results: [], rangesDiffer };
  const found = gets.map(({ key }) => ({ type: "get", key, entry: table.get(key) }) as const);
  checkResponse(found, limits.maxResponseBytes);
  const results = found.map(({ key, entry }) => {
    const { number, revision } = store.shardOf(key);
    return fromRead(entry, { shard: number, shardRevision: revision, nowMs: store.nowMs() });
  });
  if (scan === undefined) return { results, rangesDiffer };
  const usedBytes = results.reduce((sum, { value }) => sum + value.length, 0);
  const page = fetchPage(table, scan, limits.maxResponseBytes - usedBytes);
  return page ? { results, rangesDiffer, page } : { results: [], rangesDiffer: true };
}

class TxnRun {
  readonly #store: MemoryStore;
  readonly #keyspace: MemoryKeyspace;
  /** What the steps so far have written. An undefined entry is a delete. */
  readonly #changes = new Map<string, { key: Uint8Array; entry: Seen | undefined }>();

  constructor(store: MemoryStore, keyspace: MemoryKeyspace) {
    this.#store = store;
    this.#keyspace = keyspace;
  }

  step({ $case, value: operation }: Step, keepTtl = false): TxnStepResult {
    const { key } = operation;
    if ($case === "get") return { type: "get", entry: this.#seen(key) };
    if ($case === "delete") {
      const existed = this.#seen(key) !== undefined;
      if (existed) this.#changes.set(toLatin1(key), { key, entry: undefined });
      return { type: "delete", existed };
    }
    const ttlMs = operation.ttlMs || (operation.skipDefaultTtl ? 0 : this.#keyspace.defaultTtlMs);
    const expiresAtMs = ttlMs > 0 ? this.#store.nowMs() + ttlMs : undefined;
    const kept = keepTtl ? this.#seen(key) : undefined;
    const entry = {
      value: operation.value,
      revision: this.#store.shardOf(key).revision,
      expiresAtMs: kept === undefined ? expiresAtMs : kept.expiresAtMs,
    };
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

export function operationsOf<T>(
  list: readonly { operation?: T | undefined }[],
  field: string,
): T[] {
  return list.map(({ operation }, at) => {
    if (operation === undefined) throw invalidField(`${field}[${at}].operation`, "is not set");
    return operation;
  });
}

function checkResponse(results: readonly TxnStepResult[], limit: number): void {
  const gets = results.filter((result) => result.type === "get");
  const bytes = gets.map(({ entry }) => RESULT_OVERHEAD_BYTES + (entry?.value.length ?? 0));
  if (bytes.reduce((sum, size) => sum + size, 0) <= limit) return;
  const message = `the values read exceed ${limit} bytes in total (maxResponseBytes)`;
  throw new Refusal("RESPONSE_TOO_LARGE", message, { limit: String(limit) });
}
