/** The keys whose records were removed as damaged. Each is noted in the batch that removes it. */

import { EMPTY } from "@titan/versions";
import { toMapKey } from "../../model/kv/keyspace.js";
import type { Timers } from "../../model/waiting.js";
import type { ShardRange } from "../../shard/shard-replica.js";
import { AREA, inArea, keyspaceOfRecord, userKeyOf } from "./store-keys.js";
import type { Stored, SyncedStore } from "./synced-store.js";

/** A damaged record is reported as absent only after the other holders have had this long to repair it. */
const DAMAGE_MEMORY_MS = 60_000;
const MAX_DAMAGED_KEYS = 1024;
const NOTE: Stored = { record: EMPTY, incarnation: 0 };

export class DamagedKeys {
  readonly #disk: SyncedStore;
  readonly #clock: Timers;
  /** `untilMs` is Infinity until a read finds all holders reachable. */
  readonly #keys = new Map<string, { readonly storeKey: Uint8Array; untilMs: number }>();
  #isLoaded = false;

  constructor(disk: SyncedStore, clock: Timers) {
    this.#disk = disk;
    this.#clock = clock;
  }

  add(storeKey: Uint8Array): void {
    this.#write(storeKey, NOTE);
    const [oldest] = this.#keys.values();
    if (oldest !== undefined && this.#keys.size >= MAX_DAMAGED_KEYS) this.delete(oldest.storeKey);
    this.#remember(storeKey);
  }

  /** Never throws. */
  delete(storeKey: Uint8Array): void {
    if (this.#isLoaded && !(this.#keys.size > 0 && this.#keys.has(toMapKey(storeKey)))) return;
    this.#write(storeKey, undefined);
    this.#keys.delete(toMapKey(storeKey));
  }

  awaitsRepair(storeKey: Uint8Array, canRepair: () => boolean): boolean {
    this.#load();
    const entry = this.#keys.get(toMapKey(storeKey));
    if (entry === undefined) return false;
    const nowMs = this.#clock.monotonicMs();
    if (entry.untilMs < nowMs) {
      this.delete(storeKey);
      return false;
    }
    entry.untilMs = canRepair() ? Math.min(entry.untilMs, nowMs + DAMAGE_MEMORY_MS) : Infinity;
    return true;
  }

  /** The user keys in a range, in no order. */
  within({ keyspace, from, afterFrom, to }: ShardRange): Uint8Array[] {
    this.#load();
    return [...this.#keys.values()]
      .filter(({ storeKey }) => keyspaceOfRecord(storeKey) === keyspace)
      .map(({ storeKey }) => userKeyOf(storeKey))
      .filter((key) => Buffer.compare(key, from) >= (afterFrom ? 1 : 0))
      .filter((key) => to.length === 0 || Buffer.compare(key, to) < 0);
  }

  #remember(storeKey: Uint8Array): void {
    this.#keys.set(toMapKey(storeKey), { storeKey: Buffer.from(storeKey), untilMs: Infinity });
  }

  #load(): void {
    if (this.#isLoaded) return;
    const prefix = Uint8Array.of(AREA.damaged);
    for (const key of this.#disk.keys({ prefix }, Infinity)) this.#remember(key.subarray(1));
    this.#isLoaded = true;
  }

  #write(storeKey: Uint8Array, note: Stored | undefined): void {
    try {
      this.#load();
      if (note === undefined && !this.#keys.has(toMapKey(storeKey))) return;
      this.#disk.update(inArea(AREA.damaged, storeKey), () => note).catch(() => undefined);
    } catch {
      // The store is closed or overloaded. The key is still known until the next restart.
    }
  }
}
