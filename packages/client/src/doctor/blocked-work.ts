/** Reports the work that is blocked by an unresponsive or full node. */
import type { ClusterStatus } from "../features/admin/cluster-status.js";
import { diskCause, type Observation, OUTAGE, sentence, warning } from "./finding.js";

export function checkBlockedWork(cluster: ClusterStatus): readonly Observation[] {
  const blocked = cluster.nodes.find(({ troubles }) =>
    troubles.some(({ kind }) => kind === "cannot-write"),
  );
  // The advice of an effect is not shown, so blocked work with its own remedy is reported as a
  // separate cause.
  const causes = { restart: OUTAGE, repair: blocked && diskCause(blocked.nodeId) };
  return cluster.balancer.blocked.map(({ cause, remedy, remedyKind }) => {
    const relation = { cause: remedyKind && causes[remedyKind] };
    return warning("balancer", sentence(`${cause}.`), sentence(`${remedy}.`), relation);
  });
}
