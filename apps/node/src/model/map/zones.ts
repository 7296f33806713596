/** The failure domains of nodes. They are derived from the map, and never stored in it. */
import { hostOfNode } from "@titan/platform";
import type { ClusterMap, MapNode } from "./cluster-map.js";
import { FEATURE_LEVELS, featureLevelOf } from "./feature-level.js";

type Members = Pick<ClusterMap, "nodes" | "replicationFactor" | "featureLevel">;

/** With three hosts, three or more replicas can be placed so that no host has a majority. */
const ENOUGH_HOSTS = 3;

export { hostOfNode };

function countHosts(nodes: readonly MapNode[]): number {
  return new Set(nodes.map(hostOfNode)).size;
}

/**
 * Whether replicas are spread across hosts. With too few hosts they are not, because that would
 * only load the hosts unevenly.
 */
export function separatesHosts(map: Members): boolean {
  if (featureLevelOf(map) < FEATURE_LEVELS.hostZones) return false;
  const active = map.nodes.filter(({ state }) => state === "active");
  return countHosts(active) >= Math.max(2, Math.min(map.replicationFactor, ENOUGH_HOSTS));
}

/** Returns a key for the node's zone. All nodes of one zone have the same key. */
export function zoneOf(map: Members, node: number): string {
  return zonesByMap.getOrInsertComputed(map, zonesOf).get(node) ?? `node ${node}`;
}

const zonesByMap = new WeakMap<Members, ReadonlyMap<number, string>>();

/** A node without `--zone` takes the zone of another node of its host, or else the host is its zone. */
function zonesOf(map: Members): ReadonlyMap<number, string> {
  const usesHosts = separatesHosts(map);
  const named = map.nodes.filter(({ state, zone }) => state === "active" && zone !== "");
  const zonesByHost = new Map(named.toReversed().map((node) => [hostOfNode(node), node.zone]));
  const zones = new Map<number, string>();
  for (const node of map.nodes) {
    const host = hostOfNode(node);
    if (node.zone !== "") zones.set(node.number, node.zone);
    else if (usesHosts) zones.set(node.number, zonesByHost.get(host) ?? `host ${host}`);
  }
  const active = map.nodes.filter(({ state }) => state === "active");
  const isOneZone = new Set(active.map(({ number }) => zones.get(number))).size === 1;
  // If all nodes are in one zone, zones cannot separate replicas, so each host counts as a zone.
  if (!usesHosts || !isOneZone) return zones;
  return new Map(map.nodes.map((node) => [node.number, `host ${hostOfNode(node)}`]));
}
