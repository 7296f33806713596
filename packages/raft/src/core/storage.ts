/**
 * What the core reads from stable storage, and the records that live there.
 *
 * The core never writes: it hands out append tasks (see `ready.ts`). Until an append is reported
 * done, reads of its entries are answered from memory, so the storage may show them late.
 */

import type { Entry } from "./entry.js";
import type { LogIndex, LogPosition, NodeId, Term } from "./ids.js";
import type { ConfigState } from "./membership.js";

/** What must survive a crash beside the log (Raft paper, figure 2: persistent state). */
export interface HardState {
  readonly term: Term;
  /** Whom this node voted for in `term`. Never cleared within a term. */
  readonly vote: NodeId | undefined;
  /** The commit index. It may lag, as it is only a hint at restart. */
  readonly commit: LogIndex;
  /**
   * The end of a log that this node has removed, if any. Until its log is as up to date again, it
   * neither leads nor votes. It is never cleared.
   */
  readonly forgotten?: LogPosition | undefined;
  /**
   * Identifies the creation of the group from which the log descends. The host writes it; the core
   * neither reads nor keeps it.
   */
  readonly history?: History | undefined;
}

/**
 * Identifies one *founding* (creation) of a group, so that separately created groups are never
 * mixed; see `host/identity/group-identity.ts`.
 */
export interface History {
  /** Drawn at random by a leader; 0 while there is none. */
  readonly id: number;
  /** A checksum of the founders; 0 if they are unknown. */
  readonly founders: number;
  /** The entry that the ID belongs to. */
  readonly start: LogPosition;
  /** Whether that entry is known to be committed. Until then, the ID may be replaced with it. */
  readonly isCommitted: boolean;
  /** The terms of the log whose IDs are known, including compacted ones, oldest first. */
  readonly terms?: readonly TermStart[] | undefined;
}

/** The first entry of a term; see `host/identity/term-starts.ts`. */
export interface TermStart extends LogPosition {
  /** 32 random bits, drawn by the term's leader. */
  readonly id: number;
  /** The term of the entry before it. */
  readonly previousTerm: Term;
  /** Whether the leader had followed no other since it opened the group. */
  readonly isAfterRestart: boolean;
}

/** A snapshot's position in the log, and the group's members at that point. */
export interface SnapshotMeta {
  readonly index: LogIndex;
  readonly term: Term;
  readonly config: ConfigState;
}

/** The state machine up to `meta.index`, or whatever the host needs to fetch it. */
export interface Snapshot {
  readonly meta: SnapshotMeta;
  readonly data: Uint8Array;
}

/**
 * Synchronous view of one group's stable log. The log covers `[firstIndex, lastIndex]`; the term
 * of `firstIndex - 1` is known too, as the point that compaction left behind.
 */
export interface LogStorage {
  /**
   * What was stored when the process stopped. Read once. The configuration is the one in force at
   * the index that the node starts applying from: a host whose state machine is ahead of its last
   * snapshot stores each configuration that it applies, or a node would come back with members
   * that were replaced long ago.
   */
  initialState(): { readonly hardState: HardState; readonly config: ConfigState };
  /** Index of the first entry that can be read; one past the last when there is none. */
  firstIndex(): LogIndex;
  /** Index of the last entry; that of the snapshot, or 0, when there is none. */
  lastIndex(): LogIndex;
  /** Term of the entry at `index`, within `[firstIndex - 1, lastIndex]`; undefined outside. */
  term(index: LogIndex): Term | undefined;
  /**
   * Entries in `[low, high)`, cut after `maxBytes` (by `entryBytes`) but never to nothing.
   * @throws RaftError `RAFT_LOG_COMPACTED` when `low` is before `firstIndex`,
   *   `RAFT_LOG_UNAVAILABLE` when `high` is beyond `lastIndex + 1`
   */
  entries(low: LogIndex, high: LogIndex, maxBytes: number): readonly Entry[];
  /**
   * Bytes that the entry at `index` takes, within `[firstIndex, lastIndex]`. Without this method, a
   * host reads entries to measure them. A storage that wraps another should pass the call on.
   */
  bytesAt?(index: LogIndex): number;
  /**
   * A snapshot to send to a member that has fallen behind; undefined while none is ready. It must
   * not be older than the change that brought the member in: hosts make a new one when the
   * observer is told `snapshot-needed`.
   */
  snapshot(): Snapshot | undefined;
}
