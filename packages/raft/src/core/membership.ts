/**
 * Who is in the group: the working form (sets, to decide quorums) and the stored form (sorted
 * lists, in snapshots).
 *
 * Invariants, checked by `checkConfiguration` before a configuration is used:
 * - a learner is in neither half of the voters;
 * - a staged learner (`learnersNext`) is a voter of the outgoing half: it becomes a learner when
 *   the joint configuration is left;
 * - staged learners and automatic leaving exist only while joint;
 * - every member has a progress.
 */

import { requireArray, requireBytes, requireObject } from "./arguments.js";
import { NO_BYTES } from "./entry.js";
import { RaftError } from "./errors.js";
import { type LogIndex, type NodeId, toLogIndex, toNodeId, toTerm } from "./ids.js";
import type { Progress } from "./progress.js";
import { isVoter, type JointVoters, voterIds } from "./quorum.js";
import type { Snapshot } from "./storage.js";

/** A configuration in the form that decides quorums. It is never changed. */
export interface Configuration {
  readonly voters: JointVoters;
  readonly learners: ReadonlySet<NodeId>;
  readonly learnersNext: ReadonlySet<NodeId>;
  /** Whether a joint configuration is left as soon as entering it has been applied. */
  readonly autoLeave: boolean;
}

/** A configuration to store. Lists ascend. */
export interface ConfigState {
  readonly voters: readonly NodeId[];
  readonly votersOutgoing: readonly NodeId[];
  readonly learners: readonly NodeId[];
  readonly learnersNext: readonly NodeId[];
  readonly autoLeave: boolean;
  /** The index of the entry that created this configuration, or 0 for the group's initial one. */
  readonly changedAt: LogIndex;
}

/**
 * Each member's replication progress, in ascending order of ID, so that every leader visits members
 * in the same order.
 */
export type ProgressMap = ReadonlyMap<NodeId, Progress>;

export interface Membership {
  readonly config: Configuration;
  readonly progress: ProgressMap;
}

export const EMPTY_MEMBERSHIP: Membership = {
  config: {
    voters: { incoming: new Set(), outgoing: new Set() },
    learners: new Set(),
    learnersNext: new Set(),
    autoLeave: false,
  },
  progress: new Map(),
};

export const EMPTY_CONFIG_STATE: ConfigState = {
  voters: [],
  votersOutgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
  changedAt: toLogIndex(0),
};

/** The configuration that a new group is bootstrapped with. Ids may come in any order. */
export function foundingConfig(members: {
  readonly voters: readonly number[];
  readonly learners?: readonly number[];
}): ConfigState {
  requireObject("members", members, "an object such as { voters: [1, 2, 3] }");
  requireArray("voters", members.voters, "node IDs");
  requireArray("learners", members.learners ?? [], "node IDs");
  return {
    ...EMPTY_CONFIG_STATE,
    voters: sorted(members.voters.map(toNodeId)),
    learners: sorted((members.learners ?? []).map(toNodeId)),
  };
}

export function isJoint(config: Configuration): boolean {
  return config.voters.outgoing.size > 0;
}

/** Whether the node is a voter of either half or a learner. */
export function isMember(config: ConfigState, id: NodeId): boolean {
  // Staged learners are outgoing voters, so they are covered.
  return (
    config.voters.includes(id) || config.learners.includes(id) || config.votersOutgoing.includes(id)
  );
}

export function toConfigState(config: Configuration, changedAt: LogIndex): ConfigState {
  return {
    voters: sorted(config.voters.incoming),
    votersOutgoing: sorted(config.voters.outgoing),
    learners: sorted(config.learners),
    learnersNext: sorted(config.learnersNext),
    autoLeave: config.autoLeave,
    changedAt,
  };
}

/** Whether both have the same members in the same roles, whatever their order and `changedAt`. */
export function isSameMembership(a: ConfigState, b: ConfigState): boolean {
  return (
    a.autoLeave === b.autoLeave &&
    isSameSet(a.voters, b.voters) &&
    isSameSet(a.votersOutgoing, b.votersOutgoing) &&
    isSameSet(a.learners, b.learners) &&
    isSameSet(a.learnersNext, b.learnersNext)
  );
}

function isSameSet(a: readonly NodeId[], b: readonly NodeId[]): boolean {
  const inA = new Set(a);
  const inB = new Set(b);
  return inA.size === inB.size && [...inA].every((id) => inB.has(id));
}

function sorted(ids: Iterable<NodeId>): NodeId[] {
  return [...ids].sort((a, b) => a - b);
}

/** @throws RaftError `RAFT_CONFIG_CHANGE_REFUSED`, reason `inconsistent` */
export function checkConfiguration(config: Configuration, progress: ProgressMap): void {
  const { voters, learners, learnersNext } = config;
  for (const id of [...voterIds(voters), ...learners, ...learnersNext]) {
    if (!progress.has(id)) throw inconsistent(`member ${id} has no progress`);
  }
  for (const id of learnersNext) {
    if (!voters.outgoing.has(id))
      throw inconsistent(`staged learner ${id} is not an outgoing voter`);
    if (progress.get(id)?.isLearner) throw inconsistent(`staged learner ${id} is tracked as one`);
  }
  for (const id of learners) {
    if (isVoter(voters, id)) throw inconsistent(`${id} is a learner and a voter`);
    if (!progress.get(id)?.isLearner) throw inconsistent(`learner ${id} is not tracked as one`);
  }
  if (!isJoint(config) && (learnersNext.size > 0 || config.autoLeave)) {
    throw inconsistent("staged learners or automatic leaving outside a joint configuration");
  }
}

function inconsistent(what: string): RaftError {
  return new RaftError({
    code: "RAFT_CONFIG_CHANGE_REFUSED",
    reason: "inconsistent",
    message: `inconsistent configuration: ${what}`,
  });
}

/**
 * Returns the snapshot that every founder (initial member) stores before its first start. Members
 * that join later start empty. The snapshot has index 1, so they are always sent a snapshot, and
 * never get the log without the initial configuration.
 * @param data state that the group starts from; empty by default
 */
export function foundingSnapshot(
  members: Parameters<typeof foundingConfig>[0],
  data: Uint8Array = NO_BYTES,
): Snapshot {
  requireBytes("data", data);
  return {
    meta: { index: toLogIndex(1), term: toTerm(1), config: foundingConfig(members) },
    data,
  };
}
