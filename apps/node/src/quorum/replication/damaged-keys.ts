/**
 * Remembers the keys whose quorum records were removed because they were corrupt, so that this replica
 * does not report them as absent until another replica (a *holder*) repairs them, or a write
 * replaces them.
 *
 * For each such key, an empty entry called a *note* is stored in the batch that removes the record.
 */

import { EMPTY } from "@titan/versions";
import { toMapKey } from "../../model/kv/keyspace.js";
import type { Timers } from "../../model/waiting.js";
import type { ShardRange } from "../../shard/shard-replica.js";
import { AREA, inArea, keyspaceOfRecord, userKeyOf } from "./store-keys.js";
import type { Stored, SyncedStore } from "./synced-store.js";

/** A write does without a damaged record only after the other holders have had this long to repair it. */
const DAMAGE_MEMORY_MS = 60_000;
/** The maximum number of notes cached in memory. Further notes are read from the store. */
const CACHED_NOTES = 1024;
const PREFIX = Uint8Array.of(AREA.damaged);
const NOTE: Stored = { record: EMPTY, incarnation: 0 };

interface CachedNote {
  readonly storeKey: Uint8Array;
  /** When the wait for a repair ends. It is Infinity until a read finds all holders reachable. */
  untilMs: number;
}

export class DamagedKeys {
  readonly #disk: SyncedStore;
  readonly #clock: Timers;
  readonly #keys = new Map<string, CachedNote>();
  /** Whether the store may have notes that `#keys` lacks. */
  #hasMore = false;
  #isLoaded = false;

  constructor(disk: SyncedStore, clock: Timers) {
    this.#disk = disk;
    this.#clock = clock;
  }

  add(storeKey: Uint8Array): void {
    this.#write(storeKey, NOTE);
    this.#remember(storeKey);
  }

  /** Removes the key's note, if it has one. This method never throws. */
  delete(storeKey: Uint8Array): void {
    if (this.#isLoaded && !this.#mayHave(storeKey)) return;
    this.#write(storeKey, undefined);
    this.#keys.delete(toMapKey(storeKey));
  }

  has(storeKey: Uint8Array): boolean {
    return this.#find(storeKey) !== undefined;
  }

  /** Whether the key is damaged, and the other holders may yet repair it. */
  awaitsRepair(storeKey: Uint8Array, canRepair: () => boolean): boolean {
    const entry = this.#find(storeKey);
    if (entry === undefined) return false;
    const nowMs = this.#clock.monotonicMs();
    if (entry.untilMs < nowMs) return false;
    entry.untilMs = canRepair() ? Math.min(entry.untilMs, nowMs + DAMAGE_MEMORY_MS) : Infinity;
    return true;
  }

  /** Yields pages of the damaged user keys in a range. Keys are unordered, and may appear twice. */
  *within({ keyspace, from, afterFrom, to }: ShardRange): Iterable<Uint8Array[]> {
    this.#load();
    for (const page of this.#pages()) {
      yield page
        .filter((storeKey) => keyspaceOfRecord(storeKey) === keyspace)
        .map(userKeyOf)
        .filter((key) => Buffer.compare(key, from) >= (afterFrom ? 1 : 0))
        .filter((key) => to.length === 0 || Buffer.compare(key, to) < 0);
    }
  }

  *#pages(): Iterable<Uint8Array[]> {
    yield Array.from(this.#keys.values(), ({ storeKey }) => storeKey);
    for (let gt: Uint8Array | undefined = PREFIX; this.#hasMore && gt !== undefined;) {
      const keys = this.#disk.keys({ prefix: PREFIX, gt }, CACHED_NOTES);
      yield keys.map((key) => key.subarray(1));
      gt = keys[CACHED_NOTES - 1];
    }
  }

  #find(storeKey: Uint8Array): CachedNote | undefined {
    this.#load();
    return this.#keys.get(toMapKey(storeKey)) ?? this.#recall(storeKey);
  }

  #mayHave(storeKey: Uint8Array): boolean {
    return this.#hasMore || (this.#keys.size > 0 && this.#keys.has(toMapKey(storeKey)));
  }

  #recall(storeKey: Uint8Array): CachedNote | undefined {
    const isNoted = this.#hasMore && this.#disk.latest(inArea(AREA.damaged, storeKey));
    return isNoted ? this.#remember(storeKey) : undefined;
  }

  /** Caches a note, and evicts the oldest if needed. Eviction only restarts that key's repair wait. */
  #remember(storeKey: Uint8Array): CachedNote {
    const note = { storeKey: Buffer.from(storeKey), untilMs: Infinity };
    this.#keys.set(toMapKey(storeKey), note);
    const [oldest = ""] = this.#keys.keys();
    if (this.#keys.size > CACHED_NOTES) this.#hasMore = this.#keys.delete(oldest);
    return note;
  }

  #load(): void {
    if (this.#isLoaded) return;
    const keys = this.#disk.keys({ prefix: PREFIX }, CACHED_NOTES + 1);
    for (const key of keys) this.#remember(key.subarray(1));
    this.#isLoaded = true;
  }

  #write(storeKey: Uint8Array, note: Stored | undefined): void {
    try {
      this.#load();
      if (note === undefined && !this.#mayHave(storeKey)) return;
      this.#disk.update(inArea(AREA.damaged, storeKey), () => note).catch(() => undefined);
    } catch {
      // The store is closed or overloaded. The key is still known while its note is in memory.
    }
  }
}
