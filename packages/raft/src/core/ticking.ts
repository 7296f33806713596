/** Election timeouts, heartbeats and quorum checks. The host decides how long a tick is. */

import { startElection } from "./election.js";
import { checkQuorum } from "./leader.js";
import type { NodeState } from "./node-state.js";
import { maybeLeaveJoint } from "./proposals.js";
import { broadcastHeartbeat } from "./replication.js";
import { campaignTimeout } from "./succession.js";

export function tick(node: NodeState): void {
  if (node.role === "leader") tickLeader(node);
  else tickOthers(node);
}

function tickLeader(node: NodeState): void {
  const { electionTicks, heartbeatTicks } = node.options;
  node.heartbeatElapsed += 1;
  node.electionElapsed += 1;
  node.transferElapsed += 1;
  if (node.electionElapsed >= electionTicks) {
    node.electionElapsed = 0;
    if (node.options.checkQuorum) checkQuorum(node);
  }
  if (isLeader(node) && node.transferElapsed >= electionTicks) {
    node.transferElapsed = 0;
    // Abandon a transfer that has not succeeded within an election timeout, and accept proposals
    // again.
    node.transferee = undefined;
    maybeLeaveJoint(node);
  }
  if (isLeader(node) && node.heartbeatElapsed >= heartbeatTicks) {
    node.heartbeatElapsed = 0;
    broadcastHeartbeat(node);
  }
}

function isLeader(node: NodeState): boolean {
  return node.role === "leader";
}

function tickOthers(node: NodeState): void {
  node.electionElapsed += 1;
  // A sole voter ignores its reluctance, since no other node could campaign. A reluctance of
  // Infinity still applies.
  const isAlone = node.isOnlyVoter && node.reluctanceTicks < Number.POSITIVE_INFINITY;
  const timeout = campaignTimeout(node) + (isAlone ? 0 : node.reluctanceTicks);
  if (node.isPromotable && node.electionElapsed >= timeout) {
    node.electionElapsed = 0;
    startElection(node, node.options.preVote ? "pre-vote" : "election");
  }
}
