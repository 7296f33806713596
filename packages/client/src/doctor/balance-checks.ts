/** Checks that the balancer runs, that splits make progress, and that leaders are placed as configured. */
import { formatProgress } from "@titan/platform/status-sentences";
import type { ClusterStatus } from "../features/admin/cluster-status.js";
import { checkBlockedWork } from "./blocked-work.js";
import {
  listed,
  type Observation,
  OUTAGE,
  ok,
  PAUSED_BALANCER,
  problem,
  rootOf,
  warning,
} from "./finding.js";

/**
 * A node's count of leaders may differ from its share by this fraction plus one without a warning.
 */
const UNEVEN_SHARE = 0.5;
/** The CPU use at which the balancer tries to spread leaders. */
const SATURATED_PERCENT = 85;
/** Automatic splits aim at this many. */
const REPLICAS_PER_NODE = 4;

export function checkBalancer(cluster: ClusterStatus): readonly Observation[] {
  return [...checkSplits(cluster), ...checkMoves(cluster), ...checkBlockedWork(cluster)];
}

function checkSplits(cluster: ClusterStatus): readonly Observation[] {
  const { balancer, growth, shards } = cluster;
  const cause = outageOf(cluster);
  const stuck = balancer.stalls.find(({ kind }) => kind === "split");
  if (stuck !== undefined) {
    const meaning = `A split is stuck, and its keys may be unavailable: ${stuck.meaning}.`;
    const advice =
      "Start the shard's nodes, or free space on their disks. The split then ends by itself.";
    return [problem("balancer", meaning, advice, { cause })];
  }
  if (growth === undefined) return checkIdleNodes(cluster);
  const progress = `The cluster is growing from ${shards.length} to ${growth.target} shards (reason: ${growth.reason})`;
  if (balancer.plan?.kind !== "cannot-split") return [ok("balancer", `${progress}.`)];
  const advice = "The growth resumes by itself once that is resolved. `titan shards stop` ends it.";
  const meaning = `${progress}, but cannot go on: ${balancer.plan.reason}.`;
  return [warning("balancer", meaning, advice, { cause })];
}

/** Explains why nodes that were added to a cluster with few shards get no data yet. */
function checkIdleNodes(cluster: ClusterStatus): readonly Observation[] {
  const { shards, replicationFactor, autoSplit } = cluster;
  const nodes = cluster.nodes.filter(({ state, reachable }) => state === "active" && reachable);
  if (autoSplit !== true || shards.length * replicationFactor >= nodes.length) return [];
  const needed = (REPLICAS_PER_NODE * nodes.length) / replicationFactor;
  const meaning =
    `There are too few shards to give each of ${nodes.length} nodes a replica. The cluster splits ` +
    "them once these nodes have been members for an hour, so that a replacement causes no split.";
  const advice = `To use all nodes now, run \`titan shards grow ${2 ** Math.ceil(Math.log2(needed))}\`.`;
  return [ok("balancer", meaning, advice)];
}

function checkMoves(cluster: ClusterStatus): readonly Observation[] {
  const { paused, plan, stalls } = cluster.balancer;
  const activity = formatProgress(cluster.balancer);
  if (paused) {
    const meaning =
      "The balancer is paused: lost replicas are not replaced, and load is not rebalanced.";
    const advice = "When maintenance is complete, run `titan balancer resume`.";
    return [warning("balancer", meaning, advice, rootOf(PAUSED_BALANCER))];
  }
  if (stalls.some(({ kind }) => kind !== "split")) {
    const meaning = `A replica move is taking long: ${activity}.`;
    const advice =
      "Large shards need time. Otherwise, check the disks and logs of the nodes that `titan shards` shows for the move.";
    return [warning("balancer", meaning, advice, { cause: outageOf(cluster) })];
  }
  // The balancer reports this while a node is down, until its next check.
  const isIdle = plan?.kind === "in-place" && plan.failure === undefined && stalls.length === 0;
  if (isIdle && outageOf(cluster) !== undefined) {
    return [ok("balancer", "The balancer is on.")];
  }
  if (activity !== "") return [ok("balancer", `The balancer is on: ${activity}.`)];
  // The meta group's leader runs the balancer, and its absence has a finding of its own.
  if (cluster.metaLeader === undefined) return [];
  const meaning = "The node that runs the balancer did not report its activity.";
  const advice = "Retry shortly; if this persists, check the log of the metadata group's leader.";
  return [warning("balancer", meaning, advice, { cause: OUTAGE })];
}

function outageOf({ nodes }: ClusterStatus): string | undefined {
  return nodes.every(({ reachable }) => reachable) ? undefined : OUTAGE;
}

function checkLeaderLoad({ nodes, balancer }: ClusterStatus, shown: string): Observation {
  const meaning = `Leaders are placed by load: ${shown}.`;
  const busy = nodes.filter(
    ({ leads, cpuPercent = 0 }) => leads > 1 && cpuPercent >= SATURATED_PERCENT,
  );
  if (busy.length === 0) return ok("even-leaders", meaning);
  const saturated = `${meaning} The CPU of ${listed(busy.map(({ nodeId }) => nodeId))} is saturated.`;
  const resume = "To spread them, run `titan balancer resume`.";
  return balancer.paused
    ? warning("even-leaders", saturated, resume, { cause: PAUSED_BALANCER })
    : ok("even-leaders", saturated, "If this persists, add nodes or raise their CPU limit.");
}

/**
 * Leaders do the work of writes and linearizable reads. With even placement, each node should have
 * as many as its weight says.
 */
export function checkEvenness(cluster: ClusterStatus): readonly Observation[] {
  const { nodes, shards, balancer } = cluster;
  const able = nodes.filter(({ reachable, state }) => reachable && state === "active");
  if (able.length < 2) return [];
  const weights = able.reduce((sum, { weight }) => sum + weight, 0);
  const leads = able.map(({ nodeId, weight }) => {
    const count = shards.filter(({ leader }) => leader === nodeId).length;
    return { nodeId, count, share: (shards.length * weight) / weights };
  });
  const shown = leads.map(({ nodeId, count }) => `${nodeId} ${count}`).join(", ");
  if (cluster.leaderPlacement === "load") return [checkLeaderLoad(cluster, shown)];
  const isUneven = leads.some(
    ({ count, share }) => Math.abs(count - share) > share * UNEVEN_SHARE + 1,
  );
  if (!isUneven) return [ok("even-leaders", `Leaders are spread evenly: ${shown}.`)];
  const meaning = `Leaders are spread unevenly (${shown}), and so is the load.`;
  const advice = balancer.paused
    ? "To rebalance them, run `titan balancer resume`."
    : "The balancer redistributes them within minutes; if it does not, `titan status` shows what it is waiting for.";
  const cause = balancer.paused ? PAUSED_BALANCER : outageOf(cluster);
  return [warning("even-leaders", meaning, advice, { cause })];
}
