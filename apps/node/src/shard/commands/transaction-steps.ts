/**
 * What the commands of a cross-shard transaction do to a shard.
 *
 * Invariant: a home gives each part one verdict. It commits a ticket at most once, never commits one
 * that it has aborted, and forgets a verdict only after the part has finished.
 */

import { toMapKey } from "../../model/kv/keyspace.js";
import { KvError } from "../../model/kv/kv-error.js";
import { toRevision } from "../../model/kv/requests.js";
import { type Change, changesOf, type PreparedPart } from "../state/prepared-table.js";
import { liveEntry } from "../state/stored-record.js";
import type {
  Decide,
  DecideResult,
  Finish,
  FinishResult,
  PartName,
  Prepare,
  PrepareResult,
  Verdict,
  Vote,
} from "../transaction-types.js";
import { applyChanges, checkResponse, runBranch, writesOf } from "./branch-run.js";
import type { ShardParts } from "./definition.js";
import { partFootprint } from "./footprints.js";
import { evaluate, failedKeysOf } from "./part-vote.js";

export function prepare(shard: ShardParts, body: Prepare): PrepareResult {
  const { db, state } = shard;
  const { prepared, transactions, revision: ticket } = state;
  const { type, home, keyspace, patienceMs } = body;
  const known = prepared.withId(body.id);
  if (known !== undefined) return voted(shard, home, known.ticket, voteAgain(shard, known, body));
  const atMs = state.nowMs();
  if (transactions.isGateClosed(atMs)) return { type, status: "gated" };
  const footprint = partFootprint(body);
  if (prepared.blocks(footprint, atMs)) return { type, status: "locked" };
  const vote = evaluate(db, state, body);
  if (body.skipIfFalse && vote.failedKeys.length > 0) return voted(shard, home, 0, vote);
  if (prepared.isFull) {
    const message = "too many transactions are in progress on this shard";
    throw new KvError({ code: "OVERLOADED", message });
  }
  const ifTrue = writesOf(state, keyspace, body.then);
  const ifFalse = writesOf(state, keyspace, body.otherwise);
  transactions.dropGates();
  const { expiresAtMs } = vote;
  const id = toMapKey(body.id);
  const head = { id, ticket, home, keyspace, atMs, patienceMs, expiresAtMs, footprint };
  prepared.add(head, ifTrue, ifFalse);
  return voted(shard, home, ticket, vote);
}

/** The part's keys have not changed, so at the time of the first vote they give the same one. */
function voteAgain({ db, state }: ShardParts, { ticket, atMs }: PreparedPart, body: Prepare): Vote {
  const entry = (storeKey: Uint8Array) => liveEntry(state.stored(storeKey), atMs);
  return evaluate(db, { revision: toRevision(ticket), nowMs: () => atMs, entry }, body);
}

function voted({ state }: ShardParts, home: number, ticket: number, vote: Vote): PrepareResult {
  const oldest = state.prepared.all().find((part) => part.home === home);
  const finishedThrough = (oldest?.ticket ?? state.revision) - 1;
  return { type: "prepare", status: "voted", vote, ticket, finishedThrough };
}

export function decide(shard: ShardParts, body: Decide): DecideResult {
  const { db, state } = shard;
  const { transactions, revision } = state;
  const { type, id, participants, others, memo } = body;
  for (const participant of participants) {
    const verdict = transactions.hasRoomFor(participant)
      ? transactions.verdictOf(participant)
      : resolve(shard, participant);
    if (verdict === "abort" || verdict === "forgotten") return { type, status: "aborted" };
    if (verdict === undefined) continue;
    const message = "the transaction has been committed before";
    throw new KvError({ code: "ALREADY_ANSWERED", message, outcome: "unknown" });
  }
  const failedKeys = failedKeysOf(db, state, body);
  const succeeded = others.hold && failedKeys.length === 0;
  const branch = succeeded ? "then" : "otherwise";
  const { bytes, results, changes } = runBranch(state, body, body[branch]);
  checkResponse(bytes + (succeeded ? others.bytesIfTrue : others.bytesIfFalse), body.responseBytes);
  const writes = writesOf(state, body.keyspace, body[branch]);
  for (const participant of participants) transactions.commit(participant, succeeded);
  if (changes.length > 0) {
    write(shard, writes);
    transactions.noteEffect(revision, branch);
    if (participants.length > 0) transactions.noteCommit(revision);
  }
  const nowMs = state.nowMs();
  return { type, status: "committed", id, succeeded, failedKeys, results, revision, nowMs, memo };
}

export function resolve({ state }: ShardParts, part: PartName): Verdict {
  const verdict = state.transactions.verdictOf(part);
  if (verdict === undefined) state.transactions.abort(part);
  return verdict ?? "abort";
}

export function finish(shard: ShardParts, { parts, isRecorded }: Finish): FinishResult {
  const { state } = shard;
  const changes: Change[] = [];
  let applied = 0;
  for (const { ticket, verdict } of parts) {
    const part = state.prepared.remove(ticket);
    if (part === undefined || (verdict !== "then" && verdict !== "otherwise")) continue;
    applied += 1;
    if (isRecorded === true) state.transactions.noteFinish(ticket, state.revision);
    for (const change of changesOf(part, verdict === "then")) changes.push(change);
  }
  state.resumeExpiry();
  if (changes.length > 0) {
    write(shard, changes);
    state.transactions.noteCommit(state.revision);
  }
  const repeated = applied === 0 && parts.length === 1 ? parts[0] : undefined;
  const isCommit = repeated?.verdict === "then" || repeated?.verdict === "otherwise";
  const earlier = isCommit ? state.transactions.finishOf(repeated.ticket) : undefined;
  if (earlier !== undefined) return { type: "finish", applied: 1, revision: toRevision(earlier) };
  return { type: "finish", applied, revision: state.revision };
}

function write({ db, state }: ShardParts, changes: readonly Change[]): void {
  // A key whose expiry a lock has deferred is deleted like any other.
  const removed = applyChanges(state, changes, (storeKey) => db.has(storeKey));
  const removals = removed.map((storeKey) => ({ kind: "delete" as const, storeKey }));
  state.removals.add(state.revision, removals);
}
