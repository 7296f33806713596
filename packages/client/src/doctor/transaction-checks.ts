/** Checks for transactions that are blocked or keep conflicting. */

import { formatCount, formatDuration } from "@titan/platform";
import type { ClusterStatus, TransactionStatus } from "../features/admin/cluster-status.js";
import {
  type Finding,
  listed,
  type Observation,
  OUTAGE,
  ok,
  orFine,
  problem,
  shardsNamed,
  warning,
} from "./finding.js";
import { awayFrom, hasMajority } from "./majority.js";

/** Fewer conflicts in a minute are no burden, whatever their share. */
const MIN_CONFLICTS = 60;

export function checkTransactions(cluster: ClusterStatus): readonly Observation[] {
  const reports = cluster.nodes.flatMap(({ transactions }) => transactions ?? []);
  const found = [...checkBlocked(reports, cluster), ...checkConflicts(reports)];
  const isUsed = reports.some(({ committed }) => committed > 0);
  // Only leaders report blocked transactions.
  if (!isUsed || !cluster.shards.every((shard) => shard.leader !== undefined && hasMajority(shard)))
    return found;
  return orFine(found, ok("transactions", "No transaction is blocked."));
}

function checkBlocked(
  reports: readonly TransactionStatus[],
  { shards }: ClusterStatus,
): Observation[] {
  const all = reports.flatMap(({ blocked }) => blocked).toSorted((a, b) => a.shard - b.shard);
  return shards.flatMap((deciding) => {
    const blocked = all.filter(({ decidingShard }) => decidingShard === deciding.shard);
    if (blocked.length === 0) return [];
    const age = formatDuration(Math.max(...blocked.map(({ oldestMs }) => oldestMs)));
    const meaning =
      `Transactions have locked keys on ${shardsNamed(blocked, shards.length)} for ${age}, ` +
      `waiting for shard ${deciding.shard}`;
    if (hasMajority(deciding)) {
      const advice =
        "Recovery is automatic. If this persists, check the disks and connections of those shards' leaders.";
      return warning("transactions", `${meaning}.`, advice);
    }
    const effect = "which has no majority: calls on those keys time out.";
    const advice = `Restart ${listed(awayFrom([deciding]))}. The keys are then unlocked automatically.`;
    return problem("transactions", `${meaning}, ${effect}`, advice, { cause: OUTAGE });
  });
}

function checkConflicts(reports: readonly TransactionStatus[]): Finding[] {
  const conflicts = reports.reduce((sum, one) => sum + one.recentConflicts, 0);
  const committed = reports.reduce((sum, one) => sum + one.recentCommitted, 0);
  if (conflicts < MIN_CONFLICTS || conflicts <= committed) return [];
  return [
    warning(
      "transactions",
      `${formatCount(conflicts)} of ${formatCount(conflicts + committed)} commits in the last minute had a conflict.`,
      "Keep transactions short, read fewer keys in them, and use `increment` for shared counters.",
    ),
  ];
}
