/**
 * Refills a *salvaged* quorum store, one that was rebuilt from its readable entries after corruption.
 * Its older records are *hidden*, because they may be deleted values that the salvage revived. The
 * other replicas push their records to it, and whatever is still hidden afterwards is removed or kept
 * (see `quorum/replication/salvage.ts`).
 */

import { type ClusterMap, holdersOf } from "../../model/map/cluster-map.js";
import type { Quorum } from "../replication/quorum.js";
import { AREA, inArea } from "../replication/store-keys.js";
import { END, fromHex, rangeOf } from "./key-range.js";
import { push } from "./push.js";
import type { Task } from "./repair-calls.js";
import type { RepairContext } from "./repair-context.js";

/** Pushes every record that the salvaged node should hold. @param only limits this to one shard */
export async function refill(
  context: RepairContext,
  map: ClusterMap,
  node: number,
  only?: number,
): Promise<void> {
  for (const place of map.shards) {
    if (only !== undefined && place.shard !== only) continue;
    if (!place.replicas.includes(context.self) || !holdersOf(place).includes(node)) continue;
    const pages = (): number => context.peers.pagesFor([node]);
    for await (const runs of context.records.scan([rangeOf(map, place.shard)], pages))
      await push(context, map, node, runs);
  }
}

type SalvagedStore = Pick<Quorum, "salvage" | "disk">;

/** Durably keeps or removes the hidden records of a shard. @returns how many there were */
export function resolveShard(
  { records }: RepairContext,
  { disk }: SalvagedStore,
  map: ClusterMap,
  shard: number,
  keeps: boolean,
): Promise<number> {
  const { from, to } = rangeOf(map, shard);
  const lt = to === END ? Uint8Array.of(AREA.records + 1) : inArea(AREA.records, fromHex(to));
  const gte = inArea(AREA.records, fromHex(from));
  return disk.resolveHidden({ gte, lt }, keeps, () => records.pause());
}

/**
 * Keeps the hidden records of a moving shard if it has no intact replica left. Otherwise the new
 * replica would receive nothing, and its lack of those records would be taken as proof that they
 * were deleted.
 */
export async function keepLastCopies(
  context: RepairContext,
  store: SalvagedStore,
  map: ClusterMap,
  only?: number,
): Promise<void> {
  const { self, peers, isReachable } = context;
  for (const { shard, replicas, move } of map.shards) {
    if (move === undefined || shard !== (only ?? shard)) continue;
    if (!store.salvage.shards.has(shard)) continue;
    const isIntact = async (node: number): Promise<boolean> =>
      isReachable(node)
        ? !(await peers.call(node, map.epoch, { type: "salvaged" })).includes(shard)
        : node !== move.remove;
    const others = await Promise.all(replicas.filter((node) => node !== self).map(isIntact));
    if (!others.includes(true)) await resolveShard(context, store, map, shard, true);
  }
}

/**
 * Ends the salvage of each shard whose other replicas have all pushed their records. Records that
 * are still hidden then are unknown to those replicas, and may have been deleted. They are kept
 * only if all those replicas were salvaged too, since no replica can then tell.
 * @param id identifies this attempt
 * @returns how many records were removed
 */
export async function recoverFromSalvage(
  context: RepairContext,
  store: SalvagedStore,
  map: ClusterMap,
  id: string,
): Promise<number> {
  const { self, epochs, records, counters, isReachable } = context;
  const { salvage, disk } = store;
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
    if (others.every((shards) => shards?.includes(shard))) {
      // Exchange all records first: once this node is done, the others remove whatever it lacks.
      const nodes = [...new Set([self, ...replicas])];
      const keep = { kind: "keep", id, shard } as const;
      await Promise.all(nodes.map((node) => complete(context, map, node, keep)));
      for (const peer of nodes.slice(1))
        await complete(context, map, peer, { kind: "refill", id, shard, node: self });
    } else removed += await resolveShard(context, store, map, shard, false);
    salvage.shards.delete(shard);
  }
  if (salvage.shards.size === 0) await salvage.finish();
  return removed;
}

/** @returns the shards for which the peer awaits a refill itself */
async function requestRefill(
  context: RepairContext,
  map: ClusterMap,
  peer: number,
  id: string,
): Promise<readonly number[]> {
  const shards = await context.peers.call(peer, map.epoch, { type: "salvaged" });
  await complete(context, map, peer, { kind: "refill", id, node: context.self });
  return shards;
}

async function complete(
  { peers }: RepairContext,
  { epoch }: ClusterMap,
  node: number,
  task: Task,
): Promise<void> {
  while (!(await peers.call(node, epoch, { type: "task", task })));
}
