/** Parses the balancer's activity text for work that is blocked by an unresponsive or full node. */
import type { ClusterStatus } from "../features/admin/cluster-status.js";
import { type Observation, OUTAGE, sentence, warning } from "./finding.js";

const BLOCKED = /; blocked: ([^;]*?): ([^;]*)/g;

/** Releases up to 0.5.0 report no blocked work. */
export function checkBlockedWork({ balancer }: ClusterStatus): readonly Observation[] {
  return Array.from(balancer.activity.matchAll(BLOCKED), ([, cause = "", remedy = ""]) => {
    // The advice of an effect is not shown, so blocked work with its own remedy is reported as a
    // separate cause.
    const isEffect = remedy.startsWith("restart or reconnect");
    const relation = { cause: isEffect ? OUTAGE : undefined };
    return warning("balancer", sentence(`${cause}.`), sentence(`${remedy}.`), relation);
  });
}

export function withoutBlockedWork(activity: string): string {
  return activity.replaceAll(BLOCKED, "");
}
