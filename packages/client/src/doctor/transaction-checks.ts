/** Checks for transactions that are blocked or keep conflicting. */

import { formatCount, formatDuration } from "@titan/platform";
import type {
  ClusterStatus,
  NodeStatus,
  TransactionStatus,
} from "../features/admin/cluster-status.js";
import {
  type Finding,
  type Observation,
  OUTAGE,
  ok,
  orFine,
  problem,
  shardsNamed,
  warning,
} from "./finding.js";
import { awayFrom, hasMajority, howToBringBack } from "./majority.js";

/** Fewer conflicts per minute than this are not reported, whatever their share of the commits. */
const MIN_CONFLICTS = 60;
const MAX_SPOTS = 3;

export function checkTransactions(cluster: ClusterStatus): readonly Observation[] {
  const reports = cluster.nodes.flatMap(({ transactions }) => transactions ?? []);
  const found = [...checkBlocked(reports, cluster), ...checkConflicts(reports)];
  const isUsed = reports.some(({ committed }) => committed > 0);
  // Only leaders report blocked transactions.
  if (!isUsed || !cluster.shards.every((shard) => shard.leader !== undefined && hasMajority(shard)))
    return found;
  return orFine(found, ok("transactions", "No transaction is blocked."));
}

/** A popular key is no fault of the cluster, so these findings only inform. */
export function checkContention(contention: NodeStatus["contention"]): readonly Finding[] {
  const hot =
    contention?.spots.filter((spot) => spot.conflicts + spot.waits >= MIN_CONFLICTS) ?? [];
  return hot.slice(0, MAX_SPOTS).map(({ shard, keyspace, collection, conflicts, waits }) => {
    const keys = collection === "" ? "keys" : `collection ${collection}`;
    const place = `${keys}${keyspace === "" ? "" : ` in keyspace ${keyspace}`} on shard ${shard}`;
    const counts = `conflicts: ${formatCount(conflicts)}, waits: ${formatCount(waits)}`;
    return ok(
      "transactions",
      `Calls have contended for ${place} in the last minute (${counts}).`,
      "If they are too slow, an administrator can list the keys with `titan status --hot-keys`.",
    );
  });
}

function checkBlocked(
  reports: readonly TransactionStatus[],
  cluster: ClusterStatus,
): Observation[] {
  const { shards } = cluster;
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
    const advice = `${howToBringBack(awayFrom([deciding]), cluster, ".")} The keys are then unlocked automatically.`;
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
