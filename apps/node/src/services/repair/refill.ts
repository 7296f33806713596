/** Refills a salvaged store from the other replicas (see `routing/quorum/salvage.ts`). */

import { type ClusterMap, holdersOf } from "../../model/map/cluster-map.js";
import type { Quorum } from "../../routing/quorum/quorum.js";
import { AREA, inArea } from "../../routing/quorum/store-keys.js";
import { END, fromHex, rangeOf } from "./key-range.js";
import { push } from "./push.js";
import type { RepairContext } from "./repair-context.js";

/** Pushes every record that the salvaged node should hold. */
export async function refill(context: RepairContext, map: ClusterMap, node: number): Promise<void> {
  for (const place of map.shards) {
    if (!place.replicas.includes(context.self) || !holdersOf(place).includes(node)) continue;
    for await (const runs of context.records.scan([rangeOf(map, place.shard)]))
      await push(context, map, node, runs);
  }
}

/**
 * Ends the salvage of each shard whose other replicas have all pushed their records. What is still
 * hidden then is unknown to them, and may have been deleted. It is kept only if they were all
 * salvaged too, since none can then tell.
 * @param id identifies this attempt
 * @returns how many records were removed
 */
export async function recoverFromSalvage(
  context: RepairContext,
  { salvage, disk }: Pick<Quorum, "salvage" | "disk">,
  map: ClusterMap,
  id: string,
): Promise<number> {
  const { self, epochs, records, counters, isReachable } = context;
  const pace = (): Promise<void> => records.pause();
  await disk.resolveHidden({ prefix: Uint8Array.of(AREA.hints) }, false, pace);
  const places = map.shards.filter(({ shard }) => salvage.shards.has(shard));
  const salvagedShards = new Map<number, readonly number[]>();
  for (const peer of new Set(places.flatMap(({ replicas }) => replicas))) {
    if (peer === self || !isReachable(peer)) continue;
    await requestRefill(context, map, peer, id).then(
      (shards) => salvagedShards.set(peer, shards),
      // The next pass asks again, and the shards of other peers need not wait.
      () => (counters.failures += 1),
    );
  }
  let removed = 0;
  for (const { shard, replicas } of places) {
    const others = replicas.filter((node) => node !== self).map((node) => salvagedShards.get(node));
    if (others.includes(undefined)) continue;
    epochs.check(map.epoch);
    const keeps = others.every((shards) => shards?.includes(shard));
    const { from, to } = rangeOf(map, shard);
    const lt = to === END ? Uint8Array.of(AREA.records + 1) : inArea(AREA.records, fromHex(to));
    const gte = inArea(AREA.records, fromHex(from));
    const count = await disk.resolveHidden({ gte, lt }, keeps, pace);
    if (!keeps) removed += count;
    salvage.shards.delete(shard);
  }
  if (salvage.shards.size === 0) await salvage.finish();
  return removed;
}

/** @returns the shards for which the peer awaits a refill itself */
async function requestRefill(
  { self, peers }: RepairContext,
  { epoch }: ClusterMap,
  peer: number,
  id: string,
): Promise<readonly number[]> {
  const shards = await peers.call(peer, epoch, { type: "salvaged" });
  const task = { kind: "refill", id, node: self } as const;
  while (!(await peers.call(peer, epoch, { type: "task", task })));
  return shards;
}
