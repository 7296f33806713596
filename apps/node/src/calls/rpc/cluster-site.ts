/**
 * Describes the running cluster to a backup, so that it can distinguish a copy from the original.
 */

import type { Clock } from "@titan/platform";
import type { ClusterSite } from "@titan/proto";
import type { ClusterParts } from "../../cluster/admin/cluster.js";
import { NO_CLAIM, presentNodes } from "../../model/map/cluster-map.js";

/** It must be called when the node starts. */
export function siteReader(clock: Clock): (cluster: ClusterParts) => ClusterSite {
  const started = { wallMs: Math.floor(clock.wallMs()), monotonicMs: clock.monotonicMs() };
  return ({ self, map: { current: map } }) => {
    const wallMs = Math.floor(clock.wallMs());
    // Each restart renews a node's claim, unless it has always been alone.
    const claimants = map.nodes.length > 1 ? presentNodes(map) : [];
    const claims = claimants.map(({ number, claim = NO_CLAIM }) => `${number}:${claim.token}`);
    // A clock that was set must not make the start seem earlier.
    const uptimeMs = Math.min(wallMs - started.wallMs, clock.monotonicMs() - started.monotonicMs);
    return {
      runs: [`${self}@${started.wallMs}`, ...claims],
      uptimeMs: Math.max(0, Math.floor(uptimeMs)),
      wallMs,
      nextKeyspaceId: map.nextKeyspaceNumber,
    };
  };
}
