/**
 * Checks that the cluster removes a node only when that is justified, since removal is permanent.
 */
import type { SimCluster } from "../cluster/sim-cluster.js";
import type { SimNode } from "../cluster/sim-node.js";
import { activeNodes, countZones, factorOf, zoneOf } from "./topology.js";

/** Checks each map from the start of an outage to the end of the run, so also while nodes return. */
export function watchRemovals(cluster: SimCluster, down: readonly SimNode[]): void {
  const { world, scenario, replicas } = cluster;
  const earliestMs = world.nowMs + Number(scenario.settings.replaceAfter);
  let active = activeNodes(cluster);
  let needed = nodesOfNeededZones(cluster, down);
  if (needed.length > 0) cluster.count("outages of a needed zone");
  replicas.mapListeners.add(() => {
    for (const node of active) {
      if (node.isLeaving || cluster.entryOf(node)?.state === "active") continue;
      cluster.count("nodes removed without an operator");
      if (!down.includes(node) || world.nowMs < earliestMs) {
        world.fail("placement", `${node.id} was removed before --replace-after`);
      } else if (needed.includes(node)) {
        world.fail("zones kept", `${node.id} was removed, although the cluster needs its zone`);
      }
    }
    active = activeNodes(cluster);
    // A join, a leave or a lower replication factor may make a zone dispensable.
    needed = nodesOfNeededZones(cluster, down).filter((node) => needed.includes(node));
  });
}

/**
 * Returns the nodes of zones that are entirely down, if they are several and the other zones are
 * fewer than the replication factor.
 */
function nodesOfNeededZones(cluster: SimCluster, down: readonly SimNode[]): SimNode[] {
  const active = activeNodes(cluster);
  if (countZones(active.filter((node) => !down.includes(node))) >= factorOf(cluster)) return [];
  const nodes = active.filter((node) => {
    const zone = active.filter((other) => zoneOf(other) === zoneOf(node));
    return zone.every((other) => down.includes(other));
  });
  return nodes.length > 1 ? nodes : [];
}
