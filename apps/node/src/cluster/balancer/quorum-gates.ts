/**
 * Delays replica moves and node departures until the data of quorum keyspaces has been transferred.
 * Raft does not replicate that data, so it is copied separately.
 */

import { type ClusterMap, hasReplicas, nodeOf } from "../../model/map/cluster-map.js";
import type { QuorumTransfers } from "../../quorum/repair/transfers.js";

export interface TransferFacts {
  readonly map: ClusterMap;
  /** Absent in a cluster without quorum keyspaces. */
  readonly quorumTransfers?: QuorumTransfers | undefined;
}

const UNCHECKED = "checking the transfer of quorum data";

export function hasQuorumKeyspaces({ keyspaces }: ClusterMap): boolean {
  return keyspaces.some(({ quorum }) => quorum !== undefined);
}

/** Returns the reason why a moving shard's voters may not change yet, or undefined if they may. */
export function pendingCopy(
  { map, quorumTransfers: transfers }: TransferFacts,
  shard: number,
): string | undefined {
  if (!hasQuorumKeyspaces(map)) return undefined;
  const isChecked = transfers?.epoch === map.epoch && transfers.copies.has(shard);
  return isChecked ? transfers.copies.get(shard) : UNCHECKED;
}

/**
 * Like `pendingHandover`, but returns undefined unless the node is draining and has no replicas
 * left.
 */
export function awaitedHandover(facts: TransferFacts, node: number): string | undefined {
  const isEmptied = nodeOf(facts.map, node)?.state === "draining" && !hasReplicas(facts.map, node);
  return isEmptied ? pendingHandover(facts, node) : undefined;
}

/**
 * Returns the reason why a draining node may not leave yet, or undefined if it may. Until it has
 * handed over its quorum data, it may have the only copy of an acknowledged write.
 */
export function pendingHandover(
  { map, quorumTransfers: transfers }: TransferFacts,
  node: number,
): string | undefined {
  if (!hasQuorumKeyspaces(map) || nodeOf(map, node)?.isForced === true) return undefined;
  const isChecked = transfers?.epoch === map.epoch && transfers.departures.has(node);
  return isChecked ? transfers.departures.get(node) : UNCHECKED;
}
