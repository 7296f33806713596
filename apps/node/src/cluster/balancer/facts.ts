/** The balancer's input (the state of the cluster) and its output (steps and plans). */

import type { ClusterMap } from "../../model/map/cluster-map.js";
import type { LeaderPlacement } from "../../model/map/leader-order.js";
import type { ShardStatus } from "../../shard/shard-replica.js";
import type { LeaderReport } from "../control/leader-report.js";
import type { TransferFacts } from "./quorum-gates.js";
import type { SplitReport } from "./split-obstacles.js";

/**
 * A shard's Raft group, as its leader sees it. `votersOutgoing` is empty except during joint
 * consensus.
 */
export interface ShardFacts
  extends Pick<ShardStatus, "voters" | "votersOutgoing" | "learners" | "lag">,
    Pick<ShardStatus, "generation" | "isSealed" | "isTrimming" | "splitProblem"> {
  readonly leader: number;
}

/** The cluster at one moment, as the meta leader sees it. */
export interface ClusterFacts extends TransferFacts {
  /** Nodes whose votes the meta group counts. @default none */
  readonly metaVoters?: readonly number[];
  readonly map: ClusterMap;
  /** The state of each shard, by shard number. A shard is missing if its leader did not answer. */
  readonly shards: ReadonlyMap<number, ShardFacts>;
  /** Numbers of the nodes that answer, without those that `BlockedNodes` counts as silent. */
  readonly reachable: ReadonlySet<number>;
  /** How long each silent node has been unreachable for a majority of the responding nodes. */
  readonly silentMs: ReadonlyMap<number, number>;
  /**
   * Like `silentMs`, but for a majority of all members. Removing a node requires this stricter
   * measure. @default `silentMs`
   */
  readonly confirmedSilentMs?: ReadonlyMap<number, number>;
  /**
   * The highest feature level that all nodes support; undefined while any node does not respond.
   */
  readonly commonLevel: number | undefined;
  /** The nodes that should not lead, because their disks are full or slow. @default none */
  readonly unfit?: ReadonlySet<number>;
  /**
   * The shards that are being moved to a node that has not opened its replica yet. @default none
   */
  readonly unopened?: ReadonlySet<number>;
  /** How leaders are distributed over the nodes. @default "even" */
  readonly placement?: LeaderPlacement;
  /** Each node's load report, by node number. */
  readonly leaderReports?: ReadonlyMap<number, LeaderReport | undefined>;
  /**
   * Each node's report, by node number, for deciding on splits and copies. @default none, so that
   * nothing is split
   */
  readonly reports?: ReadonlyMap<number, SplitReport>;
  /** The copies that the reports of free disk space may not include yet. @default none */
  readonly recentCopies?: readonly Move[];
  /** Whether silent nodes must not be removed yet; see `RemovalDelay`. @default false */
  readonly defersRemoval?: boolean;
  /**
   * The reason why the next split is delayed after the last one was cancelled, if it is delayed.
   */
  readonly splitBackoff?: string | undefined;
  /** The shards whose leader was changed so recently that they are left alone. */
  readonly settling: ReadonlySet<number>;
  /**
   * The shards whose moves or splits have stalled. Other work does not wait for them. @default none
   */
  readonly stalled?: ReadonlySet<number>;
  /** The stalled shards that are waiting to retry a step, each with the reason that it failed. */
  readonly postponed?: ReadonlyMap<number, string>;
}

/** A change of a shard's leader. */
export interface Transfer {
  readonly shard: number;
  readonly from: number;
  readonly to: number;
}

/** A change of a shard's replicas. */
export interface Move {
  readonly shard: number;
  readonly add: number | undefined;
  readonly remove: number | undefined;
}

interface MemberStep<Type> extends Move {
  readonly type: Type;
}

/** One action of the balancer. Each is idempotent. */
export type Step =
  /** These change the cluster map. */
  | MemberStep<"begin-move">
  | { readonly type: "finish-move"; readonly shard: number; readonly replicas: readonly number[] }
  | { readonly type: "prefer"; readonly shard: number; readonly replicas: readonly number[] }
  | { readonly type: "begin-split"; readonly shard: number }
  | { readonly type: "grow-shards"; readonly target: number; readonly reason: string }
  | { readonly type: "drain"; readonly node: number }
  | { readonly type: "mark-left"; readonly node: number }
  /** Raises the cluster's feature level to one that every node supports. */
  | { readonly type: "raise-feature-level"; readonly level: number }
  /** These change a shard's group. */
  | { readonly type: "add-learner"; readonly shard: number; readonly node: number }
  | MemberStep<"change-voters">
  | {
      readonly type: "transfer-leaders";
      readonly reason: string;
      readonly transfers: readonly Transfer[];
    }
  | { readonly type: "transfer-leader"; readonly shard: number; readonly to: number };

/** The next step, or the reason for waiting. */
export type Plan =
  /** `more` holds steps for other shards that can be performed without a new poll. */
  | { readonly type: "step"; readonly step: Step; readonly more?: readonly Step[] }
  /** `isSplitObstacle` is set if `reason` keeps the cluster from growing until it is resolved. */
  | { readonly type: "wait"; readonly reason: string; readonly isSplitObstacle?: true }
  /** Everything is where it should be. */
  | { readonly type: "even" };

export interface PlanOptions {
  /** A learner that is at most this many entries behind counts as caught up. */
  readonly caughtUpLag: number;
  /** Milliseconds after which a node that does not answer is replaced. Infinity: never. */
  readonly replaceAfterMs: number;
}
