/** Describes the work that an unresponsive or full node blocks, and how an operator can unblock it. */

import { counted, formatDuration } from "@titan/platform";
import type { BlockedWork } from "@titan/platform/status-sentences";
import { type MapNode, nodeOf } from "../../model/map/cluster-map.js";
import { featureLevelOf } from "../../model/map/feature-level.js";
import type { Outage } from "../control/outage.js";
import { isBlocked } from "./blocked-nodes.js";
import type { ClusterFacts, Move, PlanOptions } from "./facts.js";
import {
  lacksHost,
  lacksNodes,
  lacksZone,
  needsSilentNodes,
  outageOf,
  respondingNodes,
  shardsWithoutMajority,
  silentNodes,
} from "./lost-nodes.js";
import { type Placement, placementOf } from "./placement.js";
import { hasQuorumKeyspaces } from "./quorum-gates.js";

const MAX_NAMES = 8;

type Kind = BlockedWork["kinds"][number];
type Remedy = Pick<BlockedWork, "remedy" | "remedyKind">;

export function blockedWork(facts: ClusterFacts, options: PlanOptions): readonly BlockedWork[] {
  if (facts.map.isBalancerPaused) return [];
  const outage = outageOf(facts, options);
  const placement = placementOf(facts, outage.lost);
  return [
    lostMajority(facts),
    delayedRebuild(facts, outage, options),
    ...(placement === undefined ? [] : blockedMoves(facts, placement)),
    keptNodes(facts, outage),
    otherWork(facts),
  ].filter((work) => work !== undefined);
}

/** Formats a list of nodes for a message, such as `node n1` or `nodes n1 and n2`. */
export function nodesNamed(nodes: readonly MapNode[]): string {
  const ids = nodes.slice(0, MAX_NAMES).map(({ id }) => id);
  if (nodes.length > MAX_NAMES) ids.push(`${nodes.length - MAX_NAMES} more`);
  return `${nodes.length === 1 ? "node" : "nodes"} ${listed(ids)}`;
}

function lostMajority(facts: ClusterFacts): BlockedWork | undefined {
  const nodes = irreplaceableNodes(facts);
  if (nodes.length === 0) return undefined;
  const shards = counted(shardsWithoutMajority(facts).length, "shard");
  const cause = `${shards} cannot be rebuilt without a majority, which needs ${nodesNamed(nodes)}`;
  const rest =
    ' with the existing data, or see "Lost majority" in @titan/node/docs/operate/runbooks.md';
  return { kinds: ["lost-majority"], cause, ...restart(facts, nodes, rest) };
}

function delayedRebuild(
  facts: ClusterFacts,
  outage: Outage,
  options: PlanOptions,
): BlockedWork | undefined {
  const beyondRepair = new Set(shardsWithoutMajority(facts));
  const shards = facts.map.shards.filter((shard) => !beyondRepair.has(shard));
  const holders = new Set(shards.flatMap(({ replicas }) => replicas));
  const nodes = silentNodes(facts).filter(
    ({ number, state }) =>
      state === "active" && holders.has(number) && !outage.lost.includes(number),
  );
  if (nodes.length === 0) return undefined;
  const blocked = (why: string, remedy: Remedy): BlockedWork => {
    return { kinds: ["rebuild"], cause: `the replicas of ${nodesNamed(nodes)} ${why}`, ...remedy };
  };
  if (lacksNodes(facts)) {
    const kind = areBlocked(facts, nodes) ? "working node" : "responding node";
    const needed = counted(facts.map.replicationFactor, kind);
    const why = `cannot be rebuilt, because that needs ${needed} and the cluster has ${respondingNodes(facts).length}`;
    return blocked(why, restart(facts, nodes, ", or add a node with --join"));
  }
  const remedy = restartOrRemove(facts, nodes);
  if (options.replaceAfterMs === Infinity) {
    return blocked("are not rebuilt, because --replace-after is 0s", remedy);
  }
  const state = areBlocked(facts, nodes) ? "without a write" : "of silence";
  const delay = formatDuration(options.replaceAfterMs);
  return blocked(`are rebuilt after ${delay} ${state} (--replace-after)`, remedy);
}

/** Describes the blocked moves. Moves with the same purpose, such as rebalancing, share one entry. */
function blockedMoves(
  facts: ClusterFacts,
  { blocked, staying }: Placement,
): readonly BlockedWork[] {
  const byPurpose = new Map<string, BlockedWork>();
  for (const move of blocked) {
    const [kind, purpose] = purposeOf(facts, move, staying);
    if (byPurpose.has(purpose)) continue;
    const silent = silentNodes(facts).filter(({ number }) => number === move.add);
    const lack = move.lack ?? {
      cause: `${nodesNamed(silent)}, which is not responding`,
      ...restartOrRemove(facts, silent),
    };
    byPurpose.set(purpose, { kinds: [kind], ...lack, cause: `${purpose} waits for ${lack.cause}` });
  }
  return [...byPurpose.values()].slice(0, MAX_NAMES);
}

function purposeOf(
  { map }: ClusterFacts,
  { remove }: Move,
  staying: ReadonlySet<number>,
): readonly [Kind, string] {
  if (remove === undefined) {
    return ["raise-replication", `reaching the replication factor of ${map.replicationFactor}`];
  }
  if (staying.has(remove)) return ["rebalance", "rebalancing"];
  const node = nodeOf(map, remove);
  return node?.state === "draining"
    ? ["drain", `the removal of node ${node.id}`]
    : ["rebuild", "rebuilding lost replicas"];
}

function keptNodes(facts: ClusterFacts, { lost }: Outage): BlockedWork | undefined {
  if (lost.length === 0) return undefined;
  const nodes = silentNodes(facts).filter(({ number }) => lost.includes(number));
  const remedy = restartOrRemove(facts, nodes);
  const kept = (because: string, action: Remedy = remedy): BlockedWork => {
    const cause = `the cluster keeps ${nodesNamed(nodes)}, because ${because}`;
    return { kinds: ["remove-node"], cause, ...action };
  };
  if (areBlocked(facts, nodes)) return kept("a node that responds is never removed automatically");
  if (lacksHost(facts)) {
    return kept("the others are on too few hosts", either("add a node on another host", remedy));
  }
  if (lacksZone(facts)) {
    return kept("the others cover too few zones", either("add a node in another zone", remedy));
  }
  if (lost.some((node) => facts.confirmedSilentMs?.has(node) === false)) {
    return kept("a majority of all nodes must confirm a removal");
  }
  if (facts.defersRemoval !== true || needsSilentNodes(facts)) return undefined;
  const cause = `the removal of ${nodesNamed(nodes)} waits until the rest of the cluster has been stable for --replace-after`;
  return { kinds: ["remove-node"], cause, ...remedy };
}

/**
 * Describes the blocked work that needs an answer from every node, or from every member of a group.
 */
function otherWork(facts: ClusterFacts): BlockedWork | undefined {
  const { map, reachable, reports, metaVoters = [] } = facts;
  const nodes = silentNodes(facts);
  if (nodes.length === 0) return undefined;
  const hasSilent = (members: readonly number[]): boolean =>
    members.some((node) => !reachable.has(node));
  const degraded = map.shards.filter(({ replicas }) => hasSilent(replicas));
  const level = Math.min(...Array.from(reports?.values() ?? [], (one) => one.featureLevel));
  const work = new Map<Kind, string>();
  if (hasSilent(metaVoters)) work.set("meta-vote", "a vote in the meta group");
  if (degraded.some(({ replicas }) => replicas.length > map.replicationFactor)) {
    work.set("lower-replication", "lowering the replication factor");
  }
  if (map.growth !== undefined && degraded.length > 0) work.set("split", "splitting shards");
  if (Number.isFinite(level) && level > featureLevelOf(map))
    work.set("feature-level", `feature level ${level}`);
  if (map.droppedKeyspaces.length > 0)
    work.set("keyspace-cleanup", "the cleanup of dropped keyspaces");
  if (hasQuorumKeyspaces(map)) {
    work.set("tombstones", "the collection of quorum tombstones");
    if (degraded.length > 0) work.set("hints", "the delivery of hints");
  }
  if (map.keyspaces.some(({ quorum }) => quorum?.sloppy === true)) {
    work.set("sloppy-backup", "a complete backup of sloppy keyspaces");
  }
  if (work.size === 0) return undefined;
  const verb = work.size === 1 ? "waits" : "wait";
  const cause = `${listed([...work.values()])} ${verb} for ${nodesNamed(nodes)}`;
  return { kinds: [...work.keys()], cause, ...restartOrRemove(facts, nodes) };
}

/** The unresponsive nodes that may have the only copy of a shard's latest writes. */
function irreplaceableNodes(facts: ClusterFacts): readonly MapNode[] {
  const holders = new Set(shardsWithoutMajority(facts).flatMap(({ replicas }) => replicas));
  return silentNodes(facts).filter(({ number }) => holders.has(number));
}

function areBlocked(facts: ClusterFacts, nodes: readonly MapNode[]): boolean {
  return nodes.length > 0 && nodes.every(({ number }) => isBlocked(facts, number));
}

/** @param rest the end of the sentence */
function restart(facts: ClusterFacts, nodes: readonly MapNode[], rest: string = ""): Remedy {
  const isOne = nodes.length === 1;
  return areBlocked(facts, nodes)
    ? { remedy: `repair ${isOne ? "its disk" : "their disks"}${rest}`, remedyKind: "repair" }
    : { remedy: `restart or reconnect ${isOne ? "it" : "them"}${rest}`, remedyKind: "restart" };
}

function either(first: string, { remedy }: Remedy): Remedy {
  return { remedy: `${first}, or ${remedy}` };
}

function restartOrRemove(facts: ClusterFacts, nodes: readonly MapNode[]): Remedy {
  if (irreplaceableNodes(facts).some((node) => nodes.includes(node))) return restart(facts, nodes);
  const needsForce = hasQuorumKeyspaces(facts.map);
  const commands = nodes
    .filter(({ state, isForced }) => state === "active" || (needsForce && isForced !== true))
    .slice(0, MAX_NAMES)
    .map(({ id }) => `\`titan leave ${id}${needsForce ? " --force" : ""}\``);
  if (commands.length === 0) return restart(facts, nodes, ", or let the removal finish");
  return restart(facts, nodes, `, or run ${listed(commands)} if the loss is permanent`);
}

function listed(items: readonly string[]): string {
  return items.length < 2 ? items.join() : `${items.slice(0, -1).join(", ")} and ${items.at(-1)}`;
}
