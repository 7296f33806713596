/** Opens the replicas, the quorum store, their limits, and the reports about them. */

import { totalmem } from "node:os";
import type { RaftHost } from "@titan/raft";
import { started } from "../../model/kv/kv-error.js";
import { askTimeoutOf } from "../../model/settings/timing-settings.js";
import { type OpenQuorum, openQuorum } from "../../quorum/open-quorum.js";
import type { QuorumRepair } from "../../quorum/repair/quorum-repair.js";
import type { Quorum } from "../../quorum/replication/quorum.js";
import type { OpenShardReplica } from "../../shard/running-replica.js";
import type { Cluster } from "../admin/cluster.js";
import { KeyMemory } from "../control/key-memory.js";
import { LeaderReporter } from "../control/leader-report.js";
import type { MetaGroup } from "../control/meta-group.js";
import { type NodeReport, roomOf, troublesOf } from "../control/node-report.js";
import { NodeReports } from "../control/node-reports.js";
import { OutgrownDisk } from "../control/outgrown-disk.js";
import type { ReplicaReconciler } from "../control/replica-reconciler.js";
import { TransactionReporter } from "../control/transaction-report.js";
import { quorumLimits } from "../limits/quorum-limits.js";
import { QuorumUsage } from "../limits/quorum-usage.js";
import { Quotas } from "../limits/quotas.js";
import type { ShardClones } from "../split/shard-clones.js";
import { createGovernor } from "./node-memory.js";
import type { Network } from "./open-network.js";
import { openReplicas } from "./open-replicas.js";
import type { ClusterSetup } from "./setup.js";

export type Storage = OpenQuorum &
  Pick<
    Cluster,
    "replicas" | "reports" | "leaders" | "keyMemory" | "memory" | "quotas" | "transactions"
  > & { readonly clones: ShardClones };

interface StorageDeps {
  /** Undefined until the host has started. */
  readonly host: () => RaftHost | undefined;
  readonly meta: () => MetaGroup;
  /** The free disk space, as last measured by the Raft host. */
  readonly freeBytes: () => number | undefined;
  readonly workerFindings: () => Pick<NodeReport, "balancer" | "activity" | "divergent">;
  readonly onSealed: () => void;
}

export function openStorage(setup: ClusterSetup, shared: Network, deps: StorageDeps): Storage {
  const { settings, data, logger, onLeft } = setup;
  const { clock } = data.ports;
  const isMemoryFull = (shard: number): boolean => keyMemory.isFull || reports.hasFullPeer(shard);
  const isDiskLow = (): boolean => deps.host()?.status().isShortOfSpace ?? false;
  const outgrown = new OutgrownDisk(settings.replaceAfter === 0 ? Infinity : settings.replaceAfter);
  const limits = quorumLimits({
    clock,
    quotas: () => quotas,
    isMemoryFull: (storeKey) => isMemoryFull(quorum.placement.of(storeKey).shard),
    isDiskLow,
  });
  const opened: OpenQuorum = openQuorum(setup, {
    ...shared,
    ...limits,
    onRequest: (shard) => countRequest(replicas.replica(shard)),
    watchWrite: (write) => deps.host()?.watchWrite(write),
    isBlocked: () => shared.condition.blockedMs > 0,
    meta: deps.meta,
  });
  const { quorum } = opened;
  const { replicas, clones } = openReplicas(setup, shared, {
    host: () => started(deps.host()),
    reports: () => reports,
    quotas: () => quotas,
    isMemoryFull,
    onSealed: deps.onSealed,
    onDiskFull: () => outgrown.noteLackOfSpace(),
  });
  shared.condition.replicas = replicas;
  const hasDiskIndex = data.shard.store?.index === "disk";
  const stores = () =>
    hasDiskIndex
      ? []
      : [...replicas.replicas().map(({ split }) => split.memoryUse()), quorum.store.stats()];
  const keyMemory: KeyMemory = new KeyMemory(clock, stores, data.memory.keyBytes);
  const limitedMemory = hasDiskIndex ? undefined : keyMemory;
  const askMs = askTimeoutOf(settings.electionTimeout);
  const quorumUsage = new QuorumUsage(quorum);
  const quotas: Quotas = new Quotas({ ...shared, replicas, quorumUsage, askMs });
  const leaders = new LeaderReporter({ ...shared, replicas, cpuUsage: data.ports.cpuUsage });
  const transactions = new TransactionReporter({ clock, replicas, stats: setup.transactionStats });
  const reports: NodeReports = new NodeReports({
    ...shared,
    leaders,
    shards: () => replicas.replicas().map((replica) => statusOf(replica, opened.repair)),
    isMemoryFull: () => keyMemory.isFull,
    isDiskLow,
    writeRate: () => memory.writeRate,
    keys: data.keys,
    askMs,
    findings: () => ({
      ...findingsOf(deps, shared, replicas, keyMemory),
      memory: { maxBytes: data.memory.maxBytes, machineBytes: totalmem() },
      quorum: quorumReportOf(quorum, opened.repair),
      transactions: transactions.report(),
      isOutgrown: isOutgrown(outgrown, deps, data.log, replicas, quorum),
      room: roomOf(deps.freeBytes(), settings, limitedMemory, quorum.store.stats()?.liveBytes),
    }),
    onLeft,
    onSilence: () => shared.finder.look(),
  });
  const countReplicas = (): number => replicas.replicas().length;
  const memory: Cluster["memory"] = createGovernor(data, reports, countReplicas, logger);
  return { ...opened, replicas, clones, reports, leaders, keyMemory, memory, quotas, transactions };
}

/** The problems and balancer activity in this node's status report. */
function findingsOf(
  deps: StorageDeps,
  { map, condition }: Network,
  replicas: ReplicaReconciler,
  keyMemory: KeyMemory,
) {
  const { balancer, activity, divergent } = deps.workerFindings();
  const kept = replicas.keptDivergent().map((name) => `shards/${name}`);
  return {
    balancer,
    activity,
    troubles: troublesOf(deps.host()?.status(), replicas, keyMemory, map.isForked, deps.host()),
    keptReplicas: kept.join(", ") || undefined,
    isFit: condition.takesLeaders,
    // A node with a forked map has resigned, which Raft reports like a bad disk.
    avoidsLeading: map.isForked ? undefined : condition.avoidsLeading,
    divergent,
    fullKeyspaces: map.current.droppedKeyspaces.filter((keyspace) =>
      replicas.replicas().some((replica) => replica.isLeader && mayHaveKeyspace(replica, keyspace)),
    ),
  };
}

function countRequest(replica: OpenShardReplica | undefined): void {
  if (replica !== undefined) replica.requests += 1;
}

function isOutgrown(
  disk: OutgrownDisk,
  deps: StorageDeps,
  log: ClusterSetup["data"]["log"],
  replicas: ReplicaReconciler,
  quorum: Quorum,
): boolean {
  const host = deps.host();
  if (host?.status().isShortOfSpace === true) disk.noteLackOfSpace();
  return disk.isOutgrown(host?.blockedMs ?? 0, () => {
    const stores = [...replicas.replicas().map((one) => one.storeStats()), quorum.store.stats()];
    let capacityBytes = (deps.freeBytes() ?? 0) + log.stats().fileBytes;
    for (const stats of stores) capacityBytes += (stats?.liveBytes ?? 0) + (stats?.deadBytes ?? 0);
    return { replicas: replicas.replicas().length, capacityBytes };
  });
}

function statusOf(replica: OpenShardReplica, repair: QuorumRepair): NodeReport["shards"][number] {
  return { ...replica.status(), quorumRecords: repair.recordCount(replica.shard) };
}

function quorumReportOf(
  { parts, store, hints, stats }: Quorum,
  repair: QuorumRepair,
): NodeReport["quorum"] {
  if (parts.map.current.quorumFence === undefined) return undefined;
  const { records, tombstones, sinceComparedMs, intervalMs } = repair.stats;
  return {
    storeOpen: store.isOpen,
    keys: Math.max(0, records - tombstones),
    tombstones: Math.max(0, tombstones),
    hints: Math.max(0, hints.count),
    hintBytes: Math.max(0, hints.bytes),
    maxHintBytes: hints.maxBytes,
    damagedRecords: stats.damagedRecords,
    comparisonOverdueMs: Math.max(0, Math.floor(sinceComparedMs - intervalMs)),
    collectionStalledMs: Math.floor(repair.stall?.ms ?? 0),
  };
}

/**
 * Whether a replica may have keys of the keyspace. If its store cannot be read, assume that it
 * does.
 */
function mayHaveKeyspace(replica: OpenShardReplica, keyspace: number): boolean {
  try {
    return replica.hasKeyspace(keyspace);
  } catch {
    return true;
  }
}
