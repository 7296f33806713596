/**
 * A fake store, backed by a map, with only the calls that collections make. A real store orders the
 * transactions of one process by timers. Here each connection acts as a separate process, which can
 * be paused before any call or commit.
 */
import {
  fillPage,
  offerScanAndFetch,
  READ_ONLY,
  REPEAT,
  type ScanAndFetch,
  type TransactionOptions,
} from "@titan/kv-common";
import type { openCollection } from "../../src/index.js";

export type Keys = ReadonlyMap<string, string>;
export type Writes = Map<string, string | undefined>;
type Row = { readonly key: string; readonly value: string };
type Range = { readonly [Bound in "prefix" | "gt" | "gte" | "lt" | "lte"]?: unknown } & {
  readonly reverse?: boolean | undefined;
  readonly limit?: number | undefined;
};

/** The most runs of a read-only transaction, as in the real stores. */
const MAX_SNAPSHOTS = 3;

export interface Link {
  /** The present contents. A commit replaces the map, so each one is a snapshot. */
  keys(): Keys;
  commit(writes: Writes): void;
  pause(): Promise<void>;
  /** The most rows of a one-call query, or 0 if the store offers none. */
  readonly rowsPerCall: number;
  /**
   * A sweep's transaction fails as too large if it reads more records than this. That makes even a
   * small collection take several steps.
   */
  readonly recordsPerStep: number;
}

export function withWrites(keys: Keys, writes: Writes): Keys {
  if (writes.size === 0) return keys;
  const next = new Map(keys);
  for (const [key, value] of writes) {
    if (value === undefined) next.delete(key);
    else next.set(key, value);
  }
  return next;
}

function rowsIn(keys: Keys, { prefix, gt, gte, lt, lte, reverse, limit }: Range): Row[] {
  const isWithin = (key: string): boolean =>
    (typeof prefix !== "string" || key.startsWith(prefix)) &&
    (typeof gt !== "string" || key > gt) &&
    (typeof gte !== "string" || key >= gte) &&
    (typeof lt !== "string" || key < lt) &&
    (typeof lte !== "string" || key <= lte);
  const found = [...keys.keys()].filter(isWithin).sort();
  if (reverse) found.reverse();
  return found.slice(0, limit).map((key) => ({ key, value: keys.get(key) as string }));
}

function storeError(code: string): Error {
  return Object.assign(new Error(code), { code, outcome: "not-applied" });
}

/** One run of a transaction's callback, on a snapshot. */
function beginAttempt(snapshot: Keys, attempt: number, isReadOnly: boolean, maxRecords: number) {
  const writes: Writes = new Map();
  const reads: ((keys: Keys) => unknown)[] = [];
  const records = new Set<string>();
  const get = async (key: string) => {
    if (key.includes("#r#") && records.add(key).size > maxRecords)
      throw storeError("BITCASK_TRANSACTION_TOO_LARGE");
    if (writes.has(key)) return writes.get(key);
    reads.push((keys) => keys.get(key));
    return snapshot.get(key);
  };
  const write = (key: string, value?: string): void => {
    if (isReadOnly) throw storeError("BITCASK_TRANSACTION_MISUSED");
    writes.set(key, value);
  };
  const tx = {
    ...(isReadOnly && { [READ_ONLY]: true }),
    attempt,
    get,
    getMany: (keys: string[]) => Promise.all(keys.map(get)),
    async *entries(range: Range) {
      const own = new Map(writes);
      const read = (keys: Keys): Row[] => rowsIn(withWrites(keys, own), range);
      reads.push((keys) => JSON.stringify(read(keys)));
      yield* read(snapshot);
    },
    put: write,
    delete: write,
    view: (): never => tx as never,
  };
  const isValid = (keys: Keys): boolean =>
    keys === snapshot || reads.every((read) => read(keys) === read(snapshot));
  return { tx, writes, isValid };
}

export class Connection {
  readonly #link: Link;

  constructor(link: Link) {
    this.#link = link;
    if (link.rowsPerCall > 0) offerScanAndFetch(this, (request) => this.#scanAndFetch(request));
  }

  readonly view = (() => this) as unknown as Parameters<typeof openCollection>[0]["view"];

  async get(key: string): Promise<string | undefined> {
    // No history has a repair, so the read of its mark needs no place among the other calls.
    if (key.endsWith("#unverified")) return undefined;
    return (await this.#read()).get(key);
  }

  async getEntry(key: string): Promise<Row | undefined> {
    const value = await this.get(key);
    return value === undefined ? undefined : { key, value };
  }

  async getMany(wanted: string[]): Promise<(string | undefined)[]> {
    const keys = await this.#read();
    return wanted.map((key) => keys.get(key));
  }

  async *entries(range: Range): AsyncGenerator<Row> {
    yield* rowsIn(await this.#read(), range);
  }

  async *keys(range: Range): AsyncGenerator<string> {
    yield* rowsIn(await this.#read(), range).map(({ key }) => key);
  }

  async *values(range: Range): AsyncGenerator<string> {
    yield* rowsIn(await this.#read(), range).map(({ value }) => value);
  }

  async deleteRange(range: Range): Promise<void> {
    const rows = rowsIn(await this.#read(), range);
    this.#link.commit(new Map(rows.map(({ key }) => [key, undefined])));
  }

  /** Answers the probe for a default TTL as an embedded store does. */
  async txn(): Promise<object> {
    return { answers: [{ type: "put" }, { type: "get", entry: { value: "" } }] };
  }

  async transaction<R>(
    work: (tx: { view(): never }) => Promise<R>,
    { readOnly = false, maxAttempts }: TransactionOptions = {},
  ): Promise<R> {
    // Apply the limit only to transactions with `maxAttempts`, since those are the steps that a
    // sweep can halve and retry.
    const maxRecords = maxAttempts === undefined ? Infinity : this.#link.recordsPerStep;
    for (let count = 1; count <= (maxAttempts ?? Infinity); count++) {
      const { tx, writes, isValid } = beginAttempt(await this.#read(), count, readOnly, maxRecords);
      let repeats = false as boolean;
      Object.assign(tx, readOnly && { [REPEAT]: () => (repeats = count < MAX_SNAPSHOTS) });
      const result = await work(tx).catch((error: unknown) => {
        if (!repeats) throw error;
        return undefined as R;
      });
      if (repeats) continue;
      if (writes.size === 0) return result;
      await this.#link.pause();
      if (!isValid(this.#link.keys())) continue;
      this.#link.commit(writes);
      return result;
    }
    throw storeError("BITCASK_CONFLICT");
  }

  async #read(): Promise<Keys> {
    await this.#link.pause();
    return this.#link.keys();
  }

  async #scanAndFetch(request: Parameters<ScanAndFetch>[0]): ReturnType<ScanAndFetch> {
    const { range, fetchPrefix, maxBytes } = request;
    const keys = await this.#read();
    const { rows, next } = fillPage(
      rowsIn(keys, range),
      (row) => ({ ...row, fetched: fetchPrefix && keys.get(fetchPrefix + row.value) }),
      { limit: Math.min(request.limit, this.#link.rowsPerCall), maxBytes },
    );
    const values = request.keys.map((key) => keys.get(key));
    return { page: { values, rows, hasMore: next !== undefined }, leftMs: Infinity };
  }
}
