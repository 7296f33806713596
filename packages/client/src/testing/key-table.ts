/** The entries of one keyspace, in key order. */
import {
  AFTER_ALL_KEYS,
  HoldIndex,
  type KeySpan,
  SortedMap,
  type TextSpan,
} from "@titan/kv-common";
import { toLatin1 } from "../keys.js";

export interface StoredEntry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly shard: number;
  /** The revision of the write that stored the entry. */
  readonly revision: number;
  /** When the entry expires by the server's clock, if ever. */
  readonly expiresAtMs: number | undefined;
  /** Only in a quorum keyspace. The newest comes first, and the entry expires with the last. */
  readonly siblings?: readonly StoredSibling[] | undefined;
}

export interface StoredSibling extends Pick<StoredEntry, "value" | "revision" | "expiresAtMs"> {
  readonly requestId: string;
  readonly writtenAtMs: number;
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
