/**
 * Finds the nodes that hold a quorum record (its *holders*) in the newest cluster map. A key's *token*
 * is its 64-bit hash, and each shard owns one range of tokens.
 */

import { countBefore } from "../../model/collections.js";
import {
  type ClusterMap,
  holdersOf,
  type MapKeyspace,
  type MapShard,
} from "../../model/map/cluster-map.js";
import type { MapView } from "../../model/map/map-source.js";
import { layoutOf } from "../../model/map/shard-layout.js";
import { ShardTable } from "../../routing/shard-table.js";
import { tokenWord } from "./store-keys.js";

export interface Place {
  readonly shard: number;
  readonly holders: readonly number[];
  /** The current replica set and, during a move, the future one. A quorum is needed in each set. */
  readonly sets: readonly (readonly number[])[];
}

export class Placement {
  readonly table: ShardTable;
  readonly #source: Pick<MapView, "current">;
  #map: ClusterMap | undefined;
  #places: readonly Place[] = [];
  /** The two halves of each shard's first token, in token order. */
  #starts: readonly Readonly<Record<"shard" | "high" | "low", number>>[] = [];
  #keyspaces: ReadonlyMap<number, MapKeyspace> = new Map();

  constructor(source: Pick<MapView, "current">) {
    this.#source = source;
    this.table = new ShardTable({
      get map() {
        return source.current;
      },
    });
  }

  /**
   * Locates a record by the token at the start of its store key, which avoids hashing the key again.
   */
  of(storeKey: Uint8Array): Place {
    this.#refresh();
    const high = tokenWord(storeKey, 0);
    const count = countBefore(this.#starts, (start) =>
      start.high === high ? start.low <= tokenWord(storeKey, 1) : start.high < high,
    );
    return this.#places[this.#starts[count - 1]?.shard ?? 0] as Place;
  }

  ofShard(shard: number): Place {
    this.#refresh();
    const place = this.#places[shard];
    if (place === undefined) throw new RangeError(`there is no shard ${shard}`);
    return place;
  }

  /** @returns undefined unless it is a quorum keyspace that has not been dropped */
  keyspace(number: number): MapKeyspace | undefined {
    this.#refresh();
    return this.#keyspaces.get(number);
  }

  /** Nodes that may stand in for holders. All nodes compute the same order, so reads find hints. */
  fallbacks({ shard, holders }: Place): number[] {
    const others = this.#source.current.nodes
      .filter(({ number, state }) => state === "active" && !holders.includes(number))
      .map(({ number }) => number);
    // A split must not change the order, or reads would miss the hints from before it.
    const first = this.table.layout.foundingAncestorOf(shard) % Math.max(1, others.length);
    return [...others.slice(first), ...others.slice(0, first)];
  }

  #refresh(): void {
    const map = this.#source.current;
    if (map === this.#map) return;
    this.#map = map;
    this.#places = map.shards.map(placeOf);
    const layout = layoutOf(map);
    this.#starts = layout.order.map((shard) => {
      const token = layout.rangeOf(shard).start;
      return { shard, high: Number(token >> 32n), low: Number(BigInt.asUintN(32, token)) };
    });
    const keyspaces = map.keyspaces.filter(({ quorum }) => quorum !== undefined);
    this.#keyspaces = new Map(keyspaces.map((keyspace) => [keyspace.number, keyspace]));
  }
}

function placeOf(mapShard: MapShard): Place {
  const { shard, replicas, move } = mapShard;
  const holders = holdersOf(mapShard);
  if (move === undefined) return { shard, holders, sets: [replicas] };
  return { shard, holders, sets: [replicas, holders.filter((node) => node !== move.remove)] };
}
