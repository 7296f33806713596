/** Chooses the leadership transfers that pack leaders onto few nodes, or relieve saturated ones. */
import { nodeOf } from "../../model/map/cluster-map.js";
import { campaignOrder } from "../../model/map/leader-order.js";
import { zoneOf } from "../../model/map/zones.js";
import type { ClusterFacts, Transfer } from "./facts.js";

/**
 * How many log entries the next leader may be behind. Under load, this many can be in flight at any
 * moment.
 */
const TRANSFER_LAG = 1000;
/** A node has room if its utilization is this much below that of the saturated one. */
const MIN_ROOM = 0.2;

export interface Load {
  /** The utilization of each node, by node number. */
  readonly utilization: ReadonlyMap<number, number>;
  /** Requests per second, by shard. */
  readonly rates: ReadonlyMap<number, number>;
}

/** Whether a node is healthy and has the shard's log, so that it could take over at once. */
export function canTakeOver(facts: ClusterFacts, shard: number, to: number): boolean {
  const group = facts.shards.get(shard);
  if (group === undefined || group.leader === to || facts.settling.has(shard)) return false;
  if (facts.map.shards[shard]?.split !== undefined || group.isSealed === true) return false;
  if (group.votersOutgoing.length > 0 || !group.voters.includes(to)) return false;
  return mayLead(facts, to) && (group.lag.get(to) ?? Infinity) <= TRANSFER_LAG;
}

/**
 * Like `canTakeOver`, but also false if the shard is being moved or its leader was chosen manually.
 */
export function mayTransfer(facts: ClusterFacts, { shard, from, to }: Transfer): boolean {
  if (facts.shards.get(shard)?.leader !== from || !canTakeOver(facts, shard, to)) return false;
  const isPinned = [...(facts.leaderReports?.values() ?? [])].some((report) =>
    report?.pins.some(([pinned, node]) => pinned === shard && node === from),
  );
  return !isPinned && facts.map.shards[shard]?.move === undefined;
}

/** The number of shards that each node leads, without the nodes that lead none. */
export function leaderCounts({ shards }: ClusterFacts): ReadonlyMap<number, number> {
  const counts = new Map<number, number>();
  for (const { leader } of shards.values()) counts.set(leader, (counts.get(leader) ?? 0) + 1);
  return counts;
}

/**
 * Moves each leader to the replica whose node already leads the most shards. This converges, and
 * moves no leader to a node that has just joined or restarted.
 */
export function packingTransfers(facts: ClusterFacts): readonly Transfer[] {
  const counts = leaderCounts(facts);
  return [...facts.shards].flatMap(([shard, { leader: from }]) => {
    const [to = from] = campaignOrder(facts.map, shard, "load")
      .filter((node) => (node === from ? isActive(facts, node) : mayLead(facts, node)))
      .sort((a, b) => (counts.get(b) ?? 0) - (counts.get(a) ?? 0));
    return mayTransfer(facts, { shard, from, to }) ? [{ shard, from, to }] : [];
  });
}

/**
 * Chooses transfers that move part of each saturated node's load to one node that has room, in
 * proportion to the nodes' weights.
 */
export function spreadingTransfers(
  facts: ClusterFacts,
  load: Load,
  saturated: readonly number[],
): readonly Transfer[] {
  const rateOf = (shard: number): number => load.rates.get(shard) ?? 0;
  const led = new Map<number, number>();
  const add = (node: number, rate: number) => led.set(node, (led.get(node) ?? 0) + rate);
  for (const [shard, { leader }] of facts.shards) add(leader, rateOf(shard));
  const share = (node: number, more = 0): number =>
    ((led.get(node) ?? 0) + more) / (nodeOf(facts.map, node)?.weight ?? 1);
  const helps = ({ shard, from, to }: Transfer): boolean => share(to, rateOf(shard)) < share(from);
  const hottestFirst = [...load.rates.keys()].sort((a, b) => rateOf(b) - rateOf(a) || a - b);
  const targets = new Set<number>();
  let candidates = saturated.flatMap((from) => {
    // Two saturated nodes share a target only if there is no other.
    const withRoom = nodesWithRoom(facts, load, from);
    for (const to of withRoom.sort((a, b) => Number(targets.has(a)) - Number(targets.has(b)))) {
      const possible = hottestFirst
        .map((shard) => ({ shard, from, to }))
        .filter((transfer) => mayTransfer(facts, transfer) && helps(transfer));
      if (possible.length === 0) continue;
      targets.add(to);
      return possible;
    }
    return [];
  });
  const transfers: Transfer[] = [];
  while (candidates.length > 0) {
    const next = candidates.reduce((a, b) => (share(b.from) > share(a.from) ? b : a));
    transfers.push(next);
    add(next.from, -rateOf(next.shard));
    add(next.to, rateOf(next.shard));
    candidates = candidates.filter((other) => other !== next && helps(other));
  }
  return transfers;
}

/**
 * Lists the nodes that have room for load from `from`. Nodes in other zones come first, because a
 * zone may be one machine. Ties go to the least utilized node.
 */
function nodesWithRoom({ map }: ClusterFacts, { utilization }: Load, from: number): number[] {
  const used = (node: number): number => utilization.get(node) ?? 0;
  const isNear = (node: number): number => Number(zoneOf(map, node) === zoneOf(map, from));
  return [...utilization.keys()]
    .filter((node) => used(node) <= used(from) - MIN_ROOM)
    .sort((a, b) => isNear(a) - isNear(b) || used(a) - used(b) || a - b);
}

function mayLead(facts: ClusterFacts, node: number): boolean {
  return isActive(facts, node) && facts.reachable.has(node) && facts.unfit?.has(node) !== true;
}

function isActive({ map }: ClusterFacts, node: number): boolean {
  return nodeOf(map, node)?.state === "active";
}
