/** Parses the balancer's activity text for work that is blocked by an unresponsive or full node. */
import type { ClusterStatus } from "../features/admin/cluster-status.js";
import { CANNOT_WRITE, diskCause, type Observation, OUTAGE, sentence, warning } from "./finding.js";

const BLOCKED = /; blocked: ([^;]*?): ([^;]*)/g;

/** Releases up to 0.5.0 report no blocked work. */
export function checkBlockedWork({ balancer, nodes }: ClusterStatus): readonly Observation[] {
  const blocked = nodes.find(({ troubles }) =>
    troubles?.some((one) => one.startsWith(CANNOT_WRITE)),
  );
  // The advice of an effect is not shown, so blocked work with its own remedy is reported as a
  // separate cause.
  const causeOf = (remedy: string): string | undefined => {
    if (remedy.startsWith("restart or reconnect")) return OUTAGE;
    return blocked && remedy.startsWith("repair ") ? diskCause(blocked.nodeId) : undefined;
  };
  return Array.from(balancer.activity.matchAll(BLOCKED), ([, cause = "", remedy = ""]) => {
    const relation = { cause: causeOf(remedy) };
    return warning("balancer", sentence(`${cause}.`), sentence(`${remedy}.`), relation);
  });
}

export function withoutBlockedWork(activity: string): string {
  return activity.replaceAll(BLOCKED, "");
}
