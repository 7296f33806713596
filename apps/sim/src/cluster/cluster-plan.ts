import type { NodeOptions } from "@titan/node";
import type { CompactionOptions, RaftHostOptions } from "@titan/raft";
import type { AgingPlan } from "../aging/workload.js";
import type { ProgressPlan } from "../progress/lasting-fault.js";
import type { RecoveryPlan } from "../recovery/plan.js";

export interface NodeLocation {
  /** An IP address, which several nodes may share. */
  readonly host: string;
  /** The node's `--zone`, or "" if it has none. */
  readonly zone: string;
}

/** The part of a scenario that configures nodes and clients. */
export interface ClusterPlan {
  readonly seed: number;
  readonly nodes: number;
  /** Where the first nodes run. By default, each has its own host and no zone. */
  readonly locations?: readonly NodeLocation[];
  /** Whether the nodes bootstrap the cluster together, or one does and the others join it. */
  readonly founding: "peers" | "join";
  /** Whether the faults begin during bootstrap. */
  readonly startsEarly: boolean;
  /** Whether the nodes begin on the last release. */
  readonly isUpgrade: boolean;
  /** Whether the run lasts for simulated hours, to expose clock drift and slow leaks. */
  readonly isLong: boolean;
  /**
   * Set if shards remember only this many named sessions, so that they keep evicting them. The workloads'
   * clients then have write IDs and wrong clocks.
   */
  readonly mostSessions?: number;
  /** Set if the workloads use a quorum keyspace. */
  readonly quorum?: {
    readonly sloppy: boolean;
    /** Whether copies of replication requests arrive after their tombstone was collected. */
    readonly hasLateCopies: boolean;
    readonly checksLoneNode: boolean;
    /** Whether a script replaces the workloads and faults. */
    readonly isScripted?: boolean;
  };
  /** Set if the workloads use cross-shard transactions. */
  readonly transactions?: {
    /** All clients run the same workload at these times, so that their calls collide. */
    readonly turns: readonly { readonly workload: string; readonly atMs: number }[];
    readonly stallRate: number;
    /** Whether copies of protocol messages reach the shards seconds later. */
    readonly hasLateCopies: boolean;
  };
  /** The names of the two collections, if the workload uses collections. */
  readonly collections?: readonly string[];
  /** Set if the operator splits shards. */
  readonly splits?: {
    readonly mostShards: number;
    readonly isAuto: boolean;
    /** Whether a script replaces the workloads and faults. */
    readonly isScripted?: boolean;
  };
  /** Set if the run takes snapshots and keeps a continuous backup. */
  readonly recovery?: RecoveryPlan;
  /** Set if a majority's disks are rolled back. */
  readonly rollback?: {
    /** Where the other nodes are while the majority starts again. */
    readonly minority: "down" | "isolated" | "restarting" | "up";
    /** How often the leaders change in the history that is lost. With 1, a term repeats. */
    readonly lostTerms: number;
    readonly losesKeyspace: boolean;
    /** How many keys the majority writes before it meets the others. */
    readonly newKeys: number;
  };
  /** Set if the run measures what grows with age. */
  readonly aging?: AgingPlan;
  /** Set if faults last, and the work has to go on beside them. */
  readonly progress?: ProgressPlan;
  /** Whether the run is an episode, which measures one build for a comparison with another. */
  readonly isEpisode?: boolean;
  /** Set if nodes choose their index mode at each start. */
  readonly diskIndex?: { readonly memtableEntries: number };
  readonly latencyMs: number;
  readonly settings: NodeOptions & { readonly shards: number; readonly replicationFactor: number };
  /**
   * The size of the value cache. It is always set, because the default cache is shared by all
   * stores of a real process.
   */
  readonly cacheBytes: number;
  readonly log: { readonly segmentBytes: number; readonly maxBatchBytes: number };
  readonly store: Partial<
    Record<"dataFileMaxBytes" | "imageTailRecords" | "imageCheckMs" | "memtableEntries", number>
  >;
  readonly ticks: RaftHostOptions;
  readonly compaction: CompactionOptions;
  readonly faults: readonly {
    readonly name: string;
    readonly atMs: number;
    readonly forMs: number;
  }[];
  /** Clients call mostly around these times, in ascending order. */
  readonly burstsMs: readonly number[];
}

/** Returns the plan of a cluster without faults, for runs that measure something. */
export function faultlessPlan(
  seed: number,
  nodes: number,
  settings: ClusterPlan["settings"],
): ClusterPlan {
  return {
    seed,
    nodes,
    founding: "peers",
    startsEarly: false,
    isUpgrade: false,
    isLong: false,
    latencyMs: 1,
    settings,
    cacheBytes: 0,
    log: { segmentBytes: 2 ** 20, maxBatchBytes: 2 ** 19 },
    store: {},
    ticks: {},
    compaction: {},
    faults: [],
    burstsMs: [],
  };
}
