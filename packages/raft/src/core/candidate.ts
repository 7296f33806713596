/** The candidate and pre-candidate roles. */

import { campaign } from "./election.js";
import type { RaftErrorCode } from "./errors.js";
import { handleAppend, handleHeartbeat, handleSnapshot } from "./handle-leader-messages.js";
import type { RoleMessage, VoteResponse } from "./message.js";
import type { NodeState } from "./node-state.js";
import { broadcastAppend } from "./replication.js";

/** Handles a message of the candidate's own term. */
export function stepCandidate(node: NodeState, message: RoleMessage): RaftErrorCode | undefined {
  switch (message.type) {
    case "propose-request":
    case "read-request":
      return "RAFT_NO_LEADER";
    case "append-request":
      node.becomeFollower(message.term, message.from);
      handleAppend(node, message);
      return undefined;
    case "heartbeat-request":
      node.becomeFollower(message.term, message.from);
      handleHeartbeat(node, message);
      return undefined;
    case "snapshot-request":
      node.becomeFollower(message.term, message.from);
      handleSnapshot(node, message);
      return undefined;
    case "vote-response":
    case "pre-vote-response":
      countVote(node, message);
      return undefined;
    case "append-response":
    case "heartbeat-response":
    case "read-response":
    case "timeout-now":
    case "transfer-request":
    default:
      // These are meant for a leader or follower.
      return undefined;
  }
}

function countVote(node: NodeState, message: VoteResponse): void {
  // Pre-vote responses may still arrive during the real vote, and must not be counted in it.
  const isOurs = (node.role === "pre-candidate") === (message.type === "pre-vote-response");
  if (!isOurs) return;
  if (!node.votes.has(message.from)) node.votes.set(message.from, message.granted);
  const result = node.tally();
  if (result === "lost") {
    // The term stays the same, also after a refused pre-vote.
    node.becomeFollower(node.term, undefined);
  } else if (result === "won" && node.role === "pre-candidate") {
    campaign(node, "election");
  } else if (result === "won") {
    node.becomeLeader();
    broadcastAppend(node);
  }
}
