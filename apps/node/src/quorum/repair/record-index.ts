/**
 * Maintains an in-memory hash tree of this node's quorum records for each shard. The trees only guide
 * searches: code that removes a record or completes a replica move reads the store itself.
 */

import type { MapView } from "../../model/map/map-source.js";
import { layoutOf } from "../../model/map/shard-layout.js";
import { HashTree, LEAF_DIGITS } from "./hash-tree.js";
import { keyspaceOfKey, rangeOf, shardOfKey } from "./key-range.js";
import type { LocalRecords } from "./local-records.js";
import type { TreeEntry } from "./tree-entry.js";

/** A branch that is being read while writes continue. */
interface Rebuild {
  readonly tree: HashTree;
  readonly from: string;
  /** `tree` is current for the keys before this one. */
  cursor: string;
}

interface ShardIndex {
  /**
   * The shard's generation, which a split increases. The index is then replaced, since it covers
   * keys that the shard no longer has.
   */
  readonly generation: number;
  readonly tree: HashTree;
  /** The branches to read again. */
  readonly stale: Set<string>;
  isBuilt: boolean;
}

export class RecordIndex {
  /** The keyspaces that may have records here. */
  readonly keyspaces: Set<number> = new Set();
  readonly #map: MapView;
  readonly #records: LocalRecords;
  readonly #shards = new Map<number, ShardIndex>();
  #rebuild: Rebuild | undefined;

  constructor(map: MapView, records: LocalRecords) {
    this.#map = map;
    this.#records = records;
    records.onChange((key, before, after) => this.#update(key, before, after));
    records.onDamage((key) =>
      this.invalidate(shardOfKey(map.current, key), key.slice(0, LEAF_DIGITS)),
    );
  }

  total(kind: "records" | "tombstones"): number {
    return this.#map.current.shards.reduce(
      (sum, { shard }) => sum + (this.tree(shard)?.get("")[kind] ?? 0),
      0,
    );
  }

  /** Returns the shard's tree, or undefined until all its records have been read once. */
  tree(shard: number): HashTree | undefined {
    const index = this.#current(shard);
    return index?.isBuilt === true ? index.tree : undefined;
  }

  /** Makes the next `refresh` read a branch from the store. */
  invalidate(shard: number, branch: string): void {
    this.#shard(shard).stale.add(branch);
  }

  /** Rebuilds the shard's stale branches from the store. Calls must not overlap. */
  async refresh(shard: number): Promise<void> {
    const index = this.#shard(shard);
    for (const branch of [...index.stale]) {
      if (index !== this.#current(shard)) return;
      index.stale.delete(branch);
      try {
        await this.#read(shard, branch, index.tree);
      } catch (error) {
        index.stale.add(branch);
        throw error;
      } finally {
        this.#rebuild = undefined;
      }
    }
    index.isBuilt = true;
  }

  async #read(shard: number, branch: string, target: HashTree): Promise<void> {
    const { from, to } = rangeOf(this.#map.current, shard, branch);
    if (from >= to) return;
    const rebuild: Rebuild = { tree: new HashTree(), from, cursor: from };
    const { tree } = rebuild;
    this.#rebuild = rebuild;
    while (rebuild.cursor < to) {
      await this.#records.pace();
      const { summaries, next } = this.#records.page({ from: rebuild.cursor, to });
      for (const summary of summaries) {
        this.keyspaces.add(keyspaceOfKey(summary.key));
        tree.update(summary.key, undefined, summary);
      }
      rebuild.cursor = next;
    }
    target.replace(branch, tree);
  }

  #update(key: string, before: TreeEntry | undefined, after: TreeEntry | undefined): void {
    if (after !== undefined) this.keyspaces.add(keyspaceOfKey(key));
    this.#shard(shardOfKey(this.#map.current, key)).tree.update(key, before, after);
    const rebuild = this.#rebuild;
    if (rebuild === undefined || key < rebuild.from || key >= rebuild.cursor) return;
    rebuild.tree.update(key, before, after);
  }

  #current(shard: number): ShardIndex | undefined {
    const index = this.#shards.get(shard);
    const generation = layoutOf(this.#map.current).generationOf(shard);
    return index?.generation === generation ? index : undefined;
  }

  #shard(shard: number): ShardIndex {
    let index = this.#current(shard);
    if (index === undefined) {
      const generation = layoutOf(this.#map.current).generationOf(shard);
      index = { generation, tree: new HashTree(), stale: new Set([""]), isBuilt: false };
      this.#shards.set(shard, index);
    }
    return index;
  }
}
