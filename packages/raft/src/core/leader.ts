/** The leader role. */

import { invariant, type RaftErrorCode } from "./errors.js";
import { INDEX_ZERO, type NodeId } from "./ids.js";
import { acceptRead, releaseConfirmedReads, releaseReadsBeforeCommit } from "./leader-reads.js";
import type { AppendResponse, HeartbeatResponse, RoleMessage } from "./message.js";
import type { NodeState } from "./node-state.js";
import type { Progress } from "./progress.js";
import { acceptProposal } from "./proposals.js";
import { broadcastAppend, maybeCommit, maybeSendAppend } from "./replication.js";

/** Handles a message of the leader's own term. */
export function stepLeader(node: NodeState, message: RoleMessage): RaftErrorCode | undefined {
  switch (message.type) {
    case "propose-request":
      return acceptProposal(node, message.entries)?.code;
    case "read-request":
      return acceptRead(node, message);
    case "transfer-request":
      transferLeadership(node, message.transferee);
      return undefined;
    case "append-response":
      // Within this term, no member can have an entry that its leader lacks.
      if (message.index > node.log.lastIndex()) return "RAFT_BAD_MESSAGE";
      withProgress(node, message.from, (progress) => {
        progress.recentActive = true;
        if (message.rejectedHint === undefined) handleAcknowledged(node, progress, message);
        else handleRejected(node, progress, message, message.rejectedHint);
      });
      return undefined;
    case "heartbeat-response":
      withProgress(node, message.from, (progress) =>
        handleHeartbeatResponse(node, progress, message),
      );
      return undefined;
    case "append-request":
    case "heartbeat-request":
    case "snapshot-request":
      return secondLeader(node, message.from);
    case "vote-response":
    case "pre-vote-response":
    case "read-response":
    case "timeout-now":
    default:
      // These are late messages from when this node was a candidate or follower.
      return undefined;
  }
}

/**
 * Two leaders in one term mean that some node voted twice, so Raft's guarantees no longer hold
 * (§5.2).
 */
function secondLeader(node: NodeState, other: NodeId): RaftErrorCode | undefined {
  invariant(other === node.id, () => `${other} also leads in term ${node.term}`);
  return "RAFT_BAD_MESSAGE";
}

function withProgress(node: NodeState, id: NodeId, act: (progress: Progress) => void): void {
  const progress = node.progressOf(id);
  if (progress !== undefined) act(progress);
}

/**
 * Handles a rejected append. The hint says where the member's log may match. Our entries with a
 * later term than the hint's cannot match there, so those are skipped too (Raft paper §5.3, last
 * part).
 */
function handleRejected(
  node: NodeState,
  progress: Progress,
  response: AppendResponse,
  hint: NonNullable<AppendResponse["rejectedHint"]>,
): void {
  const probe = hint.term > 0 ? node.log.guessMatch(hint).index : hint.index;
  if (!progress.maybeDecrease(response.index, probe)) return;
  if (progress.state === "replicate") progress.becomeProbe();
  maybeSendAppend(node, response.from, progress, true);
}

function handleAcknowledged(node: NodeState, progress: Progress, response: AppendResponse): void {
  const { from, index } = response;
  // A response ends the probe state even if it only confirms the known `match`.
  const endsProbe = progress.state === "probe" && progress.match === index;
  if (!progress.maybeUpdate(index) && !endsProbe) return;
  if (progress.state === "probe") {
    progress.becomeReplicate();
  } else if (progress.state === "snapshot" && progress.match + 1 >= node.log.firstIndex()) {
    // Whichever snapshot the member got, the log has the entries that follow it.
    progress.becomeProbe();
    progress.becomeReplicate();
  } else if (progress.state === "snapshot" && progress.match >= progress.pendingSnapshot) {
    // The member has the snapshot, but the log has been compacted past it meanwhile, so it needs a
    // newer one.
    progress.becomeProbe();
  } else if (progress.state === "replicate") {
    progress.inflights.freeThrough(index);
  }

  if (maybeCommit(node)) {
    releaseReadsBeforeCommit(node);
    broadcastAppend(node);
  } else if (from !== node.id && progress.canBumpCommit(node.log.committed)) {
    maybeSendAppend(node, from, progress, true);
  }
  // The in-flight window may now have room for several messages, so fill it.
  if (from !== node.id) {
    while (maybeSendAppend(node, from, progress, false));
  }
  if (from === node.transferee && progress.match === node.log.lastIndex()) {
    sendTimeoutNow(node, from);
  }
}

function handleHeartbeatResponse(
  node: NodeState,
  progress: Progress,
  response: HeartbeatResponse,
): void {
  progress.recentActive = true;
  progress.isFlowPaused = false;
  // A lagging member may have lost appends, and the answer to a probe may have been lost.
  if (progress.match < node.log.lastIndex() || progress.state === "probe") {
    maybeSendAppend(node, response.from, progress, true);
  }
  if (response.readPosition === 0) return;
  node.reads.acknowledge(response.from, response.readPosition);
  releaseConfirmedReads(node);
}

/** Steps down when a quorum has been silent since the last call. */
export function checkQuorum(node: NodeState): void {
  if (!node.isQuorumActive()) {
    node.observe({ type: "quorum-lost", term: node.term });
    node.becomeFollower(node.term, undefined);
  }
  for (const [id, progress] of node.membership.progress) {
    if (id !== node.id) progress.recentActive = false;
  }
}

/** The transport could not deliver to `id`: what was in flight is probably lost. */
export function handleUnreachable(node: NodeState, id: NodeId): void {
  const progress = node.progressOf(id);
  if (progress?.state === "replicate") progress.becomeProbe();
}

/** The host has finished sending a snapshot to `id`, or failed to. */
export function handleSnapshotStatus(node: NodeState, id: NodeId, delivered: boolean): void {
  const progress = node.progressOf(id);
  if (progress?.state !== "snapshot") return;
  // After a failed snapshot, probing must not start from its index.
  if (!delivered) progress.pendingSnapshot = INDEX_ZERO;
  progress.becomeProbe();
  // Pause until the member responds. After a failure, its response to the next heartbeat ends the
  // pause.
  progress.isFlowPaused = true;
}

/**
 * Hands leadership over (Raft thesis §3.10): bring `transferee` up to date, then let it campaign.
 */
export function transferLeadership(node: NodeState, transferee: NodeId, isUrgent = false): void {
  const progress = node.progressOf(transferee);
  if (progress === undefined || progress.isLearner) return;
  if (node.transferee === transferee) return;
  node.transferee = undefined;
  if (transferee === node.id) return;
  // The transfer's timeout has its own counter, separate from that of quorum checks. Otherwise a
  // leader that keeps starting transfers, as one with a slow disk does, would never notice that it
  // has lost its quorum.
  node.transferElapsed = 0;
  node.transferee = transferee;
  if (progress.match === node.log.lastIndex()) sendTimeoutNow(node, transferee);
  else if (isUrgent && progress.state === "replicate") sendTimeoutNow(node, transferee);
  else maybeSendAppend(node, transferee, progress, true);
}

function sendTimeoutNow(node: NodeState, to: NodeId): void {
  node.hasInvitedSuccessor = true;
  node.send({ type: "timeout-now", from: node.id, to, term: node.term });
}
