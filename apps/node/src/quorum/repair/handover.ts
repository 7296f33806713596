/** Transfers quorum records when the set of nodes that hold a shard (its *holders*) changes. */

import { KvError } from "../../model/kv/kv-error.js";
import { type ClusterMap, holdersOf, type MapShard } from "../../model/map/cluster-map.js";
import { mayHandOver } from "../../model/map/map-source.js";
import { rangeOf } from "./key-range.js";
import { push } from "./push.js";
import type { RepairContext } from "./repair-context.js";

/**
 * Pushes this node's records of a moving shard to its new holder, or to the remaining holders if
 * the move only removes one. One pass suffices, because writes made since the move began go to both
 * the old and the new holders.
 * @param only limits the copy to one shard.
 */
export async function copyMovingShards(
  context: RepairContext,
  map: ClusterMap,
  only?: number,
): Promise<void> {
  const { self, records, peers, isReachable } = context;
  for (const { shard, replicas, move } of map.shards) {
    if (move === undefined) continue;
    if (only !== undefined && shard !== only) continue;
    const remaining = replicas.filter((node) => node !== self && node !== move.remove);
    const targets = move.add === undefined ? remaining.filter(isReachable) : [move.add];
    if (move.add === undefined) {
      // With one replica fewer, read quorums may shrink, so a majority must have every record.
      const own = Number(self !== move.remove);
      if ((targets.length + own) * 2 <= remaining.length + own) throw tooFewReachable(shard);
    }
    for await (const runs of records.scan([rangeOf(map, shard)], () => peers.pagesFor(targets))) {
      for (const target of targets) await push(context, map, target, runs);
    }
  }
}

/**
 * Pushes the records of a shard that this node does not hold to every reachable holder, which must
 * be a majority, and then removes them.
 */
export async function handOver(
  context: RepairContext,
  map: ClusterMap,
  place: MapShard,
): Promise<void> {
  const { self, epochs, records, peers, counters, isReachable } = context;
  const holders = holdersOf(place);
  if (holders.includes(self)) return;
  const pages = (): number => peers.pagesFor(holders.filter(isReachable));
  for await (const runs of records.scan([rangeOf(map, place.shard)], pages)) {
    const targets = holders.filter(isReachable);
    if (targets.length * 2 <= holders.length) throw tooFewReachable(place.shard);
    for (const target of targets) await push(context, map, target, runs);
    // This node may have become a holder again.
    epochs.check(map.epoch);
    if (!mayHandOver(context.map)) {
      const message = "the node has not yet confirmed that its cluster map is current";
      throw new KvError({ code: "CLUSTER_STATE", message });
    }
    const versions = runs.flat();
    const removed = await records.removeUnchanged(versions);
    counters.recordsHandedOver += removed;
    if (removed < versions.length) {
      const message = `records of shard ${place.shard} changed during their handover`;
      throw new KvError({ code: "CLUSTER_STATE", message });
    }
  }
}

function tooFewReachable(shard: number): KvError {
  const message = `too few replicas of shard ${shard} are reachable`;
  return new KvError({ code: "PEER_UNREACHABLE", message });
}
