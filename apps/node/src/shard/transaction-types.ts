/**
 * What a coordinator and the shards of a transaction exchange. All shards but the last prepare their
 * part. The last, the home, decides and applies its own part in one command. The others then finish.
 */

import type { TxnStepResult } from "@titan/kv-common";
import type { Entry, Revision, Txn } from "../model/kv/requests.js";

type Usage = Readonly<Record<"keys" | "bytes", number>>;

/** Holds if the shard's keys in `[from, to)` are exactly `entries`. An empty `to` means no end. */
export interface PartRange {
  readonly from: Uint8Array;
  readonly to: Uint8Array;
  /** In ascending key order. A revision of 0 matches any. */
  readonly entries: readonly { readonly key: Uint8Array; readonly revision: number }[];
}

/** The conditions and steps of a transaction that concern one shard. */
export interface Part extends Pick<Txn, "keyspace" | "compares" | "then" | "otherwise"> {
  readonly ranges: readonly PartRange[];
  /** The limit on the values that the whole transaction reads. */
  readonly responseBytes: number;
  /** Quotas count the growth of `then` less this, which may be negative. Needs feature level 7. */
  readonly credit?: Usage | undefined;
}

export type Branch = "then" | "otherwise";

export interface BranchResults {
  /** What the results count towards `responseBytes`. Above that limit, `results` is empty. */
  readonly bytes: number;
  /** In a vote, a get of the part's own put has revision 0, which stands for that of the finish. */
  readonly results: readonly TxnStepResult<Entry>[];
}

/** A part's evaluation on one state of its shard. */
export interface Vote {
  /** The first keys that fail a condition; empty if all conditions hold. */
  readonly failedKeys: readonly Uint8Array[];
  readonly ifTrue: BranchResults;
  readonly ifFalse: BranchResults;
  readonly revision: Revision;
  readonly nowMs: number;
}

export interface Prepare extends Part {
  readonly type: "prepare";
  /** Unique to the attempt, so that a repeated command finds the part that it has prepared. */
  readonly id: Uint8Array;
  readonly home: number;
  /** To avoid deadlocks, set only while the attempt holds and requests no lock on a higher shard. */
  readonly mayWait: boolean;
  /** Locks nothing if a condition fails. For a transaction with no `otherwise` on any shard. */
  readonly skipIfFalse: boolean;
  /** How long recovery should leave the part to its coordinator. */
  readonly patienceMs: number;
}

export type PrepareResult = { readonly type: "prepare" } & (
  | ({ readonly status: "voted"; readonly vote: Vote } & Omit<Participant, "shard">)
  /** Nothing was locked, because of another transaction's lock or a backup's gate. */
  | { readonly status: "locked" | "gated" }
);

export interface PartName {
  readonly shard: number;
  /** The revision at which the part was prepared; 0 if it was skipped. */
  readonly ticket: number;
}

export interface Participant extends PartName {
  /** The shard has finished all parts of this home up to this ticket, so the home forgets them. */
  readonly finishedThrough: number;
}

/** Without participants, this is a whole transaction on one shard. */
export interface Decide extends Part {
  readonly type: "decide";
  readonly id: Uint8Array;
  readonly participants: readonly Participant[];
  /** The other shards' votes: whether all their conditions hold, and the sums of their `bytes`. */
  readonly others: {
    readonly hold: boolean;
    readonly bytesIfTrue: number;
    readonly bytesIfFalse: number;
  };
  /** Returned in the result, so that a retry with the write id learns the other shards' results. */
  readonly memo: Uint8Array;
}

export type DecideResult = { readonly type: "decide" } & (
  | {
      readonly status: "committed";
      /** The attempt that committed. With a write id, it may be an earlier one. */
      readonly id: Uint8Array;
      readonly succeeded: boolean;
      readonly failedKeys: readonly Uint8Array[];
      readonly results: readonly TxnStepResult<Entry>[];
      readonly revision: Revision;
      readonly nowMs: number;
      readonly memo: Uint8Array;
    }
  /** Recovery has aborted a part, so this attempt can never commit. Its write id is still unused. */
  | { readonly status: "aborted" }
);

/** "forgotten" means that the part has been finished, with an outcome that is no longer known. */
export type Verdict = Branch | "abort" | "forgotten";

/** Asks a home for the verdicts on parts, and aborts those that it has not committed. */
export interface Resolve {
  readonly type: "resolve";
  readonly parts: readonly PartName[];
}

/** Applies or discards prepared parts and unlocks their keys. Unknown tickets are ignored. */
export interface Finish {
  readonly type: "finish";
  readonly parts: readonly { readonly ticket: number; readonly verdict: Verdict }[];
  /** The shard remembers the revision for a later finish of the same part. Needs feature level 7. */
  readonly isRecorded?: boolean | undefined;
}

/** A write id never keeps a finish from running. It only repeats the first result with a commit. */
export interface FinishResult {
  readonly type: "finish";
  /** The number of parts that this command committed, or 1 for a part with a recorded revision. */
  readonly applied: number;
  readonly revision: Revision;
}

/** Refuses prepares for `closeMs`, or with 0 reopens the gate of this id. */
export interface Gate {
  readonly type: "gate";
  readonly id: Uint8Array;
  readonly closeMs: number;
}

export interface GateResult {
  readonly type: "gate";
  /** The number of parts that are still prepared. */
  readonly prepared: number;
  /** The revision at which a cross-shard transaction last wrote to this shard; 0 for never. */
  readonly lastCommit: number;
}

export interface PreparedSummary {
  readonly ticket: number;
  readonly home: number;
  readonly ageMs: number;
  readonly patienceMs: number;
}

export interface LockStats {
  readonly prepared: number;
  /** The calls that wait for a lock at this replica. */
  readonly waiting: number;
  /** Since the replica was opened: the calls that had to wait, and those that gave up. */
  readonly waits: number;
  readonly waitTimeouts: number;
}
