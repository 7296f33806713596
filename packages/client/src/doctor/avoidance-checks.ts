/**
 * Names the nodes that avoid leading. If they can write, they still take over from a leader that stops,
 * so a restart need not wait.
 */
import type { ClusterStatus } from "../features/admin/cluster-status.js";
import { damageCause, diskCause, type Observation, warning } from "./finding.js";
import { slownessOf } from "./speed-checks.js";

interface Reason {
  readonly because: string;
  readonly advice: string;
  /** The cause under which other findings describe the same fault. */
  readonly causeOf?: (nodeId: string) => string;
}

const CHECK_NETWORK = "Check the network between it and the other nodes.";
const READ_LOG = "That node's log has the details.";
const REASONS = new Map<string, Reason>([
  [
    "disk",
    {
      because: "it cannot store writes promptly",
      advice: READ_LOG,
      causeOf: diskCause,
    },
  ],
  [
    "replica",
    { because: "one of its replicas has failed lately", advice: READ_LOG, causeOf: damageCause },
  ],
  ["cpu", { because: "it lacks CPU time", advice: "Check its CPU limit.", causeOf: slownessOf }],
  [
    "remote",
    {
      because: "most other nodes have answered it late",
      advice: `${CHECK_NETWORK} If they are far apart, raise --heartbeat-interval and --election-timeout.`,
      causeOf: slownessOf,
    },
  ],
  ["bad-link", { because: "its link to another node is broken or slow", advice: CHECK_NETWORK }],
  [
    "recent-link",
    {
      because: "its links were broken or slow a short while ago",
      advice: "This ends by itself, and later after each relapse. If it recurs, check the network.",
    },
  ],
]);

export function checkAvoidance({ nodes }: ClusterStatus): readonly Observation[] {
  return nodes.flatMap(({ nodeId, avoidsLeading }) => {
    if (avoidsLeading === undefined) return [];
    const {
      because = avoidsLeading,
      advice = READ_LOG,
      causeOf,
    } = REASONS.get(avoidsLeading) ?? {};
    const relation = { cause: causeOf?.(nodeId) };
    return warning("troubles", `${nodeId} avoids leading: ${because}.`, advice, relation);
  });
}
