/**
 * Counts the conflicts and waits of about the last minute, by key and by collection. It needs no
 * timer, and costs nothing for calls without contention.
 */

import type { Clock } from "@titan/platform";
import { collectionCandidate } from "../model/kv/collection-keys.js";
import { toMapKey } from "../model/kv/keyspace.js";
import type { LockWait } from "../shard/lock-waits.js";

export interface ContentionCounts {
  conflicts: number;
  waits: number;
}

/** A key, or all keys that one collection has on one shard. */
export interface ContendedPlace extends ContentionCounts {
  readonly shard: number;
  readonly keyspace: number;
  /** The name of the collection that the key may belong to. See {@link collectionCandidate}. */
  readonly candidate: string | undefined;
  /** The key, as a string with one character per byte. */
  readonly key?: string;
}

type Table = Map<string, ContendedPlace>;

interface Slot {
  readonly startMs: number;
  readonly collections: Table;
  readonly keys: Table;
}

const SLOT_MS = 15_000;
const WINDOW_MS = 60_000;
/**
 * When a table reaches this size, its less contended half is dropped. Counts are therefore lower
 * bounds.
 */
const MAX_PLACES = 128;
/** Longer keys are truncated to this length. */
const MAX_KEY_BYTES = 1_024;
/** A collection is logged as hot once it has this many conflicts and waits in one time slot. */
const HOT_COUNT = 60;

export class Contention {
  /** Called at most once a minute, while some collection or shard is heavily contended. */
  onHot: (() => void) | undefined;
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #shardOf: (key: Uint8Array) => number;
  #slots: Slot[] = [];
  #lastHotMs = -Infinity;

  constructor(clock: Pick<Clock, "monotonicMs">, shardOf: (key: Uint8Array) => number) {
    this.#clock = clock;
    this.#shardOf = shardOf;
  }

  /** Counts a call that was rejected because `keys` had changed. */
  countConflict(keyspace: number, keys: readonly Uint8Array[]): void {
    const places = keys.map((key) => ({ keyspace, key, shard: this.#shardOf(key) }));
    this.#count("conflicts", places);
  }

  /** Counts a call that has to wait for its turn on `key`. */
  countWait(keyspace: number, key: Uint8Array): void {
    this.#count("waits", [{ keyspace, key, shard: this.#shardOf(key) }]);
  }

  countLockWait(wait: LockWait): void {
    this.#count("waits", [wait]);
  }

  /** Returns the counts of about the last minute, most contended first. */
  recent(table: "collections" | "keys"): ContendedPlace[] {
    const places = this.#recentSlots().flatMap((slot) => [...slot[table].values()]);
    return sumBy(places, idOf);
  }

  #count(kind: keyof ContentionCounts, places: readonly LockWait[]): void {
    const nowMs = this.#clock.monotonicMs();
    const slot = this.#slotAt(nowMs);
    const counted = new Set<ContendedPlace>();
    for (const { shard, keyspace, key, isRange } of places) {
      const candidate = collectionCandidate(key);
      const place = { shard, keyspace, candidate, conflicts: 0, waits: 0 };
      counted.add(entryIn(slot.collections, place));
      if (isRange === true) continue;
      counted.add(entryIn(slot.keys, { ...place, key: toMapKey(key.subarray(0, MAX_KEY_BYTES)) }));
    }
    for (const place of counted) place[kind] += 1;
    if (nowMs - this.#lastHotMs < WINDOW_MS || ![...counted].some(isHot)) return;
    this.#lastHotMs = nowMs;
    this.onHot?.();
  }

  #slotAt(nowMs: number): Slot {
    const last = this.#slots.at(-1);
    if (last !== undefined && nowMs - last.startMs < SLOT_MS) return last;
    const slot: Slot = { startMs: nowMs, collections: new Map(), keys: new Map() };
    this.#slots = [...this.#recentSlots(), slot];
    return slot;
  }

  #recentSlots(): Slot[] {
    const nowMs = this.#clock.monotonicMs();
    return this.#slots.filter(({ startMs }) => nowMs - startMs < WINDOW_MS);
  }
}

export function isHot(counts: ContentionCounts): boolean {
  return totalOf(counts) >= HOT_COUNT;
}

/** Adds up the rows that have the same identity, and puts the most contended first. */
export function sumBy<Row extends ContentionCounts>(
  rows: readonly Row[],
  identityOf: (row: Row) => string,
): Row[] {
  const sums = new Map<string, Row>();
  for (const row of rows) {
    const id = identityOf(row);
    const { conflicts = 0, waits = 0 } = sums.get(id) ?? {};
    sums.set(id, { ...row, conflicts: conflicts + row.conflicts, waits: waits + row.waits });
  }
  return [...sums.values()].sort((a, b) => totalOf(b) - totalOf(a));
}

function entryIn(table: Table, place: ContendedPlace): ContendedPlace {
  const id = idOf(place);
  const known = table.get(id);
  if (known !== undefined) return known;
  if (table.size >= MAX_PLACES) {
    const coldestFirst = [...table].sort(([, a], [, b]) => totalOf(a) - totalOf(b));
    for (const [cold] of coldestFirst.slice(0, MAX_PLACES / 2)) table.delete(cold);
  }
  table.set(id, place);
  return place;
}

function idOf({ shard, keyspace, candidate, key }: ContendedPlace): string {
  return `${shard} ${keyspace} ${key ?? candidate ?? ""}`;
}

function totalOf({ conflicts, waits }: ContentionCounts): number {
  return conflicts + waits;
}
