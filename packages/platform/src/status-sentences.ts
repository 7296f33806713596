/** The typed values of a cluster's status, and their sentences. */

/** What a node has found wrong with itself. */
export type TroubleValue =
  | { readonly kind: keyof typeof NODE_TROUBLES }
  | { readonly kind: "forked-replica"; readonly shard: number }
  | {
      readonly kind: "damaged-replica" | "stopped-replica" | "unopened-replica";
      readonly shard: number;
      readonly reason: string;
    }
  | { readonly kind: "missing-key"; readonly peer: string }
  | { readonly kind: "old-peer"; readonly peer: string };

/** Something that impairs a node. */
export interface Trouble {
  /** A stable name. Later releases may add kinds. */
  readonly kind: TroubleValue["kind"];
  /** The shard, if one replica is concerned. */
  readonly shard?: number;
  /** The error of a damaged, stopped or unopened replica, as prose. */
  readonly reason?: string;
  /** The id of the other node that is concerned. */
  readonly peer?: string;
  /** The whole trouble, as prose. */
  readonly meaning: string;
}

/** What the balancer does next. */
export interface BalancerPlan {
  /** A stable name. Later releases may add kinds. */
  readonly kind: "in-place" | "checking" | "step" | "wait" | "cannot-split";
  /** What a `"wait"` or a `"cannot-split"` waits for, as prose. */
  readonly reason?: string;
  /** Why the last step failed, as prose. */
  readonly failure?: string;
  /** The whole plan, as prose. */
  readonly meaning: string;
}

/** A move or a split that makes no progress. */
export interface Stall {
  /** A stable name. Later releases may add kinds. */
  readonly kind: "move" | "split";
  readonly shard: number;
  /** The shard and what it waits for, as prose. */
  readonly meaning: string;
}

/** Work that waits for a silent or full node. */
export interface BlockedWork {
  /** Stable names of the work that waits. Later releases may add kinds. */
  readonly kinds: readonly (
    | "lost-majority"
    | "rebuild"
    | "drain"
    | "remove-node"
    | "raise-replication"
    | "lower-replication"
    | "rebalance"
    | "split"
    | "meta-vote"
    | "feature-level"
    | "keyspace-cleanup"
    | "tombstones"
    | "hints"
    | "sloppy-backup"
  )[];
  /** What waits, and for what, as prose. */
  readonly cause: string;
  /** What an operator can do, as prose. */
  readonly remedy: string;
  /** Set if the first remedy is to restart a node, or to repair its disk. */
  readonly remedyKind?: "restart" | "repair";
}

export interface BalancerActivity {
  /** Absent if the balancer's node did not answer, or if it only waits for stalled work. */
  readonly plan?: BalancerPlan;
  readonly stalls: readonly Stall[];
  readonly blocked: readonly BlockedWork[];
}

const NODE_TROUBLES = {
  "forked-map": "the cluster map has a forked history on this node",
  "full-disk":
    "its disk is full (free space is below --min-free-bytes): reads and deletes still work",
  "no-descriptors": "it is out of file descriptors: raise its open file limit (ulimit -n)",
  "cannot-write": "it cannot write, so its replicas store nothing new",
  "slow-disk": "its disk is slow, so it leads only groups that have no other leader",
  "full-key-memory": "its key memory is at the limit (--max-key-memory): new keys are rejected",
} as const;

/** Adds the sentence to a value. */
export function toTrouble(value: TroubleValue): Trouble {
  return { ...value, meaning: formatTrouble(value) };
}

function formatTrouble(value: TroubleValue): string {
  if (value.kind === "missing-key") {
    return `it lacks the encryption key of node ${value.peer}, and cannot receive replicas from it: add that key to its --encryption-key-file`;
  }
  if (value.kind === "old-peer") {
    return `it refuses node ${value.peer}, which runs an earlier release: upgrade that node`;
  }
  if (!("shard" in value)) return NODE_TROUBLES[value.kind];
  const shard = `shard ${value.shard}`;
  if (value.kind === "forked-replica") return `${shard} has a forked history on this node`;
  const problem = value.kind === "unopened-replica" ? "cannot be opened" : "is damaged";
  return `${shard} ${problem} on this node: ${value.reason}`;
}

/** Describes the plan and the stalls in one line. */
export function formatProgress({ plan, stalls }: Omit<BalancerActivity, "blocked">): string {
  const stalled = stalls.map(({ meaning }) => `stalled: ${meaning}`);
  return (plan === undefined ? stalled : [plan.meaning, ...stalled]).join("; ");
}

export function formatBlockedWork({ cause, remedy }: BlockedWork): string {
  return `${cause}: ${remedy}`;
}

/** Describes the plan, the stalls and the blocked work in one line. */
export function formatActivity(activity: BalancerActivity): string {
  return [formatProgress(activity), ...activity.blocked.map(formatBlockedWork)].join("; blocked: ");
}
