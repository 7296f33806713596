/**
 * The work that a node hands to its host.
 *
 * Storage is always asynchronous: the host may take the next {@link Ready} before earlier tasks
 * are done, as long as append tasks are written in order, and apply tasks applied in order. When
 * an append task is durable, its responses are delivered: to other members over the network, to
 * this node by `step`. That is what keeps a vote or an acknowledgement from being heard before it
 * is on disk (Raft thesis §3.8). A host with blocking storage does all of that at once.
 */

import type { Entry } from "./entry.js";
import type { LogIndex, NodeId } from "./ids.js";
import type { AppendDone, ApplyDone, Message, PeerMessage } from "./message.js";
import type { NodeState } from "./node-state.js";
import type { Role } from "./options.js";
import type { HardState, Snapshot } from "./storage.js";

/** State that the host may want to know, and need not store. */
export interface SoftState {
  readonly leader: NodeId | undefined;
  readonly role: Role;
}

/** The read numbered `context` may be served once everything up to `index` is applied. */
export interface ReadState {
  readonly context: number;
  readonly index: LogIndex;
}

export interface AppendTask {
  /** The new hard state; absent if it has not changed. */
  readonly hardState?: HardState;
  /** Replaces log and state machine. Entries of the same task follow behind it. */
  readonly snapshot?: Snapshot;
  /** These overwrite the log from the first one's index on, after the snapshot is stored. */
  readonly entries: readonly Entry[];
  /**
   * Deliver these in order, once this task and all before it are durable. Each goes to its `to`: to
   * other members, or back into this node by `step`.
   */
  readonly responses: readonly Message[];
  /**
   * Term, vote or entries changed, so the write must be synced before the responses are sent. When
   * false, the write may be lazy; its responses still wait for the writes before it.
   */
  readonly mustSync: boolean;
}

export interface ApplyTask {
  /** Committed entries, contiguous, each handed out exactly once. */
  readonly entries: readonly Entry[];
  /** Pass this to `step` once the entries are applied. */
  readonly response: ApplyDone;
}

export interface Ready {
  /** Present when changed. */
  readonly softState?: SoftState;
  readonly readStates: readonly ReadState[];
  /** Messages to send at once, since none of them waits for the disk. */
  readonly messages: readonly PeerMessage[];
  readonly append?: AppendTask;
  readonly apply?: ApplyTask;
}

/**
 * A mutable form of `Shape`, so that optional fields can be assigned. Adding them by spread is
 * several times slower.
 */
type Draft<Shape> = { -readonly [Field in keyof Shape]: Shape[Field] };

/** Collects the work that has come up since the last time, and hands it out. */
export class ReadyBuilder {
  readonly #node: NodeState;
  #softState: SoftState;
  #hardState: HardState;

  constructor(node: NodeState) {
    this.#node = node;
    this.#softState = currentSoftState(node);
    this.#hardState = currentHardState(node);
  }

  get hasReady(): boolean {
    const node = this.#node;
    const { unstable } = node.log;
    return (
      node.messages.length > 0 ||
      node.afterAppend.length > 0 ||
      unstable.hasNextEntries ||
      node.log.hasNextCommitted(node.options.applyBeforeStable) ||
      !this.#isHardStateHandedOut() ||
      !this.#isSoftStateHandedOut() ||
      node.readStates.length > 0 ||
      unstable.nextSnapshot() !== undefined
    );
  }

  /** Takes everything: what is handed out here is never handed out again. */
  take(): Ready {
    const node = this.#node;
    const append = this.#takeAppend();
    const apply = this.#takeApply();
    const ready: Draft<Ready> = { readStates: node.readStates, messages: node.messages };
    if (!this.#isSoftStateHandedOut()) ready.softState = currentSoftState(node);
    if (append !== undefined) ready.append = append;
    if (apply !== undefined) ready.apply = apply;
    if (ready.softState !== undefined) this.#softState = ready.softState;
    node.messages = [];
    node.readStates = [];
    node.log.unstable.acceptInProgress();
    if (apply !== undefined) node.log.acceptApplying(apply.entries, node.options.applyBeforeStable);
    return ready;
  }

  #takeAppend(): AppendTask | undefined {
    const node = this.#node;
    const { unstable } = node.log;
    const entries = unstable.nextEntries();
    const snapshot = unstable.nextSnapshot();
    const isStateNew = !this.#isHardStateHandedOut();
    const waiting = node.afterAppend;
    const hasWork =
      entries.length > 0 || snapshot !== undefined || isStateNew || waiting.length > 0;
    if (!hasWork) return undefined;

    const hardState = currentHardState(node);
    const previous = this.#hardState;
    node.afterAppend = [];
    this.#hardState = hardState;
    const task: Draft<AppendTask> = {
      entries,
      responses: this.#responses(waiting, snapshot),
      mustSync:
        entries.length > 0 || hardState.term !== previous.term || hardState.vote !== previous.vote,
    };
    if (isStateNew) task.hardState = hardState;
    if (snapshot !== undefined) task.snapshot = snapshot;
    return task;
  }

  /**
   * Returns an append task's responses, including its `append-done` report. That report names the
   * end of the whole log, not of the task's own entries, and is added to every task while any entry
   * is unstable.
   *
   * Reports from an earlier term are ignored. Writes that are still in flight may have replaced
   * those entries with a later leader's, and then with the original ones again. The next report, in
   * the new term, covers the entries instead.
   */
  #responses(waiting: Message[], snapshot: Snapshot | undefined): readonly Message[] {
    const node = this.#node;
    const hasUnstable = node.log.unstable.hasEntries;
    if (!hasUnstable && snapshot === undefined) return waiting;
    const done: Draft<AppendDone> = { type: "append-done", to: node.id, term: node.term };
    if (hasUnstable) done.last = node.log.lastPosition();
    if (snapshot !== undefined) done.snapshot = snapshot;
    waiting.push(done);
    return waiting;
  }

  #takeApply(): ApplyTask | undefined {
    const node = this.#node;
    const entries: readonly Entry[] = node.log.nextCommitted(node.options.applyBeforeStable);
    if (entries.length === 0) return undefined;
    return { entries, response: { type: "apply-done", to: node.id, entries } };
  }

  #isSoftStateHandedOut(): boolean {
    const { leader, role } = this.#node;
    return this.#softState.leader === leader && this.#softState.role === role;
  }

  #isHardStateHandedOut(): boolean {
    const { term, vote, log } = this.#node;
    const last = this.#hardState;
    return last.term === term && last.vote === vote && last.commit === log.committed;
  }
}

function currentSoftState(node: NodeState): SoftState {
  return { leader: node.leader, role: node.role };
}

function currentHardState(node: NodeState): HardState {
  const { term, vote, log, forgotten } = node;
  const commit = log.committed;
  return forgotten ? { term, vote, commit, forgotten } : { term, vote, commit };
}
