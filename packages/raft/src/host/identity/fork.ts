/**
 * Detects a *fork*: two members of a Raft group have committed different entries at the same index.
 * This can happen when members whose disks were lost or rolled back elect a leader that lacks committed
 * entries. A member that has those entries must stop rather than follow that leader.
 *
 * A *lineage* summarizes a log by its commit position and by the first index and random ID of each
 * term.
 */

import { type LogPosition, shiftIndex } from "../../core/ids.js";
import type { RaftCore } from "../../core/raft-core.js";
import type { TermStart } from "../../core/storage.js";
import type { Lineage, WireMessage } from "../wire/host-message.js";

export interface Fork {
  /** An index from which the two logs differ. */
  readonly index: number;
  /** Whether the sender has committed its entry too. If not, it may just be a deposed leader. */
  readonly isCertain: boolean;
}

type Log = Pick<RaftCore, "termAt" | "commitIndex">;

/**
 * Looks for a fork in the terms after `shared`. The two logs are known to be equal up to the first
 * entry of that term.
 */
export function compareLineages(
  own: Lineage,
  theirs: Lineage,
  shared: TermStart | undefined,
): Fork | undefined {
  const isLater = ({ term }: TermStart): boolean => term > (shared?.term ?? 0);
  const ownTerms = own.terms.filter(isLater);
  const theirTerms = theirs.terms.filter(isLater);
  const ownEntries = committedEntries(ownTerms, own.committed);
  const theirEntries = committedEntries(theirTerms, theirs.committed);
  const certain =
    // The same term with two different IDs must have had two leaders, which proves a fork.
    theirTerms.find(({ term }) => ownTerms.some((start) => start.term === term)) ??
    theirTerms.find(
      (start) => start.index <= theirs.committed.index && excludes(start, ownEntries),
    ) ??
    ownTerms.find((start) => start.index <= own.committed.index && excludes(start, theirEntries));
  const found = certain ?? theirTerms.find((start) => excludes(start, ownEntries));
  return found && { index: found.index, isCertain: certain !== undefined };
}

/** Returns the committed positions whose terms can be derived from a lineage. */
function committedEntries(terms: readonly TermStart[], committed: LogPosition): LogPosition[] {
  const entries = terms.flatMap((start) => [
    { index: shiftIndex(start.index, -1), term: start.previousTerm },
    start,
  ]);
  return [...entries.filter(({ index }) => index <= committed.index), committed];
}

/** Whether `start` contradicts one of `entries`, given that terms never decrease along a log. */
function excludes(start: TermStart, entries: readonly LogPosition[]): boolean {
  return entries.some(({ index, term }) =>
    index >= start.index ? term < start.term : term > start.previousTerm,
  );
}

/** Compares a leader's entries with the log. This also works for terms that have no ID. */
export function findFork(message: WireMessage, log: Log): Fork | undefined {
  if (message.type === "snapshot-request") {
    const { meta } = message.snapshot;
    return differs(meta, log) ? { index: meta.index, isCertain: true } : undefined;
  }
  if (message.type !== "append-request" || message.previous.index > log.commitIndex) {
    return undefined;
  }
  const { previous, entries, commit } = message;
  const other = differs(previous, log) ? previous : entries.find((entry) => differs(entry, log));
  return other && { index: other.index, isCertain: other.index <= commit };
}

function differs({ index, term }: LogPosition, log: Log): boolean {
  return index <= log.commitIndex && (log.termAt(index) ?? term) !== term;
}
