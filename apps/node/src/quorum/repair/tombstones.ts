/**
 * Performs one node's steps of tombstone collection (see `collector.ts`), for the shards that list it
 * as their first replica. It *marks* the tombstones that every replica (*holder*) has, and later
 * *sweeps* (removes) them. Marks are kept in memory, so after a crash the tombstones wait for the next
 * round.
 */

import type { ClusterMap, MapShard } from "../../model/map/cluster-map.js";
import { rangeOf } from "./key-range.js";
import { PAGE_BYTES, PAGE_RECORDS, type RecordSummary } from "./local-records.js";
import { match } from "./push.js";
import type { RepairContext } from "./repair-context.js";

interface Batch {
  readonly place: MapShard;
  readonly tombstones: readonly RecordSummary[];
}

interface Marks {
  readonly round: string;
  readonly batches: readonly Batch[];
  readonly isFull: boolean;
}

/** The approximate memory of a mark, without its key. */
const MARK_BYTES = 200;

export class Tombstones {
  readonly #context: RepairContext;
  #marked: Marks | undefined;
  /** Whether the latest sweep removed tombstones, and its round had no memory to mark the rest. */
  hasMore = false;

  constructor(context: RepairContext) {
    this.#context = context;
  }

  /** Marks the tombstones that every holder has synced. */
  async mark(map: ClusterMap, round: string): Promise<void> {
    this.#marked = undefined;
    const batches: Batch[] = [];
    let memory = 0;
    for await (const batch of this.#find(map)) {
      const tombstones = await this.#onAllHolders(map, batch);
      batches.push({ ...batch, tombstones });
      for (const { bytes } of tombstones) memory += bytes + MARK_BYTES;
      if (memory >= this.#context.maxMarkedBytes) break;
    }
    this.#marked = { round, batches, isFull: memory >= this.#context.maxMarkedBytes };
  }

  /** Removes the round's marked tombstones from every holder. */
  async sweep(map: ClusterMap, round: string): Promise<void> {
    this.hasMore = false;
    if (this.#marked?.round !== round) return;
    const { batches, isFull } = this.#marked;
    this.#marked = undefined;
    for (const batch of batches) {
      // A holder may have lost its tombstone to damage and then received an old hint.
      const confirmed = await this.#onAllHolders(map, batch);
      if (confirmed.length === 0) continue;
      const tombstones = confirmed.map(({ key, digest }): [string, string] => [key, digest]);
      await Promise.all(
        batch.place.replicas.map((holder) =>
          this.#context.peers.call(holder, map.epoch, { type: "collect", tombstones }),
        ),
      );
      this.hasMore = isFull;
    }
  }

  async *#find(map: ClusterMap): AsyncGenerator<Batch> {
    const { self, index, records } = this.#context;
    for (const place of map.shards) {
      const tree = index.tree(place.shard);
      if (place.replicas[0] !== self || tree === undefined) continue;
      const branches = [...tree.find((summary) => summary.tombstones > 0)];
      let tombstones: RecordSummary[] = [];
      for await (const runs of records.scan(
        branches.map((one) => rangeOf(map, place.shard, one)),
      )) {
        tombstones.push(...runs.flat().filter(({ isTombstone }) => isTombstone));
        const bytes = tombstones.reduce((sum, tombstone) => sum + tombstone.bytes, 0);
        if (tombstones.length < PAGE_RECORDS && bytes < PAGE_BYTES) continue;
        yield { place, tombstones };
        tombstones = [];
      }
      if (tombstones.length > 0) yield { place, tombstones };
    }
  }

  async #onAllHolders(
    map: ClusterMap,
    { place, tombstones }: Batch,
  ): Promise<readonly RecordSummary[]> {
    const runs = tombstones.map((tombstone) => [tombstone]);
    const answers = await Promise.all(
      place.replicas.map((holder) => match(this.#context, map, holder, runs)),
    );
    return tombstones.filter((_, at) => answers.every((matches) => matches[at] === true));
  }
}
