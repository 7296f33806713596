/**
 * Validates updates of a Raft group and converts them to records of the write-ahead log. They are
 * checked against the *accepted* state, which is the state that the log will have once all queued
 * batches are written.
 */

import type { Entry } from "../core/entry.js";
import type { LogIndex } from "../core/ids.js";
import type { ConfigState } from "../core/membership.js";
import type { HardState, History, Snapshot } from "../core/storage.js";
import { RaftWalError } from "./errors.js";
import type { GroupLog } from "./group-log.js";
import { type WalRecord, withTerms } from "./record.js";

/** Changes of one group. They are applied in the order of these fields. */
export type GroupUpdate =
  | {
      readonly group: number;
      /** Replaces the stored term, vote and commit index. */
      readonly hardState?: HardState;
      /** A snapshot from the leader. It replaces the log and the configuration. */
      readonly installSnapshot?: Snapshot;
      /** Contiguous, ascending entries that replace the log from the first one's index on. */
      readonly entries?: readonly Entry[];
      /** The members that `initialState` is to report. Also creates a group. */
      readonly config?: ConfigState;
      /** A snapshot made from this log; the log stays. */
      readonly saveSnapshot?: Snapshot;
      /** Forget entries up to and including this index, which must be durable. */
      readonly compactTo?: LogIndex;
    }
  | {
      readonly group: number;
      /** Removes the group and its whole log. */
      readonly remove: true;
    };

/** The end of a group's log as it will be once all accepted batches are written. */
export interface AcceptedState {
  last: number;
  compacted: number;
  snapshot: number;
  term: number;
  vote: number | undefined;
  terms: History["terms"];
}

export function acceptedStateOf(log: GroupLog): AcceptedState {
  const { hardState } = log;
  return {
    last: log.lastIndex(),
    compacted: log.compacted.index,
    snapshot: log.snapshot()?.meta.index ?? 0,
    term: hardState.term,
    vote: hardState.vote,
    terms: hardState.history?.terms,
  };
}

/**
 * Returns the records of `update`, and advances `accepted` past them.
 * @throws RaftWalError `RAFT_WAL_INVALID_UPDATE`; `accepted` may then be half changed
 */
export function toRecords(
  update: GroupUpdate,
  log: GroupLog,
  accepted: AcceptedState,
  maxSnapshotDataBytes: number,
): WalRecord[] {
  const { group } = update;
  const records: WalRecord[] = [];
  if ("remove" in update) {
    Object.assign(accepted, { last: 0, compacted: 0, snapshot: 0, term: 0, vote: undefined });
    accepted.terms = undefined;
    return [{ kind: "remove", group }];
  }
  const { hardState, installSnapshot, entries, config, saveSnapshot, compactTo } = update;
  if (hardState !== undefined) {
    acceptHardState(group, hardState, accepted);
    records.push({ kind: "hard-state", group, hardState: abridge(hardState, log, accepted) });
  }
  if (installSnapshot !== undefined) {
    assertSnapshotFits(group, installSnapshot, maxSnapshotDataBytes);
    acceptInstall(group, installSnapshot, accepted);
    records.push({ kind: "install", group, snapshot: installSnapshot });
  }
  if (entries !== undefined && entries.length > 0) {
    const fresh = acceptEntries(group, entries, accepted);
    if (fresh.length > 0) records.push({ kind: "entries", group, entries: fresh });
  }
  if (config !== undefined) records.push({ kind: "config", group, config });
  if (saveSnapshot !== undefined) {
    assertSnapshotFits(group, saveSnapshot, maxSnapshotDataBytes);
    const { index } = saveSnapshot.meta;
    if (index <= accepted.snapshot || index > accepted.last) {
      throw invalid(
        group,
        `a snapshot at ${index} must be newer than the last one, and within a log that ends at ${accepted.last}`,
      );
    }
    accepted.snapshot = index;
    records.push({ kind: "snapshot", group, snapshot: saveSnapshot });
  }
  if (compactTo !== undefined) {
    const term = compactTo > accepted.compacted ? log.term(compactTo) : undefined;
    if (term === undefined)
      throw invalid(group, `cannot compact to ${compactTo}: the log has no durable entry there`);
    accepted.compacted = compactTo;
    accepted.last = Math.max(accepted.last, compactTo);
    records.push({ kind: "compact", group, position: { index: compactTo, term } });
  }
  return records;
}

/**
 * Replaces an unchanged list of terms by an empty list, which means "keep the earlier terms". This
 * saves space, because most appends include a hard state.
 */
function abridge(next: HardState, log: GroupLog, accepted: AcceptedState): HardState {
  const terms = next.history?.terms;
  const isUnchanged = terms === accepted.terms && terms === log.hardState.history?.terms;
  accepted.terms = terms;
  if (terms?.length === 0) return withTerms(next, undefined);
  return terms !== undefined && isUnchanged ? withTerms(next, []) : next;
}

/** Invariant: the term never goes back, and a vote is never changed within its term (figure 2). */
function acceptHardState(group: number, next: HardState, accepted: AcceptedState): void {
  if (next.term < accepted.term) {
    throw invalid(group, `the term cannot go back from ${accepted.term} to ${next.term}`);
  }
  const hasVoted = next.term === accepted.term && accepted.vote !== undefined;
  if (hasVoted && next.vote !== accepted.vote) {
    const vote = next.vote ?? "nobody";
    throw invalid(
      group,
      `the vote in term ${next.term} cannot change from ${accepted.vote} to ${vote}`,
    );
  }
  accepted.term = next.term;
  accepted.vote = next.vote;
}

function acceptInstall(group: number, { meta }: Snapshot, accepted: AcceptedState): void {
  if (meta.index <= accepted.snapshot || meta.index < accepted.compacted) {
    throw invalid(group, `a snapshot at ${meta.index}, older than the one at ${accepted.snapshot}`);
  }
  accepted.last = meta.index;
  accepted.compacted = meta.index;
  accepted.snapshot = meta.index;
}

/**
 * Validates entries, and drops those that are already compacted, as the core's own storage does.
 */
function acceptEntries(
  group: number,
  entries: readonly Entry[],
  accepted: AcceptedState,
): readonly Entry[] {
  const first = entries[0]?.index ?? 0;
  let before: Entry | undefined;
  for (const entry of entries) {
    if (before !== undefined && entry.index !== before.index + 1) {
      throw invalid(group, `entry ${entry.index} cannot follow entry ${before.index}`);
    }
    if (entry.term < 1 || entry.term < (before?.term ?? 1)) {
      throw invalid(group, `entry ${entry.index} has the term ${entry.term}, which is too low`);
    }
    before = entry;
  }
  const fresh =
    first > accepted.compacted
      ? entries
      : entries.filter((entry) => entry.index > accepted.compacted);
  const start = fresh[0]?.index;
  if (start === undefined) return fresh;
  if (start > accepted.last + 1) {
    throw invalid(group, `entry ${start} after a log that ends at ${accepted.last}`);
  }
  accepted.last = before?.index ?? accepted.last;
  return fresh;
}

function assertSnapshotFits(group: number, { data }: Snapshot, maxBytes: number): void {
  if (data.length <= maxBytes) return;
  throw invalid(
    group,
    `${data.length} bytes of snapshot data; maxSnapshotDataBytes is ${maxBytes}`,
  );
}

export function invalid(group: number, what: string): RaftWalError {
  return new RaftWalError({ code: "RAFT_WAL_INVALID_UPDATE", message: `group ${group}: ${what}` });
}
