/**
 * Combines the shards' votes into a transaction's outcome. A *vote* has the results of the conditions
 * and reads in one shard's *part*. A *memo* is an encoded copy of the votes, which the deciding shard
 * (the *home*) stores so that a retry can return the same results.
 */

import { type TxnStepResult } from "@titan/kv-common";
import { KvError } from "../../model/kv/kv-error.js";
import type { Entry, Revision } from "../../model/kv/requests.js";
import {
  decodeStart,
  encode,
  list,
  struct,
  trailing,
  type ValueOf,
  varint,
} from "../../model/layout.js";
import {
  type BranchResults,
  type Decide,
  type Part,
  type PartName,
  VOTE,
  type Vote,
} from "../../shard/transaction-types.js";
import type { Plan } from "./plan.js";

export interface ShardVote {
  readonly shard: number;
  readonly vote: Vote;
}

export type PreparedVote = ShardVote & PartName;

export interface PartOutcome {
  readonly shard: number;
  readonly revision: Revision;
  readonly nowMs: number;
  readonly failedKeys: readonly Uint8Array[];
  /** The results of the branch that ran. */
  readonly results: readonly TxnStepResult<Entry>[];
}

export interface TransactionOutcome {
  /** The plan that ran. For a repeated write id, it may predate a split. */
  readonly plan: Plan;
  readonly succeeded: boolean;
  /** In token order, with the home last. A shard on which no step ran may be missing. */
  readonly parts: readonly PartOutcome[];
}

/** A memo must fit in a log entry beside the largest part, and in a session's stored answer. */
const MAX_MEMO_BYTES = 40 * 1024;
const MEMO = struct({
  votes: list(struct({ shard: varint, ticket: varint, vote: VOTE }), 3),
  /** The number of shards in the plan. It is absent until the cluster's first split. */
  shardCount: trailing(varint),
});
const NO_RESULTS: BranchResults = { bytes: 0, results: [] };
export const NO_MEMO: Uint8Array = new Uint8Array(0);

export function isFalse({ vote }: ShardVote): boolean {
  return vote.failedKeys.length > 0;
}

export function tally(votes: readonly ShardVote[]): Decide["others"] {
  let bytesIfTrue = 0;
  let bytesIfFalse = 0;
  for (const { vote } of votes) {
    bytesIfTrue += vote.ifTrue.bytes;
    bytesIfFalse += vote.ifFalse.bytes;
  }
  return { hold: !votes.some(isFalse), bytesIfTrue, bytesIfFalse };
}

/**
 * Gives a part an equal share of the response limit, so that parallel parts together stay within
 * it.
 */
export function withShare<Shared extends Part>(part: Shared, parts: number): Shared {
  return { ...part, responseBytes: Math.floor(part.responseBytes / parts) };
}

/** Whether a branch has read more than the part allows, so that its results are missing. */
export function isCutOff({ ifTrue, ifFalse }: Vote, { responseBytes }: Part): boolean {
  return Math.max(ifTrue.bytes, ifFalse.bytes) > responseBytes;
}

/** Drops a branch's results if they would exceed `limit` together with those of the other votes. */
export function withinLimit(vote: Vote, others: readonly ShardVote[], limit: number): Vote {
  const { bytesIfTrue, bytesIfFalse } = tally(others);
  const fit = ({ bytes, results }: BranchResults, held: number): BranchResults => ({
    bytes,
    results: held + bytes > limit ? [] : results,
  });
  const ifFalse = fit(vote.ifFalse, bytesIfFalse);
  return { ...vote, ifTrue: fit(vote.ifTrue, bytesIfTrue), ifFalse };
}

export function partOutcome(
  { shard, vote }: ShardVote,
  succeeded: boolean,
  revision: Revision = vote.revision,
): PartOutcome {
  const { results } = succeeded ? vote.ifTrue : vote.ifFalse;
  return { shard, revision, nowMs: vote.nowMs, failedKeys: vote.failedKeys, results };
}

/** What the home stores for a retry with the same write id. It is empty if it would be too large. */
export function encodeMemo(
  votes: readonly PreparedVote[],
  withResults: boolean,
  { count, foundingCount }: Pick<Plan["layout"], "count" | "foundingCount">,
): Uint8Array {
  const omitted = withResults ? {} : { ifTrue: NO_RESULTS, ifFalse: NO_RESULTS };
  const kept = votes.map((one) => ({ ...one, vote: { ...one.vote, ...omitted } }));
  const memo = encode(
    MEMO,
    { votes: kept, shardCount: count > foundingCount ? count : undefined },
    64,
  );
  return memo.length > MAX_MEMO_BYTES ? NO_MEMO : memo;
}

/** @throws KvError `ALREADY_ANSWERED` for an empty memo */
export function decodeMemo(memo: Uint8Array): ValueOf<typeof MEMO> {
  if (memo.length === 0) {
    const message = "the transaction was applied earlier; its response was too large to store";
    throw new KvError({ code: "ALREADY_ANSWERED", message, outcome: "unknown" });
  }
  return decodeStart(MEMO, memo);
}
