/** Divides the replicas of a placement among its nodes. Amounts are sums of the sizes of shards. */

import type { ResolvedNode } from "./ring-node.js";

/** A node's failure domain: its zone, or the node itself if it has none. */
export function zoneOf({ id, zone }: ResolvedNode): string {
  return zone === undefined ? `node\0${id}` : `zone\0${zone}`;
}

/** Each node's share by weight. A share is capped at `most`, and the excess goes to the others. */
export function sharesOf(nodes: readonly ResolvedNode[], total: number, most: number): number[] {
  const shares = nodes.map(() => 0);
  let open = nodes.map((node, at) => ({ weight: node.weight, at }));
  let rest = total;
  while (open.length > 0) {
    const weights = open.reduce((sum, { weight }) => sum + weight, 0);
    const capped = open.filter(({ weight }) => (rest * weight) / weights >= most);
    const full = capped.length === 0 ? open : capped;
    for (const { weight, at } of full) {
      shares[at] = capped.length === 0 ? (rest * weight) / weights : most;
    }
    rest -= capped.length * most;
    open = open.filter((one) => !full.includes(one));
  }
  return shares;
}

/** A relative tolerance for floating-point error in a zone's share. */
const ROUNDING = 1e-12;

/**
 * As {@link sharesOf}, but a zone gets only as much as an even spread of each shard allows, and its
 * nodes divide that by weight.
 * @param wanted the replicas of each shard, at most as many as there are nodes
 * @param total the size of all shards
 * @returns undefined if the zones allow the shares that the weights alone give
 */
export function zoneSharesOf(
  nodes: readonly ResolvedNode[],
  wanted: number,
  total: number,
): Map<ResolvedNode, number> | undefined {
  const zones = new Map<string, ResolvedNode[]>();
  for (const node of nodes) zones.set(zoneOf(node), [...(zones.get(zoneOf(node)) ?? []), node]);
  const depth = depthOf([...zones.values()], wanted);
  const shares = new Map<ResolvedNode, number>();
  let open = [...zones.values()];
  let rest = wanted * total;
  // Each round fixes the zones that are too full, or else those that are too empty, whichever are
  // further from their bounds in sum. The other zones can only move towards these bounds afterwards.
  for (;;) {
    const members = open.flat();
    const byWeight = sharesOf(members, rest, total);
    const tentative = new Map(members.map((node, at) => [node, byWeight[at] as number]));
    const outliers = open.flatMap((zone) => {
      const share = zone.reduce((sum, node) => sum + (tentative.get(node) as number), 0);
      const least = total * Math.min(zone.length, depth);
      const most = total * Math.min(zone.length, depth + 1);
      const bound = Math.min(most, Math.max(least, share));
      const surplus = share - bound;
      return Math.abs(surplus) > ROUNDING * bound ? [{ zone, bound, surplus }] : [];
    });
    if (outliers.length === 0) {
      return shares.size === 0 ? undefined : new Map([...shares, ...tentative]);
    }
    const balance = outliers.reduce((sum, { surplus }) => sum + surplus, 0);
    for (const { zone, bound } of outliers.filter(({ surplus }) => surplus * balance >= 0)) {
      const parts = sharesOf(zone, bound, total);
      for (const [at, node] of zone.entries()) shares.set(node, parts[at] as number);
      rest -= bound;
      open = open.filter((other) => other !== zone);
    }
  }
}

/** How many replicas of each shard every zone has, if it has that many nodes. Some have one more. */
function depthOf(zones: readonly (readonly ResolvedNode[])[], wanted: number): number {
  const replicasAt = (depth: number): number =>
    zones.reduce((sum, { length }) => sum + Math.min(length, depth), 0);
  let depth = 0;
  while (depth < wanted && replicasAt(depth + 1) <= wanted) depth += 1;
  return depth;
}
