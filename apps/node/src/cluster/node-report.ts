/** What nodes tell each other of how they are, in JSON: for clocks, for status, for balancing. */
import { z } from "zod";
import type { ShardStatus } from "../shard/shard-replica.js";
import type { ToldTime } from "./time/cluster-clock.js";

export interface DivergentReplica {
  readonly shard: number;
  readonly node: number;
}

/** `clock`: only what costs nothing. */
export type ReportKind = "clock" | "all";

export interface NodeReport {
  readonly version: string;
  /** Its wall clock when it answered. */
  readonly wallMs: number;
  /** The highest that its release knows; see `feature-level.ts`. */
  readonly featureLevel: number;
  /** The cluster's time as it knows it; undefined from a node of an older release. */
  readonly time?: ToldTime | undefined;
  /** Of the map that it has. */
  readonly epoch: number;
  /** Whether its map says that the asking node has left the cluster. */
  readonly hasAskerLeft: boolean;
  /** What the balancer does, for people; "" when it is not in charge, and with `clock`. */
  readonly balancer: string;
  /** Replicas that its audits found to differ from the majority: none with `clock`. */
  readonly divergent: readonly DivergentReplica[];
  /** Dropped keyspaces of which shards that it leads have keys yet; none with `clock`. */
  readonly fullKeyspaces: readonly number[];
  /** What keeps it from doing all that it should, for people: none with `clock`. */
  readonly troubles: readonly string[];
  /** Whether its disk has room, answers in time and has lost no replica, so that it may lead. */
  readonly isFit: boolean;
  /** Whether its keys take all the memory that they may; undefined from a node of an older release. */
  readonly isMemoryFull?: boolean | undefined;
  /** Whether its disk is down to `--min-free-bytes`; undefined from a node of an older release. */
  readonly isDiskLow?: boolean | undefined;
  /** The id of the key that it encrypts its data with, if it does. */
  readonly keyId?: number | undefined;
  /** Nodes that do not answer it, with the milliseconds since it noticed: none with `clock`. */
  readonly silent: ReadonlyMap<number, number>;
  /** Its replicas; none with `clock`. */
  readonly shards: readonly ShardStatus[];
}

const count = z.int().min(0);
const shardSchema = z.object({
  shard: count,
  role: z.enum(["leader", "follower", "candidate", "learner"]),
  leader: count.optional(),
  term: count,
  commitIndex: count,
  appliedIndex: count,
  keys: count,
  liveBytes: count,
  deadBytes: count,
  dataFiles: count,
  voters: z.array(count),
  votersOutgoing: z.array(count),
  learners: z.array(count),
  lag: z.array(z.tuple([count, count])).transform((entries) => new Map(entries)),
});
const reportSchema = z.object({
  version: z.string(),
  wallMs: z.number(),
  // Nodes of level 0 do not say it.
  featureLevel: count.default(0),
  time: z.object({ nowMs: z.number(), isAgreed: z.boolean() }).optional(),
  epoch: count,
  hasAskerLeft: z.boolean(),
  balancer: z.string(),
  divergent: z.array(z.object({ shard: count, node: count })),
  fullKeyspaces: z.array(count),
  // Nodes of the first release say none of these.
  troubles: z.array(z.string()).default([]),
  isFit: z.boolean().default(true),
  isMemoryFull: z.boolean().optional(),
  isDiskLow: z.boolean().optional(),
  keyId: count.optional(),
  silent: z
    .array(z.tuple([count, count]))
    .default([])
    .transform((entries) => new Map(entries)),
  shards: z.array(shardSchema.transform((shard) => ({ ...shard, leader: shard.leader }))),
}) satisfies z.ZodType<NodeReport>;
const requestSchema = z.object({ kind: z.enum(["clock", "all"]) });

export function encodeReportRequest(kind: ReportKind): Uint8Array {
  return Buffer.from(JSON.stringify({ kind }));
}

/** @throws Error (zod's, or JSON's) */
export function decodeReportRequest(bytes: Uint8Array): ReportKind {
  return requestSchema.parse(JSON.parse(Buffer.from(bytes).toString("utf8"))).kind;
}

export function encodeReport(report: NodeReport): Uint8Array {
  const shards = report.shards.map((shard) => ({ ...shard, lag: [...shard.lag] }));
  return Buffer.from(JSON.stringify({ ...report, silent: [...report.silent], shards }));
}

/** @throws Error (zod's, or JSON's) */
export function decodeReport(bytes: Uint8Array): NodeReport {
  return reportSchema.parse(JSON.parse(Buffer.from(bytes).toString("utf8")));
}
