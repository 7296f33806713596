/** Which shard a key belongs to, and which keyspaces there are, by the newest map. */

import type { KeyBounds } from "@titan/kv-common";
import { hashTagOfRange } from "@titan/ring";
import { DEFAULT_KEYSPACE } from "../model/kv/keyspace.js";
import { KvError, shownName, starting } from "../model/kv/kv-error.js";
import type { ClusterMap, MapKeyspace } from "../model/map/cluster-map.js";
import { layoutOf, type ShardLayout } from "../model/map/shard-layout.js";
import type { ClusterView } from "./shard-routes.js";

const NO_BOUND = new Uint8Array(0);

/** The shards that can hold keys of a range, in token order: one for a key or a hash tag, or all. */
export function shardsOfRange(layout: ShardLayout, bounds: KeyBounds): readonly number[] {
  if (layout.count === 1) return layout.order;
  const { start, end } = bounds;
  const isOneKey = start.length > 0 && end.length === start.length + 1 && end.at(-1) === 0;
  if (isOneKey && Buffer.compare(start, end.subarray(0, -1)) === 0) return [layout.shardOf(start)];
  const tagged = hashTagOfRange(bounds);
  return tagged === undefined ? layout.order : [layout.shardOf(tagged)];
}

/** The shard of all keys that begin with `prefix`; undefined if they may be on several. */
export function shardOfPrefix(layout: ShardLayout, prefix: Uint8Array): number | undefined {
  if (layout.count === 1) return layout.order[0];
  const tagged = hashTagOfRange({ prefix, start: NO_BOUND, end: NO_BOUND });
  return tagged && layout.shardOf(tagged);
}

export class ShardTable {
  readonly #view: Pick<ClusterView, "map" | "isKeyspacePending">;
  /** The map from which the layout and keyspaces were made. */
  #map: ClusterMap | undefined;
  #layout: ShardLayout | undefined;
  #keyspaces: ReadonlyMap<string, MapKeyspace> = new Map();
  /** The same, without those of an unfinished restore. */
  #served: ReadonlyMap<string, MapKeyspace> = new Map();

  constructor(view: Pick<ClusterView, "map" | "isKeyspacePending">) {
    this.#view = view;
  }

  get clusterId(): string {
    return this.#view.map.clusterId;
  }

  get count(): number {
    return this.#view.map.shards.length;
  }

  /**
   * The current layout. Multi-step work should keep the result, since a later map may have more
   * shards.
   */
  get layout(): ShardLayout {
    this.#renew();
    return this.#layout as ShardLayout;
  }

  shardOf(key: Uint8Array): number {
    return this.layout.shardOf(key);
  }

  shardsOf(bounds: KeyBounds): readonly number[] {
    return shardsOfRange(this.layout, bounds);
  }

  /**
   * @param name empty for the default one
   * @throws KvError `CLUSTER_STATE` during its restore, and as {@link ShardTable.anyKeyspace}
   */
  keyspace(name: string): MapKeyspace {
    this.#renew();
    const wanted = name === "" ? DEFAULT_KEYSPACE : name;
    const found = this.#served.get(wanted);
    if (found !== undefined) return found;
    const progress = this.#view.map.keyspaces.find(({ fills }) => fills?.includes(wanted));
    if (progress !== undefined) throw unfinishedRestore(wanted, progress.name);
    return this.anyKeyspace(name);
  }

  /**
   * Also finds a keyspace that is being restored.
   * @throws KvError `KEYSPACE_UNKNOWN`; `NOT_SERVING` if the node is about to create it
   */
  anyKeyspace(name: string): MapKeyspace {
    this.#renew();
    const found = this.#keyspaces.get(name === "" ? DEFAULT_KEYSPACE : name);
    if (found !== undefined) return found;
    if (this.#view.isKeyspacePending?.(name)) throw starting();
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
    this.#layout = layoutOf(map);
    this.#keyspaces = new Map(map.keyspaces.map((keyspace) => [keyspace.name, keyspace]));
    const restored = new Set(map.keyspaces.flatMap(({ fills = [] }) => fills));
    this.#served = new Map([...this.#keyspaces].filter(([name]) => !restored.has(name)));
    this.#map = map;
  }
}

function unfinishedRestore(keyspace: string, progress: string): KvError {
  const message =
    `keyspace "${keyspace}" refuses calls until its restore has finished: if titan restore has stopped, ` +
    `repeat it with --resume, or abandon it with titan keyspace drop ${progress}, which leaves a part of the keys`;
  const metadata = { keyspace, restore: "unfinished" };
  return new KvError({ code: "CLUSTER_STATE", message, metadata });
}
