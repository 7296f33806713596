/** The entries of one keyspace, the ranges that select them, and their form in answers. */
import { AFTER_ALL_KEYS, HoldIndex, SortedMap, type TextSpan } from "@titan/platform";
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
}

/** Keys `from <= key`, and `key < to` unless `to` is empty. */
export interface KeySpan {
  readonly from: Uint8Array;
  readonly to: Uint8Array;
}

export class KeyTable {
  readonly #entries = new Map<string, StoredEntry>();
  readonly #order = new SortedMap<string, string>();
  readonly #holds = new HoldIndex();

  get(key: Uint8Array): StoredEntry | undefined {
    return this.#entries.get(toLatin1(key));
  }

  set(entry: StoredEntry): void {
    const name = toLatin1(entry.key);
    if (!this.#entries.has(name)) this.#order.set(name, name);
    this.#holds.release(name);
    this.#entries.set(name, entry);
  }

  delete(key: Uint8Array): void {
    const name = toLatin1(key);
    this.#entries.delete(name);
    this.#order.delete(name);
    this.#holds.release(name);
  }

  /** Has takes pass over a key until this time, or until it is written. */
  hold(key: Uint8Array, untilMs: number): void {
    this.#holds.hold(toLatin1(key), untilMs);
  }

  all(): readonly StoredEntry[] {
    return [...this.#entries.values()];
  }

  /**
   * The entries of a range in byte order. The table must not change meanwhile.
   * @param freeAtMs leaves out the entries that are held at this time
   */
  *within({ from, to }: KeySpan, isReverse: boolean, freeAtMs?: number): Generator<StoredEntry> {
    const span = { from: toLatin1(from), to: toLatin1(to) || AFTER_ALL_KEYS };
    const keysIn = (part: TextSpan) => this.#order.within(part.from, part.to, isReverse);
    if (freeAtMs !== undefined) this.#holds.expire(freeAtMs);
    const names =
      freeAtMs === undefined ? keysIn(span) : this.#holds.freeKeys(span, isReverse, { keysIn });
    for (const name of names) yield this.#entries.get(name) as StoredEntry;
  }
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
