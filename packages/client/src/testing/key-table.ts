/** The entries of one keyspace, the ranges that select them, and their form in answers. */
import type { GetResponse, KeyRange, KeyValue } from "@titan/proto";
import { NO_BYTES, toLatin1 } from "../keys.js";

export interface StoredEntry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly shard: number;
  /** The revision of the write that stored the entry. */
  readonly revision: number;
  /** When the entry expires by the server's clock, if ever. */
  readonly expiresAtMs: number | undefined;
  /** Takes pass over the key until this time. A write replaces the entry, and so ends the hold. */
  readonly heldUntilMs?: number;
}

/** Keys `from <= key`, and `key < to` unless `to` is empty. */
export interface KeySpan {
  readonly from: Uint8Array;
  readonly to: Uint8Array;
}

export class KeyTable {
  readonly #entries = new Map<string, StoredEntry>();
  /** All keys in order. It is made when a range is read, and dropped when a key comes or goes. */
  #order: readonly string[] | undefined;

  get(key: Uint8Array): StoredEntry | undefined {
    return this.#entries.get(toLatin1(key));
  }

  set(entry: StoredEntry): void {
    const name = toLatin1(entry.key);
    if (!this.#entries.has(name)) this.#order = undefined;
    this.#entries.set(name, entry);
  }

  delete(key: Uint8Array): void {
    this.#entries.delete(toLatin1(key));
    this.#order = undefined;
  }

  all(): readonly StoredEntry[] {
    return [...this.#entries.values()];
  }

  /** The entries of a range in byte order. The table must not change meanwhile. */
  *within({ from, to }: KeySpan, isReverse: boolean): Generator<StoredEntry, void> {
    this.#order ??= [...this.#entries.keys()].sort();
    const first = firstFrom(this.#order, toLatin1(from));
    const end = to.length === 0 ? this.#order.length : firstFrom(this.#order, toLatin1(to));
    for (let step = 0; step < end - first; step += 1) {
      const name = this.#order[isReverse ? end - 1 - step : first + step] ?? "";
      const entry = this.#entries.get(name);
      if (entry !== undefined) yield entry;
    }
  }
}

/** Index of the first name that is not less than `name`. */
function firstFrom(order: readonly string[], name: string): number {
  let low = 0;
  let high = order.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((order[middle] ?? "") < name) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Resolves a prefix and bounds to one span, or to `undefined` if they leave no key. */
export function spanOf(range: KeyRange | undefined): KeySpan | undefined {
  const { prefix = NO_BYTES, start = NO_BYTES, end = NO_BYTES } = range ?? {};
  const from = Buffer.compare(prefix, start) >= 0 ? prefix : start;
  const behind = successor(prefix);
  const isEndFirst = end.length > 0 && Buffer.compare(end, behind) < 0;
  const to = behind.length === 0 || isEndFirst ? end : behind;
  return to.length > 0 && Buffer.compare(from, to) >= 0 ? undefined : { from, to };
}

export function isWithin({ from, to }: KeySpan, key: Uint8Array): boolean {
  if (Buffer.compare(key, from) < 0) return false;
  return to.length === 0 || Buffer.compare(key, to) < 0;
}

/** The smallest key after all that begin with `prefix`; empty if there is none. */
function successor(prefix: Uint8Array): Uint8Array {
  let length = prefix.length;
  while (length > 0 && prefix[length - 1] === 0xff) length -= 1;
  const next = Uint8Array.from(prefix.subarray(0, length));
  if (length > 0) next[length - 1] = (next[length - 1] ?? 0) + 1;
  return next;
}

/** Milliseconds left to live: at least 1 while the entry is there. */
function ttlOf(expiresAtMs: number | undefined, nowMs: number): number | undefined {
  return expiresAtMs === undefined ? undefined : Math.max(1, expiresAtMs - nowMs);
}

export function toKeyValue(
  { key, value, revision, expiresAtMs }: Omit<StoredEntry, "shard">,
  nowMs: number,
  keysOnly = false,
): KeyValue {
  return { key, value: keysOnly ? NO_BYTES : value, revision, ttlMs: ttlOf(expiresAtMs, nowMs) };
}

/** Makes the answer to a get. */
export function toFound(
  entry: Omit<StoredEntry, "key" | "shard"> | undefined,
  from: { readonly shard: number; readonly shardRevision: number },
  nowMs: number,
): GetResponse {
  if (entry === undefined) {
    return { found: false, value: NO_BYTES, revision: 0, ttlMs: undefined, ...from };
  }
  const { value, revision, expiresAtMs } = entry;
  return { found: true, value, revision, ttlMs: ttlOf(expiresAtMs, nowMs), ...from };
}
