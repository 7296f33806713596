/**
 * Finds a fork within one history. Members that have lost their disks can elect a leader that lacks
 * committed entries. A member that has those could never follow it, and must not seem to.
 */

import type { LogPosition } from "../../core/ids.js";
import type { RaftCore } from "../../core/raft-core.js";
import type { WireMessage } from "../wire/host-message.js";

export interface Fork {
  /** An index that is committed here, at which the sender has another entry. */
  readonly index: number;
  /** Whether the sender has committed its entry too. If not, it may just be a deposed leader. */
  readonly isCertain: boolean;
}

type Log = Pick<RaftCore, "termAt" | "commitIndex">;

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
