/** Says which replica of each shard should lead, so that every node leads its share. */

import type { Placement } from "./placement.js";
import type { ResolvedNode } from "./ring-node.js";

/**
 * Orders each shard's replicas so that the preferred leader comes first.
 * @param placement replicas by shard, in any order
 * @param previous the earlier placement, whose leaders are kept unless a node would lead too much
 * @returns the same replicas: the leader, then the others in their previous order, then the new
 *   ones
 */
export function assignLeaders(
  placement: readonly (readonly string[])[],
  nodes: readonly ResolvedNode[],
  previous: Placement | undefined,
  sizes: readonly number[],
): Placement {
  const weights = new Map(nodes.map(({ id, weight }) => [id, weight]));
  const led = new Map<string, number>(nodes.map(({ id }) => [id, 0]));
  const leaders = placement.map((replicas, shard) => {
    const before = previous?.[shard]?.[0];
    return before !== undefined && replicas.includes(before) ? before : undefined;
  });
  const burden = (id: string, more: number): number =>
    ((led.get(id) ?? 0) + more) / (weights.get(id) ?? 1);
  const count = (id: string, change: number): void => {
    led.set(id, (led.get(id) ?? 0) + change);
  };
  const sizeOf = (shard: number): number => sizes[shard] as number;
  for (const [shard, leader] of leaders.entries())
    if (leader !== undefined) count(leader, sizeOf(shard));
  for (const [shard, replicas] of placement.entries()) {
    if (leaders[shard] !== undefined || replicas.length === 0) continue;
    const size = sizeOf(shard);
    const leader = replicas.reduce((a, b) => (burden(b, size) < burden(a, size) ? b : a));
    leaders[shard] = leader;
    count(leader, size);
  }
  level(placement, leaders, { burden, count, sizeOf });
  return placement.map((replicas, shard) => {
    const leader = leaders[shard] as string;
    const before = previous?.[shard] ?? [];
    const stay = before.filter((id) => replicas.includes(id));
    const ordered = [...stay, ...replicas.filter((id) => !stay.includes(id))];
    return [leader, ...ordered.filter((id) => id !== leader)];
  });
}

/**
 * Moves leaderships until no single move makes the nodes more even. Each move lowers the greater of
 * two loads and keeps the other below it, so the loop ends.
 */
function level(
  placement: readonly (readonly string[])[],
  leaders: (string | undefined)[],
  by: {
    readonly burden: (id: string, more: number) => number;
    readonly count: (id: string, change: number) => void;
    readonly sizeOf: (shard: number) => number;
  },
): void {
  const { burden, count, sizeOf } = by;
  for (let hasMoved = true; hasMoved;) {
    hasMoved = false;
    for (const [shard, replicas] of placement.entries()) {
      const leader = leaders[shard];
      if (leader === undefined) continue;
      const size = sizeOf(shard);
      const next = replicas.reduce((a, b) => (burden(b, size) < burden(a, size) ? b : a));
      // The move must be strictly better, or two nodes would pass a shard back and forth.
      if (next === leader || burden(next, size) >= burden(leader, 0)) continue;
      count(leader, -size);
      count(next, size);
      leaders[shard] = next;
      hasMoved = true;
    }
  }
}
