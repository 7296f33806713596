/**
 * Chooses the next step of a replica move: add a learner, wait until it has caught up and has the
 * quorum data, swap the voters in one joint change, and update the map. Progress is read from the
 * nodes each time, so a new balancer continues where the last one stopped.
 */
import { type MapShard, nodeOf, type ShardMove } from "../../model/map/cluster-map.js";
import { isFull } from "./blocked-nodes.js";
import type { ClusterFacts, Plan, PlanOptions, ShardFacts, Step } from "./facts.js";
import { pendingCopy } from "./quorum-gates.js";

export function moveStep(
  shard: MapShard,
  move: ShardMove,
  facts: ClusterFacts,
  options: PlanOptions,
): Plan {
  const failure = facts.postponed?.get(shard.shard);
  if (failure !== undefined) return wait(shard, failure);
  const group = facts.shards.get(shard.shard);
  if (group === undefined) return wait(shard, "no leader is responding");
  if (group.votersOutgoing.length > 0) return wait(shard, "a membership change is in progress");
  if (isAbandoned(move, group, facts)) return giveUp(shard, move, group);
  const { add, remove } = move;
  if (add !== undefined && !group.voters.includes(add)) {
    if (!group.learners.includes(add))
      return step({ type: "add-learner", shard: shard.shard, node: add });
    if (facts.unopened?.has(shard.shard) === true) {
      return wait(shard, `node ${nodeOf(facts.map, add)?.id} has not opened its new replica`);
    }
    const lag = group.lag.get(add);
    if (lag === undefined || lag > options.caughtUpLag) {
      return wait(shard, `node ${add} is ${lag ?? "far"} entries behind`);
    }
  }
  const isThere = add === undefined || group.voters.includes(add);
  const isGone = remove === undefined || !isMember(group, remove);
  if (!isGone && group.leader === remove) {
    const handOver = handOverStep(shard, remove, group, facts, options);
    if (handOver !== undefined) return handOver;
  }
  if (!(isThere && isGone)) {
    const change = { add: isThere ? undefined : add, remove: isGone ? undefined : remove };
    // A member may have failed since the move began. Cancel the move, so that it does not block
    // others.
    if (!keepsMajority(change, group, facts)) return giveUp(shard, move, group);
    const copy = pendingCopy(facts, shard.shard);
    if (copy !== undefined) return wait(shard, copy);
    return step({ type: "change-voters", shard: shard.shard, ...change });
  }
  return finish(shard, group);
}

/**
 * Transfers the leadership away from a leader that is about to be removed. Otherwise it would not
 * learn the outcome of its last writes.
 * @returns undefined when no other voter could lead
 */
function handOverStep(
  { shard }: MapShard,
  leader: number,
  { voters, lag }: ShardFacts,
  { reachable, settling, reports }: ClusterFacts,
  { caughtUpLag }: PlanOptions,
): Plan | undefined {
  const behind = (node: number): number => lag.get(node) ?? Infinity;
  const [to] = voters
    .filter((node) => node !== leader && reachable.has(node) && behind(node) <= caughtUpLag)
    // A node with a full disk would give the leadership back.
    .filter((node) => reports?.get(node)?.isDiskLow !== true)
    .toSorted((a, b) => behind(a) - behind(b) || a - b);
  if (to === undefined) return undefined;
  return settling.has(shard)
    ? { type: "wait", reason: `shard ${shard}: a leadership transfer is in progress` }
    : step({ type: "transfer-leader", shard, to });
}

/**
 * Whether a majority of the shard's voters would be reachable after the move. The balancer never
 * takes a step that breaks this. Replacing a full node by one that can write only helps, and may be
 * the only way to relieve a shard whose nodes are all full.
 */
export function keepsMajority(
  { add, remove }: ShardMove,
  { voters }: ShardFacts,
  facts: Pick<ClusterFacts, "reachable" | "reports">,
): boolean {
  const { reachable } = facts;
  const isFromFull = remove !== undefined && !reachable.has(remove) && isFull(facts, remove);
  if (isFromFull && add !== undefined && reachable.has(add)) return true;
  const after = new Set(voters);
  if (remove !== undefined) after.delete(remove);
  if (add !== undefined) after.add(add);
  const alive = [...after].filter((node) => reachable.has(node)).length;
  return alive * 2 > after.size;
}

/**
 * Whether the target node became unreachable, began to leave or ran out of disk space before it
 * became a voter.
 */
function isAbandoned(
  { add }: ShardMove,
  group: ShardFacts,
  { map, reachable, reports }: ClusterFacts,
): boolean {
  if (add === undefined || group.voters.includes(add)) return false;
  const node = map.nodes.find(({ number }) => number === add);
  return node?.state !== "active" || !reachable.has(add) || reports?.get(add)?.isDiskLow === true;
}

function giveUp(shard: MapShard, { add }: ShardMove, group: ShardFacts): Plan {
  if (add !== undefined && group.learners.includes(add)) {
    // Removing a learner is always safe, because learners do not vote.
    return step({ type: "change-voters", shard: shard.shard, add: undefined, remove: add });
  }
  return finish(shard, group);
}

/**
 * Records the group's voters in the map. It keeps their order, because the first replica is the
 * preferred leader.
 */
function finish(shard: MapShard, { voters }: ShardFacts): Plan {
  const kept = shard.replicas.filter((node) => voters.includes(node));
  const replicas = [...kept, ...voters.filter((node) => !kept.includes(node))];
  return step({ type: "finish-move", shard: shard.shard, replicas });
}

function isMember({ voters, learners }: ShardFacts, node: number): boolean {
  return voters.includes(node) || learners.includes(node);
}

export function step(next: Step): Plan {
  return { type: "step", step: next };
}

function wait({ shard }: MapShard, why: string): Plan {
  return { type: "wait", reason: `shard ${shard}: ${why}` };
}
