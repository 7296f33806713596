/** Checks the hints, anti-entropy and tombstone collection of quorum keyspaces. */

import { counted, formatDuration, formatSize } from "@titan/platform";
import type { ClusterNodeStatus, ClusterStatus } from "../features/admin/cluster-status.js";
import {
  listed,
  nodeCause,
  type Observation,
  OUTAGE,
  ok,
  orFine,
  problem,
  warning,
} from "./finding.js";
import { canReplace } from "./majority.js";

const NEARLY_FULL = 0.8;
/** Restarts and moves explain shorter delays. */
const MAX_DELAY_MS = 5 * 60_000;

export function checkQuorum(cluster: ClusterStatus): readonly Observation[] {
  const { nodes } = cluster;
  if (nodes.every(({ quorum }) => quorum === undefined)) return [];
  const down = nodes.filter(({ reachable }) => !reachable);
  const advice =
    down.length > 0
      ? `Restart or reconnect ${listed(down.map(({ nodeId }) => nodeId))}.`
      : "If this persists, check the logs and the free disk space of all nodes.";
  const cause = down.length > 0 ? OUTAGE : "quorum repair";
  const found = [
    ...nodes.flatMap((node) => [...checkNode(node, cause, advice)]),
    ...down.map(({ nodeId }) => awaited(nodeId, cluster)),
  ];
  const fine = "Quorum keyspaces have no undelivered hints or overdue repairs.";
  return orFine(found, ok("quorum", fine));
}

function awaited(nodeId: string, cluster: ClusterStatus): Observation {
  const meaning = `${nodeId} may have quorum writes that no other node has. Until it returns, it cannot leave and no tombstones are collected.`;
  const advice = canReplace(nodeId, cluster)
    ? `If it is permanently lost, give up those writes: \`titan leave ${nodeId} --force\`.`
    : `Restart or reconnect ${nodeId}.`;
  return warning("quorum", meaning, advice, { cause: nodeCause(nodeId) });
}

function* checkNode(
  { nodeId, quorum }: ClusterNodeStatus,
  cause: string,
  advice: string,
): Generator<Observation> {
  if (quorum === undefined) return;
  const { hints, hintBytes, maxHintBytes, comparisonOverdueMs, collectionStalledMs } = quorum;
  if (!quorum.storeOpen) {
    const meaning = `The quorum store of ${nodeId} is not open: it does not count toward any quorum.`;
    const check = "Unless the node has just started, check its log.";
    yield problem("quorum", meaning, check, { delaysRestart: true });
  }
  if (hints > 0) {
    const held = `${nodeId} has ${counted(hints, "undelivered hint")} (${formatSize(hintBytes)} of ${formatSize(maxHintBytes)})`;
    const relation = { cause, delaysRestart: true };
    yield hintBytes > NEARLY_FULL * maxHintBytes
      ? problem("quorum", `${held}: at --max-hint-bytes, sloppy writes can fail.`, advice, relation)
      : warning("quorum", `${held}: some replicas lack recent writes.`, advice, relation);
  }
  if (comparisonOverdueMs > MAX_DELAY_MS) {
    const meaning = `Anti-entropy on ${nodeId} is ${formatDuration(comparisonOverdueMs)} overdue: replicas may differ.`;
    yield warning("quorum", meaning, advice, { cause });
  }
  if (collectionStalledMs > MAX_DELAY_MS) {
    const meaning = `Tombstone collection has been blocked for ${formatDuration(collectionStalledMs)}: deleted keys still use memory.`;
    yield warning("quorum", meaning, `${advice} Collection also waits for replica moves.`, {
      cause,
    });
  }
  if (quorum.damagedRecords > 0) {
    const meaning = `${nodeId} has discarded ${counted(quorum.damagedRecords, "damaged quorum record")} since it started.`;
    yield warning("quorum", meaning, "Other replicas restore them. Check that node's disk.");
  }
}
