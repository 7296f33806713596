/** Which shard a key belongs to, and which keyspaces there are, by the newest map. */

import type { KeyBounds } from "@titan/kv-common";
import { hashTagOfRange, TokenRanges, toToken } from "@titan/ring";
import { DEFAULT_KEYSPACE } from "../model/kv/keyspace.js";
import { KvError, shownName } from "../model/kv/kv-error.js";
import type { ClusterMap, MapKeyspace } from "../model/map/cluster-map.js";
import type { ClusterView } from "./shard-routes.js";

export class ShardTable {
  readonly #view: Pick<ClusterView, "map">;
  /** The map from which the ranges and keyspaces were made. */
  #map: ClusterMap | undefined;
  #ranges = TokenRanges.even(1);
  #keyspaces: ReadonlyMap<string, MapKeyspace> = new Map();

  constructor(view: Pick<ClusterView, "map">) {
    this.#view = view;
  }

  get clusterId(): string {
    return this.#view.map.clusterId;
  }

  get count(): number {
    return this.#view.map.shards.length;
  }

  /** The first token of each shard, as the map has it. */
  get starts(): string[] {
    return this.#view.map.shards.map(({ start }) => start);
  }

  shardOf(key: Uint8Array): number {
    this.#renew();
    return this.#ranges.rangeOf(key);
  }

  /** The shards that can hold keys of a range: one for a key or a hash tag, otherwise all. */
  shardsOf(bounds: KeyBounds): readonly number[] {
    const { start, end } = bounds;
    const isOneKey = start.length > 0 && end.length === start.length + 1 && end.at(-1) === 0;
    if (isOneKey && Buffer.compare(start, end.subarray(0, -1)) === 0) return [this.shardOf(start)];
    const tagged = hashTagOfRange(bounds);
    if (tagged !== undefined) return [this.shardOf(tagged)];
    return Array.from({ length: this.count }, (_, shard) => shard);
  }

  /**
   * @param name empty for the default one
   * @throws KvError `KEYSPACE_UNKNOWN`
   */
  keyspace(name: string): MapKeyspace {
    this.#renew();
    const found = this.#keyspaces.get(name === "" ? DEFAULT_KEYSPACE : name);
    if (found !== undefined) return found;
    const shown = shownName(name);
    throw new KvError({
      code: "KEYSPACE_UNKNOWN",
      message: `there is no keyspace ${JSON.stringify(shown)}`,
      metadata: { keyspace: shown },
    });
  }

  #renew(): void {
    const { map } = this.#view;
    if (map === this.#map) return;
    this.#ranges = new TokenRanges(map.shards.map(({ start }) => toToken(BigInt(`0x${start}`))));
    this.#keyspaces = new Map(map.keyspaces.map((keyspace) => [keyspace.name, keyspace]));
    this.#map = map;
  }
}
