/**
 * The interfaces for your replicated code. Both kinds are given the committed commands of their
 * group in order, the same on every member, and must come to the same state from them: no clock, no
 * randomness, no iteration in an order that may differ.
 *
 * The host never calls into a state machine while an earlier call is in flight, except that `close`
 * does not wait for a slow snapshot. A call that throws, or whose promise rejects, stops its group
 * on this host: what it holds is then uncertain.
 */

import type { LogIndex, Term } from "../core/ids.js";

/** A committed command. `data` must not be changed. */
export interface Command {
  readonly index: LogIndex;
  readonly term: Term;
  readonly data: Uint8Array;
}

/** The answer to each command, in their order: what `propose` resolves with. */
export type ApplyResults = readonly (Uint8Array | undefined)[];

/** Bytes of a snapshot in pieces of any size. */
export type SnapshotChunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

/** A state machine in memory. The host keeps its snapshots on disk, and restores it at start. */
export interface InMemoryStateMachine {
  readonly kind: "in-memory";
  /** Applies one or more commands. Returning the results synchronously avoids a delay. */
  apply(commands: readonly Command[]): ApplyResults | Promise<ApplyResults>;
  /**
   * The state as it is now. An array is copied at once. Commands wait while a generator, an
   * iterator or a stream is read, so it may read the live state.
   */
  snapshot(): SnapshotChunks;
  /**
   * Whether the chunks of `snapshot` are unaffected by later commands. If true, commands do not
   * wait for them, except for a generator's first chunk. If false, they always wait for the last.
   * If unset, they wait up to 2 seconds. Then the snapshot is discarded, and the next gets twice the
   * time.
   */
  readonly snapshotIsCopy?: boolean | undefined;
  /**
   * Replaces the state. Called at start too, when there is a snapshot. The group stops if this
   * resolves before it has read all chunks.
   */
  restore(chunks: AsyncIterable<Uint8Array>): Promise<void>;
  /** Called once, when the group closes. */
  close?(): Promise<void>;
}

/** A snapshot of a state machine on disk. */
export interface TakenSnapshot {
  /** Every command up to here is in it, and none after. */
  readonly index: number;
  readonly chunks: SnapshotChunks;
}

/**
 * A state machine that stores its state on disk, and stores the index of its last command
 * atomically with its data. It may lose recent commands in a crash, as long as it loses the last
 * ones: the host applies them again.
 */
export interface OnDiskStateMachine {
  readonly kind: "on-disk";
  /**
   * Opens the state.
   * @param fail stops the group: for work that fails in the background, between two calls
   * @returns the index of the last command in it; 0 when it is empty
   */
  open(fail?: (error: unknown) => void): Promise<number>;
  /**
   * Applies one or more commands, and stores the last one's index with their effects.
   * @param isAwaited whether a `propose` on this node waits for the result of the command at an
   *   index. Other results are used only by sessions, so a machine without any may leave them out.
   */
  apply(
    commands: readonly Command[],
    isAwaited?: (index: LogIndex) => boolean,
  ): ApplyResults | Promise<ApplyResults>;
  /**
   * Makes all applied commands durable. The log is compacted only up to the index that it returns.
   * @returns an index that the state reaches even after a crash
   */
  sync(): Promise<number>;
  /** The state as it is now. */
  snapshot(): TakenSnapshot | Promise<TakenSnapshot>;
  /** See {@link InMemoryStateMachine.snapshotIsCopy}. */
  readonly snapshotIsCopy?: boolean | undefined;
  /**
   * Replaces the state by a snapshot, durably, so that its last applied index is `snapshot.index`.
   * After a crash in the middle, `open` must return a lower index, and the host restores again.
   * The group stops if this resolves before it has read all chunks.
   */
  restore(snapshot: {
    readonly index: number;
    readonly chunks: AsyncIterable<Uint8Array>;
  }): Promise<void>;
  /** Called once, when the group closes. */
  close?(): Promise<void>;
}

export type StateMachine = InMemoryStateMachine | OnDiskStateMachine;
