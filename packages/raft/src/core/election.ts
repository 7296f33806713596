/** Campaigns and votes (Raft paper §5.2, §5.4.1; thesis §9.6 for pre-vote). */

import { isConfigEntry } from "./entry.js";
import { type LogPosition, toTerm } from "./ids.js";
import type { VoteRequest } from "./message.js";
import type { NodeState } from "./node-state.js";
import { voterIds } from "./quorum.js";
import { successorRank } from "./succession.js";

export type CampaignKind = "pre-vote" | "election" | "transfer";

/** Starts a campaign if this node may have one. */
export function startElection(node: NodeState, kind: CampaignKind): void {
  if (node.role === "leader" || !node.isPromotable) return;
  if (kind === "transfer" && !node.isEligible) return;
  if (kind !== "transfer" && node.lease?.isGranted() === true) return;
  // A committed change that is not applied yet may alter who the voters are.
  if (node.log.applied < node.log.committed && node.log.someUnapplied(isConfigEntry)) return;
  campaign(node, kind);
}

/**
 * Requests the votes of all voters, including this node. Like any other vote, its own counts only
 * once it is durable.
 */
export function campaign(node: NodeState, kind: CampaignKind): void {
  const isPreVote = kind === "pre-vote";
  if (isPreVote) node.becomePreCandidate();
  else node.becomeCandidate();
  const term = isPreVote ? toTerm(node.term + 1) : node.term;
  node.observe({ type: "campaigning", term, isPreVote });
  const last = node.log.lastPosition();
  for (const to of voterIds(node.membership.config.voters)) {
    if (to === node.id) {
      const type = isPreVote ? "pre-vote-response" : "vote-response";
      node.sendAfterAppend({ type, from: node.id, to, term, granted: true });
      continue;
    }
    node.send({
      type: isPreVote ? "pre-vote-request" : "vote-request",
      from: node.id,
      to,
      term,
      last,
      isTransfer: kind === "transfer",
      priority: node.options.priority,
      ...knownCommit(node),
    });
  }
}

/**
 * Whether this node ignores a campaign, because it has recently heard its leader or has promised to
 * wait. A campaign for a leadership transfer is never ignored.
 */
export function isUnderLease(node: NodeState, request: VoteRequest): boolean {
  if (request.isTransfer) return false;
  const { checkQuorum, electionTicks } = node.options;
  const heardLately = node.leader !== undefined && node.electionElapsed < electionTicks;
  return (checkQuorum && heardLately) || node.lease?.isGranted() === true;
}

/**
 * Answers a campaign. Learners vote as well: they may have been promoted without knowing it yet.
 */
export function answerVote(node: NodeState, request: VoteRequest): void {
  const isPreVote = request.type === "pre-vote-request";
  const isFree = node.vote === undefined && node.leader === undefined;
  const canVote = node.vote === request.from || isFree || (isPreVote && request.term > node.term);
  const isFit = !node.hasForgottenGroup && node.log.isUpToDate(request.last);
  const granted = canVote && isFit && !isOutranked(node, request);
  const type = isPreVote ? "pre-vote-response" : "vote-response";
  // A grant carries the requested term, since the candidate would discard a response with an older
  // one as stale. A refusal carries this node's term, so that the candidate can catch up.
  const term = granted ? request.term : node.term;
  const commit = granted ? {} : knownCommit(node);
  node.sendAfterAppend({ type, from: node.id, to: request.from, term, granted, ...commit });
  node.observe({ type: "voted", candidate: request.from, granted, isPreVote });
  if (granted && !isPreVote) {
    node.electionElapsed = 0;
    node.vote = request.from;
  }
  if (isPreVote && shouldStepIn(node, request)) startElection(node, "pre-vote");
}

/**
 * Whether this node should campaign at once: it is next in the order of successors, and the
 * candidate's log is behind its own.
 */
function shouldStepIn(node: NodeState, request: VoteRequest): boolean {
  if (node.role !== "follower" || !node.isEligible || request.term <= node.term) return false;
  return successorRank(node, request.from) === 0 && !node.log.isUpToDate(request.last);
}

/** The commit position to share in an election, if any. */
export function knownCommit(node: NodeState): { readonly committed?: LogPosition } {
  const index = node.log.committed;
  const term = node.log.term(index);
  if (!node.options.shareCommitInElections || term === undefined || index === 0) return {};
  return { committed: { index, term } };
}

/**
 * Commits up to a position that another member knows to be committed. If this log has that entry,
 * it has all earlier ones (log matching, Raft paper §5.3), whatever the term. A campaign ends if
 * this commits a configuration change, as it was started under another configuration.
 */
export function learnCommit(node: NodeState, committed: LogPosition | undefined): void {
  if (committed === undefined || node.role === "leader") return;
  if (committed.index <= node.log.committed || !node.log.has(committed)) return;
  node.log.commitTo(committed.index);
  if (node.role !== "follower" && node.log.someUnapplied(isConfigEntry)) {
    node.becomeFollower(node.term, undefined);
  }
}

/**
 * Whether this node refuses a candidate because of its lower priority. That applies only if their
 * logs end at the same position and this node could lead itself. A longer log wins whatever its
 * priority, so priorities never leave a group without a leader.
 */
function isOutranked(node: NodeState, request: VoteRequest): boolean {
  if (request.isTransfer || !node.isPromotable || !node.isEligible) return false;
  return (
    request.priority < node.options.priority && isSameEnd(node.log.lastPosition(), request.last)
  );
}

function isSameEnd(a: LogPosition, b: LogPosition): boolean {
  return a.index === b.index && a.term === b.term;
}
