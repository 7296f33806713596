/**
 * The messages between the shards and the coordinator of a *cut*, the state of all shards at one
 * instant (docs/internals/snapshots.md).
 *
 * The coordinator first *probes* each shard's leader, and then has it log a `mark` command, at which
 * each replica keeps a frozen *view* of its store. A *part* is a shard's share of a transaction. Its
 * *ticket* identifies it, and its *home* is the shard that decides whether it commits.
 */

import { KvError } from "../../model/kv/kv-error.js";
import { flag, list, struct, trailing, type ValueOf, varint } from "../../model/layout.js";

/** A shard's state at a `mark` command. */
export const MARKED = struct({
  revision: varint,
  /** The shard's clock, which decides what has expired. */
  nowMs: varint,
  prepared: list(struct({ ticket: varint, home: varint }), 2),
});
export type Marked = ValueOf<typeof MARKED>;

/** All that a replica needs to serve its shard's part of a cut. */
export const SHARD_CUT = struct({
  shard: varint,
  /** The revision of the mark, which also names the view. */
  revision: varint,
  nowMs: varint,
  /**
   * The prepared parts that had committed, with the branch taken. Reads add their writes to the view.
   */
  committed: list(struct({ ticket: varint, succeeded: flag }), 2),
});
export type ShardCut = ValueOf<typeof SHARD_CUT>;

/** A leader's answer to a probe. */
export const PROBED = struct({
  /** No key has changed after this revision. */
  latestChange: varint,
  /** Whether a key is due to expire, but its expiry is not in the log yet. */
  hasDueKeys: flag,
  /**
   * Whether the current Raft term has no backup mark yet. If so, the shard may have been rolled
   * back.
   */
  isNewTerm: flag,
  /** The revision of the last backup mark. */
  lastMark: varint,
  /** The cluster's time when the probe arrived. */
  atMs: varint,
  /** The shard's revision, if its last command was a mark whose view this replica has. */
  atMark: trailing(varint),
});
export type Probed = ValueOf<typeof PROBED>;

export function viewLost(cause?: unknown): KvError {
  const message = "this replica does not have the shard's state at the snapshot's moment";
  return new KvError({ code: "NOT_SERVING", message, metadata: { view: "lost" } }, { cause });
}

/** Whether a replica has no view of a cut. It will never have one, but another replica may. */
export function isViewLost(error: unknown): boolean {
  return error instanceof KvError && error.metadata["view"] === "lost";
}
