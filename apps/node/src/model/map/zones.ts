/** The failure domains of nodes. */
import { type ClusterMap, nodeOf } from "./cluster-map.js";

/** A value that is equal for the nodes of one zone. A node without `--zone` is a zone by itself. */
export function zoneOf(map: ClusterMap, node: number): string | number {
  return nodeOf(map, node)?.zone || node;
}
