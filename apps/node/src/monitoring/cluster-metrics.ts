/** Metrics that are read from a node's replicas and its view of the cluster. No peer is asked. */

import type { Cluster } from "../cluster/admin/cluster.js";
import { indexTotals } from "../cluster/admin/index-totals.js";
import { HEALTH_STATES } from "../cluster/control/gossip/swim.js";
import { featureLevelOf } from "../model/map/feature-level.js";
import { SPLIT_REASONS } from "../model/map/splits.js";
import type { ShardStatus } from "../shard/shard-replica.js";
import type { StoreStats } from "../shard/store/shard-store.js";
import { declareBackups } from "./backup-metrics.js";
import { runningTotal, type Sampler } from "./sampler.js";

export function declareCluster(add: Sampler<Cluster>): void {
  const stores = add.part(storesOf);
  declareMembers(add);
  declareSplits(add);
  declareBackups(add);
  declareDetector(add);
  declareWork(add);
  declareShards(add.part(({ replicas }) => replicas.replicas().map((one) => one.status())));
  declareStores(stores);
  declareMemory(add);
  declareIndexes(stores);
}

function declareMembers(add: Sampler<Cluster>): void {
  const peers = ({ map, self }: Cluster) =>
    map.current.nodes.filter(({ number, state }) => number !== self && state !== "left");
  add.by("state", "titan_cluster_nodes", "Nodes that are active or draining.", ({ map }) =>
    ["active", "draining"].map((state) => [
      state,
      map.current.nodes.filter((node) => node.state === state).length,
    ]),
  );
  add.one("titan_cluster_shards", "Shards of the cluster.", ({ map }) => map.current.shards.length);
  add.one(
    "titan_cluster_shards_under_replicated",
    "Shards that have too few replicas on the nodes that this node reaches and that can write.",
    ({ map, calls, reports }) => {
      const { shards, nodes, replicationFactor } = map.current;
      // Nodes that have left are counted too, so fewer replicas are expected only in a cluster that
      // has always been small.
      const wanted = Math.min(replicationFactor, nodes.length);
      const works = (node: number): boolean => calls.isReachable(node) && !reports.isBlocked(node);
      const live = shards.map(({ replicas }) => replicas.filter(works));
      return live.filter(({ length }) => length < wanted).length;
    },
  );
  add.one("titan_cluster_feature_level", "The active feature level.", ({ map }) =>
    featureLevelOf(map.current),
  );
  add.one(
    "titan_meta_has_leader",
    "1 if this node knows a leader of the meta group.",
    ({ meta }) => meta.leader !== undefined,
  );
  add.by(
    "peer",
    "titan_peer_up",
    "1 if this node is connected to the peer and it responds.",
    (cluster) => peers(cluster).map(({ id, number }) => [id, cluster.calls.isReachable(number)]),
  );
  add.by(
    "peer",
    "titan_peer_clock_offset_seconds",
    "How far the peer's clock is ahead.",
    (cluster) =>
      peers(cluster).map(({ id, number }) => [
        id,
        (cluster.wallClocks.offsetOf(number) ?? 0) / 1000,
      ]),
  );
  add.by("event", "titan_peer_calls_total", "Calls sent, served or refused.", ({ calls }) => [
    ["sent", calls.stats.callsSent],
    ["served", calls.stats.callsServed],
    ["refused", calls.stats.callsRefused],
  ]);
}

function declareSplits(add: Sampler<Cluster>): void {
  add.one(
    "titan_cluster_shards_target",
    "The number of shards that the cluster is growing to, or else has.",
    ({ map: { current } }) => current.growth?.target ?? current.shards.length,
  );
  add.one(
    "titan_cluster_auto_split",
    "1 if shards are split automatically.",
    ({ map }) => map.current.isAutoSplit === true,
  );
  add.by("reason", "titan_cluster_splits", "Splits in the cluster's life.", ({ map }) =>
    SPLIT_REASONS.map((reason) => [
      reason,
      map.current.shards.filter(({ origin }) => origin?.reason === reason).length,
    ]),
  );
  add.by(
    "shard",
    "titan_shard_splitting",
    "1 while the shard is being split, until this replica serves again.",
    ({ map, replicas }) =>
      replicas
        .replicas()
        .map((replica) => [
          replica.shard,
          map.current.shards[replica.shard]?.split !== undefined ||
            replica.status().isSealed === true,
        ]),
  );
}

function declareDetector(add: Sampler<Cluster>): void {
  add.by(
    "health",
    "titan_members",
    "Nodes that are alive, suspect or dead.",
    ({ map, detector }) => {
      const all = map.current.nodes.map(({ number }) => detector.statusOf(number)?.health);
      return HEALTH_STATES.map((health) => [health, all.filter((one) => one === health).length]);
    },
  );
  add.by(
    "event",
    "titan_gossip_events_total",
    "Probes, refuted suspicions and stalls of this node's failure detector.",
    ({ detector: { stats } }) => [
      ["probe", stats.probes],
      ["indirect_probe", stats.indirectProbes],
      ["failed_probe", stats.failedProbes],
      ["refutation", stats.refutations],
      ["stall", stats.stalls],
    ],
  );
}

function declareWork(add: Sampler<Cluster>): void {
  add.one(
    "titan_cpu_utilization",
    "Recent CPU use, from 0 to 1, of the main thread or of the CPU limit if that is higher.",
    ({ leaders }) => leaders.report().utilization,
  );
  add.one(
    "titan_balancer_paused",
    "1 if the balancer is paused.",
    ({ map }) => map.current.isBalancerPaused,
  );
  add.one(
    "titan_balancer_moves",
    "Shards that are being moved.",
    ({ map }) => map.current.shards.filter(({ move }) => move !== undefined).length,
  );
  add.one(
    "titan_balancer_steps_total",
    "Steps since this node became the balancer.",
    ({ balancer }) => balancer.status().steps,
  );
  add.one("titan_balancer_failing", "1 if the latest step failed.", ({ balancer }) => {
    const { isInCharge, failure } = balancer.status();
    return isInCharge && failure !== undefined;
  });
  add.one(
    "titan_replicas_damaged",
    "Local replicas that are damaged or cannot be opened.",
    ({ replicas }) =>
      replicas.replicas().filter(({ damage }) => damage !== undefined).length +
      [...replicas.unopened()].length,
  );
  add.one(
    "titan_replicas_divergent",
    "Replicas that this node's audits found to differ from the majority.",
    ({ auditor }) => auditor.divergent.length,
  );
  add.one(
    "titan_raft_groups_failed",
    "Groups that have stopped on this node.",
    ({ host }) => host.status().failedGroups,
  );
  add.one(
    "titan_disk_blocked_seconds",
    "How long this node has been unable to write; 0 below five seconds.",
    ({ host }) => host.blockedMs / 1000,
  );
  add.one(
    "titan_key_memory_bytes",
    "Memory used by the key index; 0 with --index disk.",
    ({ keyMemory }) => keyMemory.usedBytes,
  );
  add.one(
    "titan_key_memory_limit_bytes",
    "The value of --max-key-memory.",
    ({ keyMemory }) => keyMemory.maxBytes,
  );
}

function declareShards(add: Sampler<ShardStatus[]>): void {
  const each = (name: string, help: string, read: (status: ShardStatus) => number | boolean) =>
    add.by("shard", name, help, (all) => all.map((status) => [status.shard, read(status)]));
  each("titan_shard_has_leader", "1 if a leader is known.", ({ leader }) => leader !== undefined);
  each("titan_shard_is_leader", "1 if this node is the leader.", ({ role }) => role === "leader");
  each("titan_shard_applied_index", "The last entry applied.", (shard) => shard.appliedIndex);
  each(
    "titan_shard_unapplied_entries",
    "Entries that are committed and not yet applied.",
    (shard) => Math.max(0, shard.commitIndex - shard.appliedIndex),
  );
  each("titan_shard_lag_entries", "On the leader, how far the slowest voter is behind.", (shard) =>
    shard.role === "leader" ? Math.max(0, ...shard.voters.map((id) => shard.lag.get(id) ?? 0)) : 0,
  );
  each(
    "titan_shard_trimming",
    "1 while this replica has keys that a split gave to another shard.",
    ({ isTrimming }) => isTrimming === true,
  );
  each("titan_shard_keys", "Keys in this replica.", ({ keys }) => keys);
}

type QuotaUse = ReturnType<Cluster["quotas"]["list"]>[number];

/** @param hidesNames whether to label each keyspace with its number, such as `#3` */
export function quotasOf({ quotas, map }: Cluster, hidesNames: boolean): QuotaUse[] {
  if (!hidesNames) return quotas.list();
  const numbers = new Map(map.current.keyspaces.map(({ name, number }) => [name, number]));
  return quotas.list().map((use) => ({ ...use, keyspace: `#${numbers.get(use.keyspace) ?? ""}` }));
}

/** Only keyspaces with a quota are counted. A limit of 0 means none, and has no series. */
export function declareQuotas(add: Sampler<QuotaUse[]>): void {
  const each = (name: string, help: string, read: (quota: QuotaUse) => number | undefined) =>
    add.by("keyspace", name, help, (all) => all.map((quota) => [quota.keyspace, read(quota)]));
  each("titan_keyspace_used_bytes", "Size of a keyspace with a quota.", (one) => one.usedBytes);
  each("titan_keyspace_used_keys", "Keys of a keyspace with a quota.", (one) => one.usedKeys);
  each("titan_keyspace_quota_bytes", "The byte quota.", (one) => one.maxBytes || undefined);
  each("titan_keyspace_quota_keys", "The key quota.", (one) => one.maxKeys || undefined);
}

type Stores = readonly (readonly [replica: object, stats: StoreStats | undefined])[];
type StoreFigure = (stats: StoreStats) => number;

function storesOf({ replicas, quorum }: Cluster): Stores {
  const shards = replicas.replicas().map((replica) => [replica, replica.storeStats()] as const);
  return [...shards, [quorum, quorum.store.stats()]];
}

function declareStores(add: Sampler<Stores>): void {
  const sum = (name: string, help: string, read: StoreFigure) =>
    add.one(name, help, (all) => all.reduce((so, [, stats]) => so + (stats ? read(stats) : 0), 0));
  const count = (name: string, help: string, read: StoreFigure) =>
    add.one(name, help, runningTotal(read));
  sum("titan_store_live_bytes", "Current records on disk.", (stats) => stats.liveBytes);
  sum("titan_store_dead_bytes", "Space that merges can reclaim.", (stats) => stats.deadBytes);
  sum("titan_store_files", "Data files.", ({ files }) => files.length);
  count("titan_store_written_bytes_total", "Records written.", ({ writes }) => writes.bytes);
  sum("titan_store_cache_bytes", "Values in the cache.", ({ cache }) => cache.bytes);
  count("titan_store_cache_hits_total", "Reads from the cache.", ({ cache }) => cache.hits);
  count("titan_store_cache_misses_total", "Reads from disk.", ({ cache }) => cache.misses);
  sum("titan_merges_running", "Stores that are merging.", ({ merge }) => Number(merge.isRunning));
  count("titan_merge_steps_total", "Merge steps completed.", ({ merge }) => merge.completedSteps);
  count("titan_merge_failures_total", "Merge steps aborted.", ({ merge }) => merge.failedSteps);
  count("titan_merge_reclaimed_bytes_total", "Space freed.", ({ merge }) => merge.bytesReclaimed);
}

function declareMemory(add: Sampler<Cluster>): void {
  add.one(
    "titan_memory_limit_bytes",
    "The value of --max-memory.",
    ({ memory }) => memory.maxBytes,
  );
  add.one(
    "titan_memory_cache_ratio",
    "The share of their configured sizes that the caches may use.",
    ({ memory }) => memory.cacheShare,
  );
  add.one(
    "titan_memory_throttling",
    "1 while this node's memory use limits the write rate.",
    ({ memory }) => memory.writeRate !== undefined,
  );
  add.by(
    "event",
    "titan_memory_throttled_writes_total",
    "Writes delayed or rejected because a node is near --max-memory.",
    ({ memory }) => [
      ["delayed", memory.delayedWrites],
      ["rejected", memory.rejectedWrites],
    ],
  );
}

function declareIndexes(add: Sampler<Stores>): void {
  const totals = (all: Stores) => indexTotals(all.map(([, stats]) => stats));
  for (const [name, help, field] of [
    ["titan_index_memory_bytes", "Memtables and cached blocks of the disk index.", "memoryBytes"],
    ["titan_index_memory_limit_bytes", "The current budget of the disk index.", "maxMemoryBytes"],
    ["titan_index_backlog_bytes", "Runs that are due for compaction.", "compactionBacklogBytes"],
  ] as const)
    add.one(name, help, (all) => totals(all)?.[field] ?? 0);
  for (const [name, help, field] of [
    ["titan_index_runs", "Sorted runs of the disk index.", "runs"],
    ["titan_index_disk_bytes", "Size of the disk index.", "bytes"],
  ] as const)
    add.by("level", name, help, (all) => {
      const [first, ...deeper] = totals(all)?.levels ?? [];
      return [first, ...deeper].map((level, at) => [at, level?.[field] ?? 0]);
    });
  for (const [name, help, field] of [
    ["titan_index_flushes_total", "Memtables written to disk.", "flushes"],
    ["titan_index_compactions_total", "Compaction steps completed.", "compactions"],
    ["titan_index_write_stalls_total", "Waits for a flush or compaction.", "writeStalls"],
    ["titan_index_cache_hits_total", "Index blocks found in the cache.", "cacheHits"],
    ["titan_index_cache_misses_total", "Index blocks read from disk.", "cacheMisses"],
    ["titan_index_filter_negatives_total", "Reads that a filter avoided.", "filterNegatives"],
    [
      "titan_index_filter_false_positives_total",
      "Reads that a filter failed to avoid.",
      "filterFalsePositives",
    ],
  ] as const)
    add.one(
      name,
      help,
      runningTotal(({ index }) => index?.[field] ?? 0),
    );
}
