/** Reads from the balancer's activity which work waits for a silent or full node. */
import type { ClusterStatus } from "../features/admin/cluster-status.js";
import { type Observation, OUTAGE, sentence, warning } from "./finding.js";

const BLOCKED = /; blocked: ([^;]*?): ([^;]*)/g;

/** Releases up to 0.5.0 report no blocked work. */
export function checkBlockedWork({ balancer }: ClusterStatus): readonly Observation[] {
  return Array.from(balancer.activity.matchAll(BLOCKED), ([, cause = "", remedy = ""]) => {
    // An effect is shown without its advice, so work that has a remedy of its own is a cause.
    const isEffect = remedy.startsWith("restart or reconnect");
    const relation = { cause: isEffect ? OUTAGE : undefined };
    return warning("balancer", sentence(`${cause}.`), sentence(`${remedy}.`), relation);
  });
}

export function withoutBlockedWork(activity: string): string {
  return activity.replaceAll(BLOCKED, "");
}
