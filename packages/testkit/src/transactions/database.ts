/** The SDK calls that the workloads use. Importing the SDK would make Raft's tests depend on it. */

export interface CallOptions {
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

export type Value = string | undefined;

export interface Entry {
  readonly key: string;
  readonly value: string;
}

export type Write =
  | (Entry & { readonly type: "put"; readonly ttlMs?: number })
  | { readonly type: "delete"; readonly key: string };

type Operation = Write | { readonly type: "get"; readonly key: string };

export type Condition = Entry | { readonly key: string; readonly exists: boolean };

export interface TxnResult {
  readonly succeeded: boolean;
  readonly answers: readonly { readonly type: string; readonly entry?: Entry | undefined }[];
}

interface Range {
  readonly prefix: string;
  readonly limit?: number;
  readonly reverse?: boolean;
}

export interface Transaction {
  get(key: string): Promise<Value>;
  getMany(keys: readonly string[]): Promise<Value[]>;
  entries(range: Range): AsyncIterable<Entry>;
  put(key: string, value: string, options?: { readonly ttlMs: number }): void;
  delete(key: string): void;
}

export type WatchEvent =
  | (Entry & { readonly type: "put" })
  | { readonly type: "delete" | "expire"; readonly key: string }
  | { readonly type: "progress" };

export interface Database {
  get(key: string, options: CallOptions): Promise<Value>;
  getMany(keys: readonly string[], options: CallOptions & { consistent: true }): Promise<Value[]>;
  entries(range: Range & CallOptions): AsyncIterable<Entry>;
  cas(
    key: string,
    request: { expected: "absent" | { value: string }; value: string },
    options: CallOptions,
  ): Promise<{ readonly applied: boolean }>;
  take(options: CallOptions & { prefix: string }): Promise<Entry[]>;
  batch(writes: readonly Write[], options: CallOptions): Promise<unknown>;
  txn(
    request: { if?: Condition[]; then?: Operation[]; otherwise?: Operation[] },
    options: CallOptions,
  ): Promise<TxnResult>;
  transaction<Result>(
    run: (tx: Transaction) => Promise<Result>,
    options: CallOptions,
  ): Promise<Result>;
  watch(options: { prefix: string }): AsyncIterable<WatchEvent>;
  locate(key: string): Promise<{ readonly shard: number }>;
}

export function equals(key: string, value: Value): Condition {
  return value === undefined ? { key, exists: false } : { key, value };
}

export function gets(keys: readonly string[]): Operation[] {
  return keys.map((key) => ({ type: "get", key }));
}

export function valuesOf({ answers }: TxnResult): Value[] {
  return answers.filter(({ type }) => type === "get").map(({ entry }) => entry?.value);
}

export async function collect(entries: AsyncIterable<Entry>): Promise<Map<string, string>> {
  const found = new Map<string, string>();
  for await (const { key, value } of entries) found.set(key, value);
  return found;
}

type Read = (db: Database, keys: readonly string[], options: CallOptions) => Promise<Value[]>;

/** The ways to read several keys at one instant. */
export const CONSISTENT_READS: readonly (readonly [name: string, read: Read])[] = [
  ["consistent getMany", (db, keys, options) => db.getMany(keys, { ...options, consistent: true })],
  ["read-only txn", (db, keys, options) => db.txn({ then: gets(keys) }, options).then(valuesOf)],
  [
    "read-only transaction",
    (db, keys, options) => db.transaction((tx) => tx.getMany(keys), options),
  ],
];
