/**
 * Holds a test server's keys, and its shards with their revisions, histories and sessions.
 *
 * Keys are sharded as in a cluster, so revisions and watch positions are per shard.
 */
import { SortedMap } from "@titan/kv-common";
import { ChangeKind, type WriteId } from "@titan/proto";
import { TokenRanges } from "@titan/ring";
import { NO_BYTES } from "../model/keys.js";
import type { Clock } from "../model/ports.js";
import type { FaultPlan } from "./fault-plan.js";
import { KeyTable, type StoredEntry } from "./key-table.js";
import type { MemoryKeyspaces } from "./memory-keyspaces.js";
import { MemorySessions } from "./memory-sessions.js";
import type { MemorySnapshots } from "./memory-snapshots.js";
import type { RequestLimits } from "./refusal.js";

/** All that the calls of a test server work on. */
export interface MemoryState {
  readonly clusterId: string;
  readonly store: MemoryStore;
  readonly keyspaces: MemoryKeyspaces;
  readonly snapshots: MemorySnapshots;
  readonly limits: RequestLimits;
  readonly faults: FaultPlan;
  readonly clock: Clock;
  readonly startedMs: number;
  isBalancerPaused: boolean;
}

export class MemoryShard {
  /** The revision of the shard's last write. */
  revision = 0;
  /** Every change with a revision above this one is in the history. */
  floor = 0;
  /** The latest changes, for watches. The oldest is dropped first. */
  readonly #history: LoggedChange[] = [];

  constructor(
    readonly number: number,
    readonly historyChanges: number,
    readonly sessions: MemorySessions,
  ) {}

  /** Does a write as the next revision. A repeated write id only gets its first answer again. */
  write<Result>(writeId: WriteId | undefined, write: (revision: number) => Result): Result {
    this.revision += 1;
    return this.sessions.once(this.number, writeId, () => write(this.revision));
  }

  /** Adds a change to the history, at the current revision. */
  record(change: Omit<LoggedChange, "revision">): void {
    if (this.#history.push({ ...change, revision: this.revision }) <= this.historyChanges) return;
    this.floor = this.#history.shift()?.revision ?? this.floor;
  }

  changesAfter(revision: number): readonly LoggedChange[] {
    const first = this.#history.findLastIndex((change) => change.revision <= revision) + 1;
    return this.#history.slice(first);
  }
}

interface PlacedEntry {
  readonly keyspace: number;
  readonly entry: StoredEntry;
}

function expiresBefore(a: PlacedEntry, b: PlacedEntry): boolean {
  const byTime = (a.entry.expiresAtMs ?? 0) - (b.entry.expiresAtMs ?? 0);
  return (byTime || a.keyspace - b.keyspace || Buffer.compare(a.entry.key, b.entry.key)) < 0;
}

export class MemoryStore {
  readonly shards: readonly MemoryShard[];
  readonly sessions: MemorySessions;
  readonly #ranges: TokenRanges;
  /** The table of each keyspace, by its number. */
  readonly #tables = new Map<number, KeyTable>();
  readonly #listeners = new Set<() => void>();
  readonly #expiring = new SortedMap<PlacedEntry, number>(expiresBefore);
  readonly #readClock: () => number;
  /** The time of the call that is being served. */
  #callMs: number | undefined;

  constructor(
    { shards, historyChanges }: { readonly shards: number; readonly historyChanges: number },
    /** Gives the time in whole milliseconds. */
    readClock: () => number,
  ) {
    this.#readClock = readClock;
    this.sessions = new MemorySessions(() => this.nowMs());
    this.#ranges = TokenRanges.even(shards);
    this.shards = Array.from(
      { length: shards },
      (_, number) => new MemoryShard(number, historyChanges, this.sessions),
    );
  }

  get earliestExpiryMs(): number {
    return this.#expiring.first()?.[1] ?? Number.POSITIVE_INFINITY;
  }

  shardOf(key: Uint8Array): MemoryShard {
    const shard = this.shards[this.#ranges.rangeOf(key)];
    if (shard === undefined) throw new Error("assertion: every key has a shard");
    return shard;
  }

  /**
   * Runs a write as the next revision of every shard that `parts` touch. As in a cluster, the shard
   * with the highest number is the *home* shard, which remembers the write ID.
   */
  writeTogether<Result>(
    parts: readonly { readonly key: Uint8Array }[],
    writeId: WriteId | undefined,
    write: (home: MemoryShard) => Result,
  ): Result {
    const shards = this.shardsOf(parts);
    const home = shards.pop() ?? this.shards[0];
    if (home === undefined) throw new Error("assertion: there is a shard");
    for (const shard of shards) shard.revision += 1;
    return home.write(writeId, () => write(home));
  }

  /** The shards of these keys, each once and in order. */
  shardsOf(parts: readonly { readonly key: Uint8Array }[]): MemoryShard[] {
    const shards = new Set(parts.map(({ key }) => this.shardOf(key)));
    return [...shards].sort((a, b) => a.number - b.number);
  }

  table(keyspace: number): KeyTable {
    const table = this.#tables.get(keyspace) ?? new KeyTable();
    this.#tables.set(keyspace, table);
    return table;
  }

  /** With a `ttlMs` of 0 the key does not expire. */
  put(keyspace: number, key: Uint8Array, value: Uint8Array, ttlMs: number): void {
    this.putUntil(keyspace, key, value, ttlMs > 0 ? this.nowMs() + ttlMs : undefined);
  }

  putUntil(
    keyspace: number,
    key: Uint8Array,
    value: Uint8Array,
    expiresAtMs: number | undefined,
    siblings?: StoredEntry["siblings"],
  ): void {
    const shard = this.shardOf(key);
    const { number, revision } = shard;
    const before = this.table(keyspace).get(key);
    if (before !== undefined) this.#expiring.delete({ keyspace, entry: before });
    const entry = { key, value, shard: number, revision, expiresAtMs, siblings };
    this.table(keyspace).set(entry);
    if (expiresAtMs !== undefined) this.#expiring.set({ keyspace, entry }, expiresAtMs);
    shard.record({ kind: ChangeKind.PUT, keyspace, key, value, expiresAtMs });
    this.#notify();
  }

  /** @returns whether it was there */
  remove(
    keyspace: number,
    key: Uint8Array,
    kind: ChangeKind.DELETE | ChangeKind.EXPIRE = ChangeKind.DELETE,
  ): boolean {
    const entry = this.table(keyspace).get(key);
    if (entry === undefined) return false;
    this.#expiring.delete({ keyspace, entry });
    this.table(keyspace).delete(key);
    this.shardOf(key).record({ kind, keyspace, key, value: NO_BYTES, expiresAtMs: undefined });
    this.#notify();
    return true;
  }

  nowMs(): number {
    return this.#callMs ?? this.#readClock();
  }

  /** Serves a call at one instant, as a shard does, so that keys with one TTL expire together. */
  serve<Answer>(call: () => Answer): Answer {
    this.#callMs = this.#readClock();
    try {
      this.expire();
      return call();
    } finally {
      this.#callMs = undefined;
    }
  }

  /** Removes what has expired. It must be called before anything is read or written. */
  expire(): void {
    const nowMs = this.nowMs();
    const due: PlacedEntry[] = [];
    while (this.earliestExpiryMs <= nowMs) {
      const [next] = this.#expiring.first() as [PlacedEntry, number];
      due.push(next);
      this.#expiring.delete(next);
    }
    this.#removeTogether(due, ChangeKind.EXPIRE);
  }

  drop(keyspace: number): void {
    this.removeAll(keyspace, this.table(keyspace).all());
  }

  /** Deletes entries, with one new revision on each of their shards. */
  removeAll(keyspace: number, entries: readonly StoredEntry[]): void {
    this.#removeTogether(
      entries.map((entry) => ({ keyspace, entry })),
      ChangeKind.DELETE,
    );
  }

  /** Calls `listener` after every change, until the returned function is called. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Removes entries so that those of one shard share a revision. */
  #removeTogether(some: readonly PlacedEntry[], kind: ChangeKind.DELETE | ChangeKind.EXPIRE): void {
    for (const shard of this.shardsOf(some.map(({ entry }) => entry))) shard.revision += 1;
    for (const { keyspace, entry } of some) this.remove(keyspace, entry.key, kind);
  }

  #notify(): void {
    for (const listener of this.#listeners) listener();
  }
}

export interface LoggedChange {
  readonly kind: ChangeKind.PUT | ChangeKind.DELETE | ChangeKind.EXPIRE;
  /** The number of the keyspace. */
  readonly keyspace: number;
  readonly key: Uint8Array;
  /** The value is empty unless the change is a put. */
  readonly value: Uint8Array;
  readonly revision: number;
  readonly expiresAtMs: number | undefined;
}
