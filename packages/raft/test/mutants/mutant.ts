/**
 * What a deliberate bug is: a small change of the source, as data. It is made while the source is
 * bundled for a run; the source itself has no switch for it.
 */

/** Errors that have occurred in Raft libraries. Each has tests and planted bugs. */
export const PITFALLS = {
  1: "sending a vote or term before it is durable, or clearing a vote within its term",
  2: "writing state and entries out of order, or trusting a stale write completion",
  3: "committing earlier terms by counting replicas, or omitting a term's first entry",
  4: "truncating without a conflict, or committing beyond the matched index",
  5: "not comparing logs by term, then index",
  6: "serving reads without confirmation or before a commit in the term",
  7: "using an invalid lease",
  8: "changing membership before a commit in the term, or changing two voters without joint consensus",
  9: "overlapping changes, or campaigning with an unapplied change",
  10: "mishandling learners and removed members",
  11: "races between snapshots, membership changes and apply",
  12: "acknowledging, committing or applying before durability",
  13: "omitting a sync or ignoring its failure",
  14: "mishandling disk and process stalls",
  15: "incorrect quorum or flow control optimizations",
  16: "never waking from quiescence",
  17: "reusing an identity after state loss",
  18: "applying retries twice, or misreporting outcomes",
} as const;

export type Pitfall = keyof typeof PITFALLS;

/**
 * Who looks for the bug: random groups of cores, small worlds made for one corner, or whole hosts (`src/sim`), some with settings or faults
 * of their own. `rigs/` says what each does.
 */
export type Rig =
  | "core"
  | "follower"
  | "reads"
  | "outage"
  | "host"
  | "host-lease"
  | "host-sleep"
  | "deposed-leader"
  | "sick-disk"
  | "standstill"
  | "foundings"
  | "service";

export const RIGS: readonly Rig[] = [
  "core",
  "follower",
  "reads",
  "outage",
  "host",
  "host-lease",
  "host-sleep",
  "deposed-leader",
  "sick-disk",
  "standstill",
  "foundings",
  "service",
];

/** A run that comes to no verdict: it never ends, ends its thread, or leaves a rejection unhandled. */
export type Breakdown = "hang" | "crash" | "unhandled";

export interface Mutant {
  /** In the manner of file names; never changes, as seeds are recorded by it. */
  readonly id: string;
  readonly pitfall: Pitfall;
  readonly rig: Rig;
  /** Below `packages/raft/src`. */
  readonly file: string;
  /** Exact text that occurs once in the file. */
  readonly before: string;
  /** What takes its place. */
  readonly after: string;
  /** The bug, in one sentence. */
  readonly bug: string;
  /** How the bug shows, if it breaks the run itself down. Any other breakdown is no finding. */
  readonly breaks?: Breakdown;
}
