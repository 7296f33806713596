/**
 * The messages of a *rescue*, a backup of the surviving replicas after a majority was lost
 * (docs/internals/transactions.md#rescue).
 *
 * A *pin* is the frozen store view that a replica keeps for the backup. A *survey* asks how far
 * committed log entries can advance it, and which revisions of other shards it then depends on.
 * *Settling* fixes its final state, and lists the transactions that may be partial. A *part* is one
 * shard's share of a transaction, identified by a *ticket*. The *home* shard keeps the *verdict*,
 * commit or abort.
 */

import { flag, list, oneOf, sizedBytes, struct, type ValueOf, varint } from "../../model/layout.js";
import { LOG_POSITION } from "../tracking.js";

const PART_NAME = struct({ shard: varint, ticket: varint });

export const SURVEY_REQUEST = struct({
  /**
   * The revision that an earlier survey reached. If 0, the replica uses its commit index at the pin.
   */
  atLeast: varint,
  /** Entries that other shards know to be committed. */
  committed: list(LOG_POSITION, 2),
});
export type SurveyRequest = ValueOf<typeof SURVEY_REQUEST>;

/** A shard's state after applying the log entries that are known to be committed. */
export const SURVEY = struct({
  revision: varint,
  /** The number of further commands in the log, which are not known to be committed. */
  unconfirmed: varint,
  /** The last revision at which a transaction wrote without recording its dependencies, or 0. */
  untrackedThrough: varint,
  /**
   * The positions in other shards' logs that this state depends on, sorted by shard. The term is 0
   * if it is unknown.
   */
  dependencies: list(struct({ shard: varint, revision: varint, term: varint }), 3),
  /** The stored verdicts on each other shard's parts, for `verdictIn`. */
  verdicts: list(struct({ shard: varint, record: list(varint, 1) }), 2),
  prepared: list(struct({ ticket: varint, home: varint }), 2),
});
export type Survey = ValueOf<typeof SURVEY>;

/** Another shard whose pin lacks an entry on which this shard depends. */
const BEHIND = struct({
  shard: varint,
  revision: varint,
  /**
   * The revision of this shard on which the other shard's pin depends. This shard's entries up to
   * that revision need nothing that the pin lacks.
   */
  after: varint,
});
export type Behind = ValueOf<typeof BEHIND>;

export const SETTLE_REQUEST = struct({
  /** The revision that the last survey reached. */
  revision: varint,
  /** The prepared parts to include. */
  committed: list(struct({ ticket: varint, succeeded: flag }), 2),
  /** The tickets of the prepared parts to describe. */
  doubtful: list(varint, 1),
  behind: list(BEHIND, 3),
  /** Other shards' prepared parts whose verdict this shard has forgotten. */
  forgotten: list(PART_NAME, 2),
});
export type SettleRequest = ValueOf<typeof SETTLE_REQUEST>;

/** What one shard knows of a transaction that may be partial. */
const TRACE = struct({
  id: sizedBytes,
  keyspace: varint,
  /** What the shard has done with its part. */
  step: oneOf(["prepared", "decided", "finished"], "an unknown step"),
  /** The transaction's home. It is set unless this shard is the home. */
  home: varint,
  ticket: varint,
  /** The other shards' parts. They are set only if this shard is the home. */
  participants: list(PART_NAME, 2),
  /** The written keys. If the branch is unknown, they are the keys of both branches. */
  keys: list(sizedBytes, 1),
  /** Whether `keys` includes the keys on the other shards. */
  hasAllKeys: flag,
});
export type Trace = ValueOf<typeof TRACE>;

export const FINDINGS = struct({
  traces: list(TRACE, 8),
  /** The shards of `behind` that may lack parts of other transactions as well. */
  unexplained: list(varint, 1),
});
export type Findings = ValueOf<typeof FINDINGS>;

/** Bounds the keys in one answer. Each key and each transaction counts with an overhead. */
export const MAX_LISTED_BYTES = 1024 * 1024;

export function listedBytes(keys: readonly Uint8Array[]): number {
  return keys.reduce((sum, { length }) => sum + length + 16, 64);
}
