/** Switches a running node to another configuration. */

import { type ConfigChange, entersJoint, leavesJoint } from "./config-change.js";
import type { LogIndex } from "./ids.js";
import { changeSimply, enterJoint, leaveJoint } from "./joint-consensus.js";
import { releaseConfirmedReads, releaseReadsBeforeCommit } from "./leader-reads.js";
import { type ConfigState, type Membership, toConfigState } from "./membership.js";
import type { NodeState } from "./node-state.js";
import { broadcastAppend, broadcastMissing, maybeCommit } from "./replication.js";

/**
 * Applies a committed change. One that a restored snapshot covers is skipped, since applying it
 * again would bring removed members back (etcd issue 11510).
 * @returns the configuration to store with the next snapshot
 * @throws RaftError `RAFT_CONFIG_CHANGE_REFUSED` when it cannot follow the present configuration
 */
export function applyConfigChange(
  node: NodeState,
  change: ConfigChange,
  changedAt: LogIndex,
): ConfigState {
  if (changedAt <= restoredThrough(node)) {
    return toConfigState(node.membership.config, node.configChangedAt);
  }
  const membership = nextMembership(node, change);
  node.configChangedAt = changedAt;
  return switchTo(node, membership);
}

/**
 * Returns the index up to which all configuration changes are already part of the current
 * configuration.
 */
function restoredThrough(node: NodeState): number {
  const { applied, unstable } = node.log;
  return Math.max(applied, unstable.snapshot?.meta.index ?? 0);
}

/**
 * The membership that `change` would lead to. The node is not changed.
 * @throws RaftError `RAFT_CONFIG_CHANGE_REFUSED`
 */
export function nextMembership(node: NodeState, change: ConfigChange): Membership {
  const { maxInflightMessages, maxInflightBytes } = node.options;
  const lastIndex = node.log.lastIndex();
  const tracking = { lastIndex, maxInflightMessages, maxInflightBytes };
  if (leavesJoint(change)) return leaveJoint(node.membership, tracking);
  if (!entersJoint(change)) return changeSimply(node.membership, change.changes, tracking);
  const autoLeave = change.transition !== "explicit";
  return enterJoint(node.membership, change.changes, { ...tracking, autoLeave });
}

function switchTo(node: NodeState, membership: Membership): ConfigState {
  node.membership = membership;
  const state = toConfigState(membership.config, node.configChangedAt);
  node.observe({ type: "configuration-changed", at: node.configChangedAt });
  if (node.role !== "leader") return state;

  if (node.progressOf(node.id) === undefined || node.isLearner) {
    // Step down, because a leader that is not a voter would lead forever, and keep the voters from
    // electing a new one.
    if (node.options.stepDownOnRemoval) node.becomeFollower(node.term, undefined);
    return state;
  }
  // A smaller quorum may commit more entries. If it does not, still send the log to new members at
  // once.
  if (maybeCommit(node)) {
    releaseReadsBeforeCommit(node);
    broadcastAppend(node);
  } else {
    broadcastMissing(node);
  }
  releaseConfirmedReads(node);
  if (node.transferee !== undefined && !node.isVoter(node.transferee)) node.transferee = undefined;
  return state;
}
