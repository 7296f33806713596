/** The entries of one keyspace, in key order. */
import {
  AFTER_ALL_KEYS,
  HoldIndex,
  type KeySpan,
  SortedMap,
  type TextSpan,
} from "@titan/kv-common";
import { toLatin1 } from "../model/keys.js";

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

/** A table as it was at one moment. */
export interface FrozenTable {
  get(key: Uint8Array): StoredEntry | undefined;
  within(span: KeySpan, isReverse: boolean): Iterable<StoredEntry>;
  release(): void;
}

/** The earlier entries of the keys that have changed since the table was frozen. */
interface Changes {
  readonly before: Map<string, StoredEntry | undefined>;
  readonly order: SortedMap<string, string>;
}

export class KeyTable {
  readonly #entries = new Map<string, StoredEntry>();
  readonly #order = new SortedMap<string, string>();
  readonly #holds = new HoldIndex();
  readonly #frozen = new Set<Changes>();

  get(key: Uint8Array): StoredEntry | undefined {
    return this.#entries.get(toLatin1(key));
  }

  set(entry: StoredEntry): void {
    const name = toLatin1(entry.key);
    this.#preserve(name);
    if (!this.#entries.has(name)) this.#order.set(name, name);
    this.#holds.release(name);
    this.#entries.set(name, entry);
  }

  delete(key: Uint8Array): void {
    const name = toLatin1(key);
    this.#preserve(name);
    this.#entries.delete(name);
    this.#order.delete(name);
    this.#holds.release(name);
  }

  /** Makes `take` skip a key until this time, or until the key is written. */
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

  freeze(): FrozenTable {
    const changes: Changes = { before: new Map(), order: new SortedMap() };
    const { before, order } = changes;
    const find = (name: string) => (before.has(name) ? before : this.#entries).get(name);
    const current = this.#order;
    this.#frozen.add(changes);
    return {
      get: (key) => find(toLatin1(key)),
      *within({ from, to }, isReverse) {
        const bounds = [toLatin1(from), toLatin1(to) || AFTER_ALL_KEYS, isReverse] as const;
        for (const name of union(current.within(...bounds), order.within(...bounds), isReverse)) {
          const entry = find(name);
          if (entry !== undefined) yield entry;
        }
      },
      release: () => void this.#frozen.delete(changes),
    };
  }

  #preserve(name: string): void {
    for (const { before, order } of this.#frozen) {
      if (before.has(name)) continue;
      before.set(name, this.#entries.get(name));
      order.set(name, name);
    }
  }
}

/** Merges two sorted sequences of distinct names. */
function* union(
  some: Iterable<string>,
  more: Iterable<string>,
  isReverse: boolean,
): Generator<string> {
  const others = more[Symbol.iterator]();
  let other = others.next();
  for (const name of some) {
    for (
      ;
      !other.done && (isReverse ? other.value >= name : other.value <= name);
      other = others.next()
    ) {
      if (other.value !== name) yield other.value;
    }
    yield name;
  }
  for (; !other.done; other = others.next()) yield other.value;
}
