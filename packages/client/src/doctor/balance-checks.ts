/** Checks that the balancer runs and that leaders are placed as configured. */
import type { ClusterStatus } from "../admin/cluster-status.js";
import {
  dueTo,
  listed,
  type Observation,
  OUTAGE,
  ok,
  PAUSED_BALANCER,
  rootOf,
  warning,
} from "./finding.js";

/**
 * A node's count of leaders may differ from its share by this fraction plus one without a warning.
 */
const UNEVEN_SHARE = 0.5;
/** The CPU use at which the balancer tries to spread leaders. */
const SATURATED_PERCENT = 85;

export function checkBalancer({
  balancer,
  metaLeader,
  nodes,
}: ClusterStatus): readonly Observation[] {
  if (balancer.paused) {
    return [
      rootOf(
        PAUSED_BALANCER,
        warning(
          "balancer",
          "The balancer is paused: lost replicas are not replaced, and load is not rebalanced.",
          "When maintenance is complete, run `titan balancer resume`.",
        ),
      ),
    ];
  }
  if (balancer.activity.includes("stalled: ")) {
    const meaning = `A replica move is taking long: ${balancer.activity}.`;
    const advice =
      "Large shards need time. Otherwise, check the disks and logs of the nodes that `titan shards` shows for the move.";
    return [
      dueTo(
        nodes.every(({ reachable }) => reachable) ? undefined : OUTAGE,
        warning("balancer", meaning, advice),
      ),
    ];
  }
  if (balancer.activity !== "")
    return [ok("balancer", `The balancer is on: ${balancer.activity}.`)];
  // The meta group's leader runs the balancer, and its absence has a finding of its own.
  if (metaLeader === undefined) return [];
  return [
    dueTo(
      OUTAGE,
      warning(
        "balancer",
        "The node that runs the balancer did not report its activity.",
        "Retry shortly; if this persists, check the log of the metadata group's leader.",
      ),
    ),
  ];
}

function checkLeaderLoad({ nodes, balancer }: ClusterStatus, shown: string): Observation {
  const meaning = `Leaders are placed by load: ${shown}.`;
  const busy = nodes.filter(
    ({ leads, cpuPercent = 0 }) => leads > 1 && cpuPercent >= SATURATED_PERCENT,
  );
  if (busy.length === 0) return ok("even-leaders", meaning);
  const saturated = `${meaning} The CPU of ${listed(busy.map(({ nodeId }) => nodeId))} is saturated.`;
  return balancer.paused
    ? dueTo(
        PAUSED_BALANCER,
        warning("even-leaders", saturated, "To spread them, run `titan balancer resume`."),
      )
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
  const isAnyDown = nodes.some(({ reachable }) => !reachable);
  return [
    dueTo(
      balancer.paused ? PAUSED_BALANCER : isAnyDown ? OUTAGE : undefined,
      warning(
        "even-leaders",
        `Leaders are spread unevenly (${shown}), and so is the load.`,
        balancer.paused
          ? "To rebalance them, run `titan balancer resume`."
          : "The balancer redistributes them within minutes; if it does not, `titan status` shows what it is waiting for.",
      ),
    ),
  ];
}
