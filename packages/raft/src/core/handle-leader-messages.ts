/** What a node does with messages from the leader of its term. */

import { invariant } from "./errors.js";
import { earlierIndex, type LogIndex, type NodeId, TERM_ZERO } from "./ids.js";
import { restoreMembership } from "./joint-consensus.js";
import { type ConfigState, isMember, isSameMembership, toConfigState } from "./membership.js";
import type { AppendRequest, HeartbeatRequest, SnapshotRequest } from "./message.js";
import type { NodeState } from "./node-state.js";
import type { Snapshot } from "./storage.js";

/**
 * Appends the entries if the log matches `previous`. Otherwise it rejects them, with a hint of
 * where the two logs may match (Raft paper §5.3).
 */
export function handleAppend(node: NodeState, request: AppendRequest): void {
  const { from, previous } = request;
  const { log } = node;
  if (previous.index < log.committed) {
    acknowledge(node, from, log.committed);
    return;
  }
  const matched = log.maybeAppend(previous, request.entries, request.commit);
  if (matched !== undefined) {
    acknowledge(node, from, matched);
    return;
  }
  // Local entries with a higher term than the leader's `previous` entry cannot match. The hint
  // skips them all, so that the leader probes once per term instead of once per entry.
  const at = { index: earlierIndex(previous.index, log.lastIndex()), term: previous.term };
  const guess = log.guessMatch(at);
  node.sendAfterAppend({
    type: "append-response",
    from: node.id,
    to: from,
    term: node.term,
    index: previous.index,
    rejectedHint: { index: guess.index, term: guess.term ?? TERM_ZERO },
  });
}

function acknowledge(node: NodeState, to: NodeId, index: LogIndex): void {
  node.sendAfterAppend({ type: "append-response", from: node.id, to, term: node.term, index });
}

export function handleHeartbeat(node: NodeState, request: HeartbeatRequest): void {
  // A host that has removed this group may still get heartbeats meant for its former membership.
  // Their commit index does not apply to its empty log.
  if (node.log.lastIndex() > 0) node.log.commitTo(request.commit);
  node.send({
    type: "heartbeat-response",
    from: node.id,
    to: request.from,
    term: node.term,
    readPosition: request.readPosition,
  });
}

export function handleSnapshot(node: NodeState, request: SnapshotRequest): void {
  const restored = restoreSnapshot(node, request.snapshot);
  acknowledge(node, request.from, restored ? node.log.lastIndex() : node.log.committed);
}

/** Replaces the log by `snapshot`. @returns false if it is not needed or not for this node */
function restoreSnapshot(node: NodeState, snapshot: Snapshot): boolean {
  const { meta } = snapshot;
  if (meta.index <= node.log.committed) return false;
  invariant(node.role === "follower", () => `a ${node.role} was sent a snapshot`);
  if (!isMember(meta.config, node.id)) return false;
  if (node.log.has(meta)) {
    // The log already contains the entries that the snapshot covers, and may have later ones. Only
    // advance the commit index.
    node.log.commitTo(meta.index);
    return false;
  }
  node.log.restore(snapshot);
  adoptConfig(node, meta.config);
  node.observe({ type: "snapshot-restored", index: meta.index });
  return true;
}

/** Takes over a stored configuration. */
export function adoptConfig(node: NodeState, config: ConfigState): void {
  const { maxInflightMessages, maxInflightBytes } = node.options;
  const lastIndex = node.log.lastIndex();
  const tracking = { lastIndex, maxInflightMessages, maxInflightBytes };
  node.membership = restoreMembership(config, tracking);
  node.configChangedAt = config.changedAt;
  const restored = toConfigState(node.membership.config, config.changedAt);
  invariant(isSameMembership(config, restored), () => "cannot restore the stored configuration");
  node.observe({ type: "configuration-changed", at: config.changedAt });
}
