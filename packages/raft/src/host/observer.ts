/** What a host reports while it runs, for logs, metrics and tests. */

import type { NodeId } from "../core/ids.js";
import type { CoreEvent } from "../core/options.js";

/** Why something that came from another host was dropped. */
export type DropReason =
  /** The bytes are not a frame of a known version. */
  | "malformed"
  /** The group is not open on this host. */
  | "unknown-group"
  /** The message is one that only a member of the group may send. */
  | "no-member"
  /** The group has stopped on this host. */
  | "group-failed"
  /** The inbox is full. */
  | "inbox-full"
  /** The core or the host refused the message; the code is in `detail`. */
  | "refused";

/** One write to the log, with the updates of all groups. */
export interface LogWrite {
  /** How many updates it held; a group may have several. */
  readonly updates: number;
  /** Its approximate size. */
  readonly bytes: number;
  /** Whether it was made durable, and not just written. */
  readonly isSynced: boolean;
  readonly ms: number;
}

/**
 * Receives counts, bytes and milliseconds for metrics: once per batch, never per proposal. A method
 * that is left out costs nothing.
 */
export interface HostMeter {
  /** The log has finished a write. Its time includes the fdatasync. */
  onWrite?(write: LogWrite): void;
  /** Proposals that were submitted together have been applied here, `ms` after their submission. */
  onApplied?(group: number, proposals: number, ms: number): void;
  /** The state machine has applied a batch of commands in `ms`. */
  onCommands?(group: number, commands: number, ms: number): void;
  /** A batch of reads may be served, `ms` after the leader was asked. */
  onReads?(group: number, reads: number, ms: number): void;
  /** A frame has been handed to the transport, or was refused by it. */
  onFrameSent?(to: NodeId, bytes: number, isTaken: boolean): void;
  onFrameReceived?(from: NodeId, bytes: number): void;
}

/**
 * Receives the host's events. Its methods must not call back into the host; use
 * `RaftGroup.onLeaderChange` for that. An exception becomes a process warning, except in
 * `onGroupFailed` and `onLogFailed`.
 */
export interface HostObserver extends HostMeter {
  /**
   * Reports an election, a configuration change or a snapshot in one group. Every member gets a
   * `"became"` event when its role, its term or its leader changes.
   */
  onGroupEvent?(group: number, event: CoreEvent): void;
  /** A group has stopped on this host. Without this method, a process warning is emitted. */
  onGroupFailed?(group: number, error: unknown): void;
  /**
   * The log failed: all groups have stopped, and the process should end. Without this method, a
   * process warning is emitted.
   */
  onLogFailed?(error: unknown): void;
  /** Space on the log's disk has become short, or sufficient again. */
  onSpace?(isShort: boolean): void;
  /** The log has found no free file descriptor, or has got one again. */
  onDescriptors?(isShort: boolean): void;
  /** The index of the log is full, and logs are being compacted; or it has room again. */
  onIndexFull?(isFull: boolean): void;
  /** Something from another host was dropped. */
  onDropped?(from: NodeId, reason: DropReason, detail: string): void;
  /** The timer came late by this much: the event loop was blocked, or the process was suspended. */
  onStall?(lateMs: number): void;
  /** A write to the log has taken longer than `diskStallMs`, or such a write has ended. */
  onDiskStall?(isStalled: boolean): void;
  /** A snapshot of a group has been made, and the log compacted up to it. */
  onCompacted?(group: number, index: number): void;
  /**
   * A snapshot could not be made, sent or received; it is tried again. Without this method, a
   * group's first such failure causes a process warning, unless a lost connection explains it.
   */
  onSnapshotFailed?(group: number, error: unknown): void;
}
