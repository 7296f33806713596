/** Election timeouts, heartbeats and quorum checks. The host decides how long a tick is. */

import { startElection } from "./election.js";
import { checkQuorum } from "./leader.js";
import type { NodeState } from "./node-state.js";
import { maybeLeaveJoint } from "./proposals.js";
import { broadcastHeartbeat } from "./replication.js";
import { campaignTimeout } from "./succession.js";

/** This many terms without a leader are ordinary: the first election, and one after a split vote. */
const ORDINARY_TERMS = 2;
const MAX_BACKOFF = 8;

export function tick(node: NodeState): void {
  if (node.leader !== undefined) node.leaderlessTerms = 0;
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
  if (node.isPromotable && node.electionElapsed >= backoffOf(node) * timeout) {
    node.electionElapsed = 0;
    startElection(node, node.options.preVote ? "pre-vote" : "election");
  }
}

/**
 * The factor by which the timeout grows while elections keep failing, since the writes of a vote may
 * take longer than the timeout. It needs pre-votes: with them, the term rises only while a majority
 * responds, so an outage adds no delay.
 */
function backoffOf({ options, leaderlessTerms }: NodeState): number {
  if (!options.preVote || leaderlessTerms <= ORDINARY_TERMS) return 1;
  return Math.min(2 ** (leaderlessTerms - ORDINARY_TERMS), MAX_BACKOFF);
}
