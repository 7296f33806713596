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

/** A shard after the entries of its log that are known to be committed. */
export const SURVEY = struct({
  revision: varint,
  /** The commands in the log after that. */
  unconfirmed: varint,
  /** The last revision at which a transaction wrote without recording its dependencies, or 0. */
  untrackedThrough: varint,
  /** In the order of their shards. The term is 0 if it is not known. */
  dependencies: list(struct({ shard: varint, revision: varint, term: varint }), 3),
  /** The stored verdicts on each other shard's parts, for `verdictIn`. */
  verdicts: list(struct({ shard: varint, record: list(varint, 1) }), 2),
  prepared: list(struct({ ticket: varint, home: varint }), 2),
});
export type Survey = ValueOf<typeof SURVEY>;

/** A shard whose pin lacks something on which this one depends. */
const BEHIND = struct({
  shard: varint,
  revision: varint,
  /**
   * The revision of this shard on which that pin depends. Entries up to it need nothing that it lacks.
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
  /** Set unless the shard is the home. */
  home: varint,
  ticket: varint,
  /** Set if the shard is the home. */
  participants: list(PART_NAME, 2),
  /** The written keys. While the branch is not known, they are those of both. */
  keys: list(sizedBytes, 1),
  /** Whether they include the keys of the other shards. */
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
