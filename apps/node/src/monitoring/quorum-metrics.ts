/** Metrics of quorum keyspaces. They have no series until the cluster has such a keyspace. */

import type { Cluster } from "../cluster/admin/cluster.js";
import type { Sampler } from "./sampler.js";

function quorumFiguresOf({ map, quorum, repair }: Cluster) {
  if (map.current.quorumFence === undefined) return undefined;
  const { stats: calls, hints } = quorum;
  const keys = repair.keysByShard();
  return { calls, hints, keys, repair: repair.stats, stalledMs: repair.stall?.ms ?? 0 };
}

type QuorumFigures = NonNullable<ReturnType<typeof quorumFiguresOf>>;

export function declareQuorum(cluster: Sampler<Cluster>): void {
  const sampler = cluster.part(quorumFiguresOf);
  const add = (name: string, help: string, read: (figures: QuorumFigures) => number): void =>
    sampler.one(`titan_quorum_${name}`, help, read);
  sampler.by("shard", "titan_quorum_keys", "Quorum keys in this replica.", ({ keys }) => keys);
  add("reads_total", "Quorum reads that clients sent to this node.", ({ calls }) => calls.reads);
  add("writes_total", "Quorum writes that clients sent to this node.", ({ calls }) => calls.writes);
  add("failures_total", "Operations that missed their quorum.", ({ calls }) => calls.failedQuorums);
  add("read_repairs_total", "Replicas repaired by reads.", ({ calls }) => calls.readRepairs);
  add(
    "conflicted_reads_total",
    "Reads of a key that found several siblings.",
    ({ calls }) => calls.conflictedReads,
  );
  add("siblings_total", "Siblings that those reads found.", ({ calls }) => calls.siblingsRead);
  add("damaged_records_total", "Damaged records discarded.", ({ calls }) => calls.damagedRecords);
  add("hints", "Hints waiting for delivery.", ({ hints }) => hints.count);
  add("hint_bytes", "Size of the waiting hints.", ({ hints }) => hints.bytes);
  add("hint_limit_bytes", "The value of --max-hint-bytes.", ({ hints }) => hints.maxBytes);
  add("hints_stored_total", "Hints stored.", ({ calls }) => calls.hintsStored);
  add("hints_delivered_total", "Hints delivered.", ({ calls }) => calls.hintsDelivered);
  add("hints_refused_total", "Hints that could not be stored.", ({ calls }) => calls.hintsRefused);
  add("comparisons_total", "Hash tree comparisons completed.", ({ repair }) => repair.comparisons);
  add(
    "comparison_age_seconds",
    "Time since this node compared its data with all other replicas.",
    ({ repair }) => repair.sinceComparedMs / 1000,
  );
  add(
    "repair_interval_seconds",
    "The value of --repair-interval.",
    ({ repair }) => repair.intervalMs / 1000,
  );
  add(
    "repaired_records_total",
    "Local records updated by anti-entropy and moves.",
    ({ repair }) => repair.recordsRepaired,
  );
  add("repair_sent_bytes_total", "Traffic of background repair.", ({ repair }) => repair.bytesSent);
  add("repair_failures_total", "Repair steps that failed.", ({ repair }) => repair.failures);
  add("misplaced_records", "Records to hand over.", ({ repair }) => repair.misplacedRecords);
  add("tombstones", "Deleted keys that are still stored.", ({ repair }) => repair.tombstones);
  add(
    "tombstones_collected_total",
    "Tombstones removed.",
    ({ repair }) => repair.tombstonesCollected,
  );
  add(
    "collection_stalled_seconds",
    "On the meta leader, how long tombstone collection has been blocked.",
    ({ stalledMs }) => stalledMs / 1000,
  );
}
