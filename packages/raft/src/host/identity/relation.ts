/**
 * Decides what a Raft member does with a message, by comparing its own *history* with the sender's. A
 * history identifies one bootstrap of a group. It has a random ID that the first leader chose (0 if
 * there is none yet), the position of the entry to which that ID is tied, and a checksum of the initial
 * members, the *founders*. See `group-identity.ts`.
 */

import type { LogPosition } from "../../core/ids.js";
import type { RaftCore } from "../../core/raft-core.js";
import type { History } from "../../core/storage.js";
import type { WireMessage } from "../wire/host-message.js";

export type Verdict =
  | "accept"
  /** Drop the message. One side has committed nothing, and can still adopt the other's history. */
  | "ignore"
  /** This member has no entries but different founders, which only a snapshot can replace. */
  | "needs-snapshot"
  /** The sender has another history. */
  | "foreign"
  /**
   * Like `foreign`, but this member has committed nothing, so it must yield to the sender's leader.
   */
  | "overruled";

type Log = Pick<RaftCore, "termAt" | "commitIndex">;

export function compareHistories(
  own: History,
  theirs: History,
  message: WireMessage,
  log: Log,
): Verdict {
  if (haveOtherFounders(own, theirs)) {
    if (own.id === 0) return compareWithoutEntries(theirs, message);
    return theirs.id === 0 ? acceptOnlyResponse(message) : "foreign";
  }
  if (theirs.id === 0 || theirs.id === own.id) return "accept";
  if (own.id === 0) return contradictsCommitted(theirs, log) ? "foreign" : "accept";
  // A term has only one leader, so two IDs for the same entry must come from separate bootstraps.
  const isSameStart =
    own.start.index === theirs.start.index && own.start.term === theirs.start.term;
  if (isSameStart || (own.isCommitted && theirs.isCommitted)) return "foreign";
  // The sender may be a first leader that was deposed. It must not lead, but it can catch up.
  if (own.isCommitted) return acceptOnlyResponse(message);
  if (!reliesOnEntry(message, own.start.index, log)) return "accept";
  return theirs.isCommitted ? "overruled" : "foreign";
}

export function haveOtherFounders(own: History, theirs: History): boolean {
  return own.founders !== 0 && theirs.founders !== 0 && own.founders !== theirs.founders;
}

/**
 * Decides for a member that has no entries and different founders. A new member is often given
 * `founders` that include itself, so it may join as if it had been given none.
 */
function compareWithoutEntries(theirs: History, message: WireMessage): Verdict {
  const { type } = message;
  if (!theirs.isCommitted) {
    // Only a campaign shows that the sender counts this member among its founders.
    return type === "pre-vote-request" || type === "vote-request" ? "foreign" : "ignore";
  }
  if (type === "append-request") return "needs-snapshot";
  if (type === "snapshot-request") return message.snapshot.meta.index > 1 ? "accept" : "overruled";
  return type === "heartbeat-request" ? "accept" : "ignore";
}

function acceptOnlyResponse({ type }: WireMessage): Verdict {
  return type.endsWith("-response") ? "accept" : "ignore";
}

/**
 * Whether the sender's history contradicts this member's committed entries. This is for a stored
 * log that has entries but no ID.
 */
function contradictsCommitted({ start, isCommitted }: History, log: Log): boolean {
  if (!isCommitted || log.commitIndex < start.index) return false;
  return (log.termAt(start.index) ?? start.term) !== start.term;
}

/**
 * Whether the Raft core would conclude from the message that the sender has the same entries up to
 * `index` or beyond. If so, the sender would have the same ID. As the IDs differ, the terms agree
 * only by chance.
 */
function reliesOnEntry(message: WireMessage, index: number, log: Log): boolean {
  const has = (position: LogPosition | undefined): boolean =>
    position !== undefined &&
    position.index >= index &&
    log.termAt(position.index) === position.term;
  if (message.type === "append-request") return has(message.previous);
  if (message.type === "snapshot-request") return has(message.snapshot.meta);
  if (message.type === "heartbeat-request") return message.commit >= index;
  return "committed" in message && has(message.committed);
}
