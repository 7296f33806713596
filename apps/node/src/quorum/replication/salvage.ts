/**
 * Tracks the recovery of a corrupt quorum store. A *salvage* keeps the entries that are still readable,
 * and the other replicas then *refill* the store, shard by shard.
 *
 * A salvage can revert a key to a deleted value whose tombstone has been garbage-collected everywhere.
 * Such a value was stored before the cluster last raised its *fence*, the oldest map epoch that nodes
 * accept. All entries stored under an older fence therefore stay hidden until the refill resolves them.
 */

import { KvError } from "../../model/kv/kv-error.js";
import type { MapView } from "../../model/map/map-source.js";
import type { Placement } from "./placement.js";
import { AREA } from "./store-keys.js";

export class Salvage {
  readonly #shards = new Set<number>();
  /** How many shards of the map `#shards` accounts for. */
  #shardCount = 0;
  /** Removes the file that marks the store as salvaged. It is undefined unless a salvage is active. */
  #end: (() => Promise<void>) | undefined;
  #fence = 0;
  readonly #self: number;
  readonly #map: Pick<MapView, "current">;
  readonly #placement: Placement;

  constructor(self: number, map: Pick<MapView, "current">, placement: Placement) {
    this.#self = self;
    this.#map = map;
    this.#placement = placement;
  }

  /** The shards that await their refill, including any that have since been split off them. */
  get shards(): Set<number> {
    const { shards } = this.#map.current;
    for (; this.#shardCount < shards.length; this.#shardCount += 1) {
      const parent = shards[this.#shardCount]?.origin?.parent;
      if (parent !== undefined && this.#shards.has(parent)) this.#shards.add(this.#shardCount);
    }
    return this.#shards;
  }

  get isActive(): boolean {
    return this.#end !== undefined;
  }

  /** Marks the shards for a refill, except those without another replica, which keep their data. */
  begin(end: () => Promise<void>): void {
    const { shards, quorumFence = 0 } = this.#map.current;
    this.#end = end;
    this.#fence = quorumFence;
    for (const { shard, replicas } of shards)
      if (replicas.some((node) => node !== this.#self)) this.shards.add(shard);
  }

  async finish(): Promise<void> {
    await this.#end?.();
    this.#end = undefined;
    this.#fence = 0;
  }

  /** @param fence the fence under which the entry was stored */
  hides(engineKey: Uint8Array, fence: number): boolean {
    if (fence >= this.#fence) return false;
    if (engineKey[0] === AREA.hints) return true;
    return this.shards.has(this.#placement.of(engineKey.subarray(1)).shard);
  }

  /** Until its refill, a replica may lack writes that it acknowledged. @throws KvError `CORRUPT` */
  assertComplete(shard: number): void {
    if (!this.shards.has(shard)) return;
    throw new KvError({
      code: "CORRUPT",
      message: `the quorum store of node ${this.#self} was damaged, and serves reads again once all other replicas have refilled it`,
    });
  }
}
