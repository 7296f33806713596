/** The JSON report that nodes exchange for clock synchronization, status and balancing. */

import { reasonOf } from "@titan/platform";
import { type Trouble, type TroubleValue, toTrouble } from "@titan/platform/status-sentences";
import type { HostStatus, RaftHost } from "@titan/raft";
import { z } from "zod";
import { encodeJson } from "../../model/json.js";
import { countsByNode, shardStatusSchema } from "../../shard/shard-replica.js";
import type { KeyMemory } from "./key-memory.js";
import { leaderReportSchema } from "./leader-report.js";
import type { ReplicaReconciler } from "./replica-reconciler.js";
import { transactionReportSchema } from "./transaction-report.js";

/** A `clock` report omits the expensive parts: findings, silent nodes and shards. */
export type ReportKind = "clock" | "all";

const count = z.int().min(0);
const quorumSchema = z.object({
  storeOpen: z.boolean(),
  keys: count,
  tombstones: count,
  hints: count,
  hintBytes: count,
  maxHintBytes: count,
  damagedRecords: count,
  comparisonOverdueMs: count,
  collectionStalledMs: count,
});
/** The disk space and memory that a node has left for new replicas and for splits. */
const roomSchema = z.object({
  /** Free disk space above `--min-free-bytes`; absent until it has been measured. */
  diskBytes: z.number().optional(),
  /** The memory used for keys, and its limit. It is absent with `--index disk`. */
  keyMemory: z.object({ usedBytes: z.number(), maxBytes: z.number() }).optional(),
  /** The live bytes of the node's store for quorum keyspaces. */
  quorumBytes: z.number().optional(),
});
/** Kinds are not checked, because a later release may add some. */
const troubleSchema = z.object({
  kind: z.string(),
  shard: count.optional(),
  reason: z.string().optional(),
  peer: z.string().optional(),
  meaning: z.string(),
});
const planSchema = z.object({
  kind: z.string(),
  reason: z.string().optional(),
  failure: z.string().optional(),
  meaning: z.string(),
});
const blockedWorkSchema = z.object({
  kinds: z.array(z.string()).readonly(),
  cause: z.string(),
  remedy: z.string(),
  remedyKind: z.string().optional(),
});
const activitySchema = z.object({
  plan: planSchema.optional(),
  stalls: z.array(z.object({ kind: z.string(), shard: count, meaning: z.string() })).readonly(),
  blocked: z.array(blockedWorkSchema).readonly(),
});
/** One node's report about itself. */
export const sentReportSchema = z.object({
  version: z.string(),
  /** The node's wall clock when it answered. */
  wallMs: z.number(),
  /** The highest feature level that its release supports. */
  featureLevel: count,
  /** The cluster's time according to the node. */
  time: z
    .object({ nowMs: z.number(), isAgreed: z.boolean(), reachedMs: z.number().optional() })
    .optional(),
  /** The epoch of its map. */
  epoch: count,
  /** Whether the node's map says that the node asking for the report has left the cluster. */
  hasAskerLeft: z.boolean(),
  /** A readable description of its balancer's activity; "" unless it leads the meta group. */
  balancer: z.string(),
  /** The same as values. */
  activity: activitySchema.optional(),
  /** The replicas that its audits found to differ from the majority. */
  divergent: z.array(z.object({ shard: count, node: count })).readonly(),
  /** The dropped keyspaces that still have keys in a shard that the node leads. */
  fullKeyspaces: z.array(count).readonly(),
  /** Named `troubles` in a {@link NodeReport}. */
  typedTroubles: z.array(troubleSchema).readonly(),
  /** Describes the divergent replicas that the node has kept on disk. They do not impair it. */
  keptReplicas: z.string().optional(),
  /** Its memory limit and its machine's memory. */
  memory: z.object({ maxBytes: count, machineBytes: count }).optional(),
  /** See `NodeCondition.takesLeaders`. */
  isFit: z.boolean().default(true),
  /** See `NodeCondition.avoidsLeading`. */
  avoidsLeading: z.string().optional(),
  /** See `RaftHost.blockedMs`. */
  blockedMs: z.number().optional(),
  /** See `starvation.ts`. */
  isStarved: z.boolean().optional(),
  /** Whether its replicas have outgrown its disk; see `outgrown-disk.ts`. */
  isOutgrown: z.boolean().optional(),
  /** Whether it has reached `--max-key-memory`. */
  isMemoryFull: z.boolean().optional(),
  /**
   * The bytes per second that clients may write. It is set only while the node is near
   * `--max-memory`.
   */
  writeRate: z.number().positive().optional(),
  /** Whether its disk is down to `--min-free-bytes`. */
  isDiskLow: z.boolean().optional(),
  /** The id of the key that it encrypts its data with, if it does. */
  keyId: count.optional(),
  /** The fields of `QuorumStatus` in cluster.proto. */
  quorum: quorumSchema.optional(),
  transactions: transactionReportSchema.optional(),
  room: roomSchema.optional(),
  leaders: leaderReportSchema.optional(),
  /** The peers that do not answer the node, each with the milliseconds since the node noticed. */
  silent: countsByNode.prefault([]),
  shards: z.array(shardStatusSchema).readonly(),
});

export const reportSchema = sentReportSchema.transform(({ typedTroubles, ...report }) => ({
  ...report,
  troubles: typedTroubles,
}));

export type NodeReport = Readonly<z.output<typeof reportSchema>>;

export const reportRequestSchema = z.object({ kind: z.enum(["clock", "all"]) });

export function encodeReport({ troubles, ...report }: NodeReport): Uint8Array {
  const shards = report.shards.map((shard) => ({ ...shard, lag: [...shard.lag] }));
  return encodeJson({ ...report, silent: [...report.silent], shards, typedTroubles: troubles });
}

/** @param keyMemory undefined with a disk index */
export function roomOf(
  freeBytes: number | undefined,
  { minFreeBytes }: { readonly minFreeBytes: number },
  keyMemory: Pick<KeyMemory, "usedBytes" | "maxBytes"> | undefined,
  quorumBytes: number | undefined,
): NodeReport["room"] {
  return {
    // JSON has no Infinity, which a file system without a limit reports.
    diskBytes:
      freeBytes === undefined
        ? undefined
        : Math.min(freeBytes, Number.MAX_SAFE_INTEGER) - minFreeBytes,
    keyMemory: keyMemory && { usedBytes: keyMemory.usedBytes, maxBytes: keyMemory.maxBytes },
    quorumBytes,
  };
}

/** Lists a node's problems. */
export function troublesOf(
  host: HostStatus | undefined,
  replicas: Pick<ReplicaReconciler, "replicas" | "unopened">,
  keyMemory: Pick<KeyMemory, "isFull">,
  isMapForked = false,
  disk?: Pick<RaftHost, "blockedMs" | "isLogSlow">,
): readonly Trouble[] {
  const troubles: TroubleValue[] = isMapForked ? [{ kind: "forked-map" }] : [];
  if (host?.isShortOfSpace === true) troubles.push({ kind: "full-disk" });
  else if (host?.isShortOfDescriptors === true) troubles.push({ kind: "no-descriptors" });
  const isShort = host?.isShortOfSpace === true || host?.isShortOfDescriptors === true;
  const isBlocked = (disk?.blockedMs ?? 0) > 0;
  // `titan doctor` takes the first trouble of a disk for the cause of the others.
  if (isBlocked) troubles.push({ kind: "cannot-write" });
  // A slow disk makes `titan doctor` fail, but a node that is unfit only for being blocked must not.
  const isSlow = isBlocked ? disk?.isLogSlow : host?.isFit === false;
  if (isSlow && !isShort && !isMapForked) troubles.push({ kind: "slow-disk" });
  if (keyMemory.isFull) troubles.push({ kind: "full-key-memory" });
  return [...troubles, ...replicaTroublesOf(replicas)].map(toTrouble);
}

function replicaTroublesOf(
  replicas: Pick<ReplicaReconciler, "replicas" | "unopened">,
): readonly TroubleValue[] {
  const troubles: TroubleValue[] = [];
  for (const { shard, damage, isForked } of replicas.replicas()) {
    if (isForked) troubles.push({ kind: "forked-replica", shard });
    else if (damage !== undefined) {
      const kind = damage.code === "STORE_FAILED" ? "stopped-replica" : "damaged-replica";
      troubles.push({ kind, shard, reason: damage.message });
    }
  }
  for (const [shard, failure] of replicas.unopened())
    troubles.push({ kind: "unopened-replica", shard, reason: reasonOf(failure) });
  return troubles;
}
