/**
 * Compares a message's term with the node's before it is handled (Raft paper §5.1). A later term
 * makes the node a follower, and a message of an earlier one is ignored. Reads at followers rest on
 * that too: see `isQuorumWithAsker`.
 */

import { isUnderLease, knownCommit } from "./election.js";
import { INDEX_ZERO } from "./ids.js";
import type { PeerMessage } from "./message.js";
import type { NodeState } from "./node-state.js";

/** @returns whether the message is to be handled further */
export function checkTerm(node: NodeState, message: PeerMessage): boolean {
  if (!("term" in message) || message.term === node.term) return true;
  return message.term > node.term ? checkLaterTerm(node, message) : checkEarlierTerm(node, message);
}

type InTerm = Extract<PeerMessage, { readonly term: unknown }>;

function checkLaterTerm(node: NodeState, message: InTerm): boolean {
  switch (message.type) {
    case "vote-request":
    case "pre-vote-request":
      if (isUnderLease(node, message)) {
        node.observe({ type: "message-ignored", message: message.type, reason: "under-lease" });
        return false;
      }
      // A pre-vote for a later term does not begin that term.
      if (message.type === "vote-request") node.becomeFollower(message.term, undefined);
      return true;
    case "pre-vote-response":
      // A grant carries the requested term, which has not begun yet. A refusal carries the sender's
      // own term, which this node adopts.
      if (!message.granted) node.becomeFollower(message.term, undefined);
      return true;
    case "append-request":
    case "heartbeat-request":
    case "snapshot-request":
      node.becomeFollower(message.term, message.from);
      return true;
    case "append-response":
    case "heartbeat-response":
    case "vote-response":
    case "read-response":
    case "transfer-request":
    case "timeout-now":
    default:
      node.becomeFollower(message.term, undefined);
      return true;
  }
}

function checkEarlierTerm(node: NodeState, message: InTerm): boolean {
  const { checkQuorum, preVote } = node.options;
  const { id, term } = node;
  const isFromLeader = message.type === "append-request" || message.type === "heartbeat-request";
  if (isFromLeader && (checkQuorum || preVote)) {
    // This node may have raised its term while it was partitioned. The others still hear their
    // leader, so they ignore its campaigns. It can rejoin only by telling that leader of the later
    // term.
    const answer = { type: "append-response", from: id, to: message.from, term } as const;
    node.sendAfterAppend({ ...answer, index: INDEX_ZERO });
  } else if (message.type === "pre-vote-request") {
    // Without an answer two nodes could wait for each other forever.
    const answer = { type: "pre-vote-response", from: id, to: message.from, term } as const;
    node.sendAfterAppend({ ...answer, granted: false, ...knownCommit(node) });
  } else {
    node.observe({ type: "message-ignored", message: message.type, reason: "earlier-term" });
  }
  return false;
}
