/**
 * Works out the configuration that follows another one (Raft thesis §4.3), without touching either:
 * callers switch to the result or drop it.
 *
 * Simple changes alter at most one voter, so that old and new majorities overlap. Anything more
 * goes through a joint configuration, in which both halves must agree:
 *
 *   (1 2 3)  ── enter, changes apply to the incoming half ──▶  (1 2 4) && (1 2 3)  ── leave ──▶  (1 2 4)
 */

import type { MemberChange } from "./config-change.js";
import { type ConfigChangeReason, isRaftError, RaftError } from "./errors.js";
import { INDEX_ZERO, type LogIndex, laterIndex, type NodeId, shiftIndex } from "./ids.js";
import {
  type ConfigState,
  type Configuration,
  checkConfiguration,
  EMPTY_MEMBERSHIP,
  isJoint,
  isSameMembership,
  type Membership,
  toConfigState,
} from "./membership.js";
import { Progress } from "./progress.js";

/** What the `Progress` of a new member starts from. */
export interface NewProgress {
  /** Last index of the log: where probing of new members begins. */
  readonly lastIndex: LogIndex;
  readonly maxInflightMessages: number;
  readonly maxInflightBytes: number;
}

/**
 * Makes `changes` directly.
 * @throws RaftError `RAFT_CONFIG_CHANGE_REFUSED` with reason `joint-active`,
 *   `all-voters-removed` or `multiple-voters`
 */
export function changeSimply(
  before: Membership,
  changes: readonly MemberChange[],
  tracking: NewProgress,
): Membership {
  if (isJoint(before.config)) throw refused("joint-active", "a joint configuration is active");
  const draft = new Draft(before, tracking);
  draft.apply(changes);
  if (differingVoters(before.config.voters.incoming, draft.incoming) > 1) {
    throw refused("multiple-voters", "more than one voter differs");
  }
  return draft.finish(false);
}

/**
 * Enters the joint configuration of the present voters and those that `changes` lead to.
 * @throws RaftError `RAFT_CONFIG_CHANGE_REFUSED` with reason `already-joint`, `no-voters` or
 *   `all-voters-removed`
 */
export function enterJoint(
  before: Membership,
  changes: readonly MemberChange[],
  tracking: NewProgress & { readonly autoLeave: boolean },
): Membership {
  if (isJoint(before.config)) throw refused("already-joint", "the configuration is already joint");
  if (before.config.voters.incoming.size === 0) {
    throw refused("no-voters", "a configuration without voters cannot become joint");
  }
  const draft = new Draft(before, tracking);
  draft.outgoing = new Set(draft.incoming);
  draft.apply(changes);
  return draft.finish(tracking.autoLeave);
}

/**
 * Leaves the joint configuration: the incoming half decides alone, staged learners become
 * learners, and members that are in neither are forgotten.
 * @throws RaftError `RAFT_CONFIG_CHANGE_REFUSED` with reason `not-joint`
 */
export function leaveJoint(before: Membership, tracking: NewProgress): Membership {
  if (!isJoint(before.config)) throw refused("not-joint", "the configuration is not joint");
  const draft = new Draft(before, tracking);
  draft.leave();
  return draft.finish(false);
}

/** Rebuilds the membership that a snapshot or the storage describes. */
export function restoreMembership(state: ConfigState, tracking: NewProgress): Membership {
  const add = (operation: MemberChange["operation"], ids: readonly NodeId[]): MemberChange[] =>
    ids.map((node) => ({ operation, node }));
  const incoming = [
    ...add("add-voter", state.voters),
    ...add("add-learner", state.learners),
    ...add("add-learner", state.learnersNext),
  ];
  // Members are added one by one, since a simple change alters only one voter.
  const oneByOne = (start: Membership, changes: readonly MemberChange[]): Membership =>
    changes.reduce((membership, one) => changeSimply(membership, [one], tracking), start);
  if (state.votersOutgoing.length === 0) return oneByOne(EMPTY_MEMBERSHIP, incoming);
  const outgoing = oneByOne(EMPTY_MEMBERSHIP, add("add-voter", state.votersOutgoing));
  const removals = add("remove", state.votersOutgoing);
  return enterJoint(outgoing, [...removals, ...incoming], {
    ...tracking,
    autoLeave: state.autoLeave,
  });
}

/** Whether {@link restoreMembership} reproduces `state` exactly. */
export function isRestorable(state: ConfigState): boolean {
  const tracking = { lastIndex: INDEX_ZERO, maxInflightMessages: 1, maxInflightBytes: 1 };
  try {
    const { config } = restoreMembership(state, tracking);
    return isSameMembership(state, toConfigState(config, state.changedAt));
  } catch (error) {
    if (isRaftError(error)) return false;
    throw error;
  }
}

/**
 * A membership that is being changed. It has its own copies of every set and of every `Progress`.
 */
class Draft {
  readonly incoming: Set<NodeId>;
  outgoing: Set<NodeId>;
  readonly #learners: Set<NodeId>;
  readonly #learnersNext: Set<NodeId>;
  readonly #progress: Map<NodeId, Progress>;
  readonly #tracking: NewProgress;

  constructor(before: Membership, tracking: NewProgress) {
    checkConfiguration(before.config, before.progress);
    this.incoming = new Set(before.config.voters.incoming);
    this.outgoing = new Set(before.config.voters.outgoing);
    this.#learners = new Set(before.config.learners);
    this.#learnersNext = new Set(before.config.learnersNext);
    this.#progress = new Map([...before.progress].map(([id, one]) => [id, one.clone()]));
    this.#tracking = tracking;
  }

  apply(changes: readonly MemberChange[]): void {
    for (const { operation, node } of changes) {
      if (node === 0) continue;
      if (operation === "add-voter") this.#makeVoter(node);
      else if (operation === "add-learner") this.#makeLearner(node);
      else if (operation === "remove") this.#remove(node);
    }
    if (this.incoming.size === 0) throw refused("all-voters-removed", "no voter would be left");
  }

  leave(): void {
    for (const id of this.#learnersNext) {
      this.#learners.add(id);
      const progress = this.#progress.get(id);
      if (progress !== undefined) progress.isLearner = true;
    }
    this.#learnersNext.clear();
    for (const id of this.outgoing) {
      if (!this.incoming.has(id) && !this.#learners.has(id)) this.#progress.delete(id);
    }
    this.outgoing = new Set();
  }

  finish(autoLeave: boolean): Membership {
    const config: Configuration = {
      voters: { incoming: this.incoming, outgoing: this.outgoing },
      learners: this.#learners,
      learnersNext: this.#learnersNext,
      autoLeave,
    };
    const progress = new Map([...this.#progress].sort(([a], [b]) => a - b));
    checkConfiguration(config, progress);
    return { config, progress };
  }

  #makeVoter(id: NodeId): void {
    const progress = this.#progress.get(id);
    this.incoming.add(id);
    if (progress === undefined) {
      this.#track(id, false);
      return;
    }
    progress.isLearner = false;
    this.#learners.delete(id);
    this.#learnersNext.delete(id);
  }

  #makeLearner(id: NodeId): void {
    const progress = this.#progress.get(id);
    if (progress === undefined) {
      this.#learners.add(id);
      this.#track(id, true);
      return;
    }
    if (progress.isLearner) return;
    this.#remove(id);
    this.#progress.set(id, progress);
    // A node cannot be both voter and learner. An outgoing voter is therefore staged in
    // `learnersNext`, and becomes a learner when the joint configuration is left.
    if (this.outgoing.has(id)) {
      this.#learnersNext.add(id);
    } else {
      progress.isLearner = true;
      this.#learners.add(id);
    }
  }

  #remove(id: NodeId): void {
    if (!this.#progress.has(id)) return;
    this.incoming.delete(id);
    this.#learners.delete(id);
    this.#learnersNext.delete(id);
    // An outgoing voter still counts toward quorums, so the leader must keep replicating to it.
    if (!this.outgoing.has(id)) this.#progress.delete(id);
  }

  #track(id: NodeId, isLearner: boolean): void {
    const next = laterIndex(this.#tracking.lastIndex, shiftIndex(INDEX_ZERO, 1));
    const { maxInflightMessages, maxInflightBytes } = this.#tracking;
    // A new member counts as active, since it has had no chance to answer before a quorum check.
    const recentActive = true;
    this.#progress.set(
      id,
      new Progress({ next, isLearner, recentActive, maxInflightMessages, maxInflightBytes }),
    );
  }
}

function differingVoters(before: ReadonlySet<NodeId>, after: ReadonlySet<NodeId>): number {
  let count = 0;
  for (const id of before) if (!after.has(id)) count += 1;
  for (const id of after) if (!before.has(id)) count += 1;
  return count;
}

function refused(reason: ConfigChangeReason, message: string): RaftError {
  return new RaftError({ code: "RAFT_CONFIG_CHANGE_REFUSED", reason, message });
}
