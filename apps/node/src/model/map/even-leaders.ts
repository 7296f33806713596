/**
 * Balances the preferred leaders further than `placeShards`, whose results must not change between
 * releases.
 *
 * `placeShards` moves one leader at a time, so it cannot relieve a busy node A that shares no shard
 * with an idle node C. This module finds a chain instead: A passes one shard to B, and B passes
 * another to C.
 */

import type { MapNode } from "./cluster-map.js";

type Placement = readonly (readonly number[])[];

interface Leader {
  readonly number: number;
  readonly weight: number;
  readonly shards: Set<number>;
  /** The sum of those shards' sizes. */
  load: number;
}

interface Handover {
  readonly shard: number;
  readonly from: Leader;
  readonly to: Leader;
}

/**
 * Reorders each shard's replicas so that the preferred leaders are balanced by weight.
 * @param placement each shard's replicas, the preferred leader first
 * @param sizes the relative size of each shard; a missing size counts as 1
 */
export function evenLeaders(
  placement: Placement,
  nodes: readonly Pick<MapNode, "number" | "weight">[],
  sizes: readonly number[] = [],
): Placement {
  const result = [...placement];
  const leaders = new Map<number, Leader>(
    nodes.map(({ number, weight }) => [number, { number, weight, shards: new Set(), load: 0 }]),
  );
  const sizeOf = (shard: number): number => sizes[shard] ?? 1;
  const replicas = placement.map((numbers) => numbers.flatMap((node) => leaders.get(node) ?? []));
  for (const [shard, [leader]] of replicas.entries()) {
    if (leader === undefined) continue;
    leader.shards.add(shard);
    leader.load += sizeOf(shard);
  }

  /**
   * The shortest chain that relieves `first`. Its shards have equal sizes, so the nodes in between
   * keep their load.
   */
  function chainFrom(first: Leader, size: number): readonly Handover[] {
    const hasRoom = ({ load, weight }: Leader) =>
      (load + size) / weight < first.load / first.weight;
    if (![...leaders.values()].some(hasRoom)) return [];
    const chains = new Map<Leader, readonly Handover[]>([[first, []]]);
    for (const [from, chain] of chains) {
      for (const shard of from.shards) {
        if (sizeOf(shard) !== size) continue;
        for (const to of replicas[shard] ?? []) {
          if (chains.has(to)) continue;
          const longer = [...chain, { shard, from, to }];
          if (hasRoom(to)) return longer;
          chains.set(to, longer);
        }
      }
    }
    return [];
  }

  // Each chain lowers the greater of two loads and keeps the other below it, so the loop ends.
  for (let hasMoved = true; hasMoved;) {
    hasMoved = false;
    for (const first of leaders.values()) {
      for (const size of new Set([...first.shards].map(sizeOf))) {
        for (const { shard, from, to } of chainFrom(first, size)) {
          from.shards.delete(shard);
          from.load -= size;
          to.shards.add(shard);
          to.load += size;
          const others = placement[shard]?.filter((node) => node !== to.number) ?? [];
          result[shard] = [to.number, ...others];
          hasMoved = true;
        }
      }
    }
  }
  return result;
}
