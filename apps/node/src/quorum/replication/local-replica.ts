/**
 * Performs this node's local reads and writes for the coordinator of a quorum operation.
 *
 * The node acts either as a *holder*, one of the key's replicas, or as a *fallback*, which stands in
 * for an unreachable holder and keeps its writes as *hints* for later delivery. Callers must check that
 * the request's cluster map epoch is still accepted.
 */

import { isUtf8 } from "node:buffer";
import { EMPTY } from "@titan/versions";
import { toMapKey } from "../../model/kv/keyspace.js";
import { KvError } from "../../model/kv/kv-error.js";
import { nodeOf } from "../../model/map/cluster-map.js";
import type { ShardRange } from "../../shard/shard-replica.js";
import { DamagedKeys } from "./damaged-keys.js";
import type { HintStore } from "./hint-store.js";
import type { LocalParts } from "./quorum-parts.js";
import { mergeRecords, type QuorumRecord, sizeOfRecord } from "./record-codec.js";
import { keyspaceOfRecord, userKeyOf } from "./store-keys.js";
import type { SyncedStore } from "./synced-store.js";

/** An error travels in a header, so it cannot show a key of any size. */
const MAX_SHOWN_KEY_BYTES = 1024;

export function keyspaceDropped(): KvError {
  return new KvError({ code: "KEYSPACE_UNKNOWN", message: "the keyspace has been dropped" });
}

export class LocalReplica {
  readonly #parts: LocalParts;
  readonly #hints: HintStore;
  readonly #disk: SyncedStore;
  readonly #damaged: DamagedKeys;

  constructor(parts: LocalParts, hints: HintStore, disk: SyncedStore) {
    this.#parts = parts;
    this.#hints = hints;
    this.#disk = disk;
    this.#damaged = new DamagedKeys(disk, parts.clock);
    parts.store.onDamage((storeKey) => {
      parts.stats.damagedRecords += 1;
      this.#damaged.add(storeKey);
    });
    parts.store.onChange((storeKey, _before, after) => {
      if (after !== undefined) this.#damaged.delete(storeKey);
    });
  }

  /** Whether this node can probably store a write. If it cannot, another holder should coordinate. */
  get isWritable(): boolean {
    return (
      this.#disk.isOpen &&
      this.#disk.failure === undefined &&
      this.#parts.isBlocked?.() !== true &&
      this.#parts.refusal?.(0) === undefined
    );
  }

  /** The first user keys of a range. Damaged ones are included, so that they do not seem absent. */
  keys(range: ShardRange, limit: number): Uint8Array[] {
    let keys = this.#parts.store.userKeys(range, limit);
    const direction = range.reverse ? -1 : 1;
    for (const damaged of this.#damaged.within(range)) {
      if (damaged.length === 0) continue;
      const all = new Map([...keys, ...damaged].map((key) => [toMapKey(key), key]));
      keys = [...all.values()].sort((a, b) => direction * Buffer.compare(a, b)).slice(0, limit);
    }
    return keys;
  }

  /**
   * A node that is not a holder answers from its hints.
   * @param isForWrite lets a damaged record that no holder has repaired count as absent, since the
   *   key could otherwise never be written again
   */
  read(storeKey: Uint8Array, isForWrite = false): QuorumRecord {
    const { placement, salvage, self, store } = this.#parts;
    const { shard, holders } = placement.of(storeKey);
    if (!holders.includes(self)) {
      return holders.reduce<QuorumRecord>(
        (all, node) => mergeRecords(this.#hints.get(node, storeKey), all),
        EMPTY,
      );
    }
    salvage.assertComplete(shard);
    const record = store.latest(storeKey);
    if (record !== undefined) return record;
    if (!this.#damaged.has(storeKey)) return EMPTY;
    const awaitsRepair = this.#awaitsRepair(storeKey);
    if (isForWrite && !awaitsRepair) return EMPTY;
    const state = awaitsRepair
      ? "awaits repair"
      : "was not repaired: if no other replica has the key, write or delete it";
    const message = `a replica of the key ${nameOf(userKeyOf(storeKey))} is damaged and ${state}`;
    throw new KvError({ code: "CORRUPT", message });
  }

  /**
   * Takes note of a delete that found no version on any replica. It stores no record, so nothing
   * else would end the errors of a damaged key.
   */
  noteEmptyDelete(storeKey: Uint8Array): void {
    if (this.#damaged.has(storeKey) && !this.#awaitsRepair(storeKey))
      this.#damaged.delete(storeKey);
  }

  /** Resolves when this node durably has everything in `record`. */
  merge(storeKey: Uint8Array, record: QuorumRecord): Promise<void> {
    const { store } = this.#parts;
    return store.update(storeKey, (own) => {
      this.assertHolder(storeKey);
      if (record.context.size === 0) {
        this.noteEmptyDelete(storeKey);
        return own;
      }
      const merged = mergeRecords(own, record);
      if (merged !== own && merged.siblings.length > 0) this.assertRoom(merged);
      return merged;
    });
  }

  /** Resolves when the hint for `target` is durable. */
  async hint(target: number, storeKey: Uint8Array, record: QuorumRecord): Promise<void> {
    const { map, self, stats } = this.#parts;
    if (record.context.size === 0) return;
    try {
      if (nodeOf(map.current, self)?.state !== "active") {
        throw new KvError({ code: "CLUSTER_STATE", message: "a draining node accepts no hints" });
      }
      this.assertRoom(record);
      await this.#hints.add(target, storeKey, record);
      stats.hintsStored += 1;
    } catch (error) {
      stats.hintsRefused += 1;
      throw error;
    }
  }

  assertHolder(storeKey: Uint8Array): void {
    const { placement, self } = this.#parts;
    if (placement.keyspace(keyspaceOfRecord(storeKey)) === undefined) throw keyspaceDropped();
    if (placement.of(storeKey).holders.includes(self)) return;
    throw new KvError({
      code: "QUORUM_UNAVAILABLE",
      message: `node ${self} is not a replica of the key`,
    });
  }

  assertRoom(record: QuorumRecord): void {
    const refusal = this.#parts.refusal?.(sizeOfRecord(record));
    if (refusal !== undefined) throw refusal;
  }

  #awaitsRepair(storeKey: Uint8Array): boolean {
    const { calls, placement, self } = this.#parts;
    const others = placement.of(storeKey).holders.filter((node) => node !== self);
    const canRepair = () => others.every((node) => calls.isReachable(node));
    return others.length > 0 && this.#damaged.awaitsRepair(storeKey, canRepair);
  }
}

/** Names a key exactly, so that the operator can write or delete it. */
function nameOf(key: Uint8Array): string {
  const shown = Buffer.from(key.subarray(0, MAX_SHOWN_KEY_BYTES));
  const name = isUtf8(shown) ? JSON.stringify(shown.toString()) : `0x${shown.toString("hex")}`;
  return shown.length === key.length ? name : `of ${key.length} bytes that begins with ${name}`;
}
