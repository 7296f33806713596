/**
 * After a leader is lost, members campaign in an agreed order of *successors* instead of after
 * random timeouts. So groups with the same members elect the same node at the same time. Only
 * timing depends on this order, and it applies only to the first election; later attempts are
 * random again.
 */
import type { NodeId } from "./ids.js";
import type { NodeState } from "./node-state.js";

/** The share of an election timeout that each successor has before the next one campaigns. */
const TURN = 0.3;

/** This node's place among the successors, without the leader and `except`; -1 if it has none. */
export function successorRank(node: NodeState, except?: NodeId): number {
  const others = node.successors?.().filter((id) => id !== node.leader && id !== except);
  return others?.indexOf(node.id) ?? -1;
}

/** The ticks without a leader after which this node campaigns. */
export function campaignTimeout(node: NodeState): number {
  const { electionTicks, heartbeatTicks } = node.options;
  const isLost = node.leader !== undefined && node.electionElapsed >= electionTicks;
  const rank = isLost ? successorRank(node) : -1;
  if (rank < 0) return node.electionTimeout;
  // Add one heartbeat interval, because a voter that received one more heartbeat than this node
  // would ignore an earlier campaign.
  return electionTicks + heartbeatTicks + rank * Math.ceil(TURN * electionTicks);
}
