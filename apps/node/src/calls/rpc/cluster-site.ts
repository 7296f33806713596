/**
 * Builds the `ClusterSite` message, which identifies this running instance of the cluster. A backup
 * uses it to distinguish the original cluster from one that was started on a copy of its data.
 * A queue takes its time from it.
 */

import type { Clock } from "@titan/platform";
import type { ClusterSite } from "@titan/proto";
import type { ClusterParts } from "../../cluster/admin/cluster.js";
import { NO_CLAIM, presentNodes } from "../../model/map/cluster-map.js";

/** Records the current time as the node's start time, so it must be called during startup. */
export function siteReader(clock: Clock): (cluster: ClusterParts) => ClusterSite {
  const started = { wallMs: Math.floor(clock.wallMs()), monotonicMs: clock.monotonicMs() };
  return ({ self, clusterClock, map: { current: map } }) => {
    const wallMs = Math.floor(clock.wallMs());
    // A claim is a token in the cluster map that a node replaces at each restart. The node of a
    // cluster that has never had a second member does not replace it.
    const claimants = map.nodes.length > 1 ? presentNodes(map) : [];
    const claims = claimants.map(({ number, claim = NO_CLAIM }) => `${number}:${claim.token}`);
    // The smaller value is used, so that a jump of the wall clock cannot inflate the uptime.
    const uptimeMs = Math.min(wallMs - started.wallMs, clock.monotonicMs() - started.monotonicMs);
    return {
      runs: [`${self}@${started.wallMs}`, ...claims],
      uptimeMs: Math.max(0, Math.floor(uptimeMs)),
      wallMs,
      clusterTimeMs: clusterClock.nowMs(),
      nextKeyspaceId: map.nextKeyspaceNumber,
    };
  };
}
