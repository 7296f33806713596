/** Linearizable reads at the leader (Raft thesis §6.4). */

import type { RaftErrorCode } from "./errors.js";
import type { LogIndex, NodeId } from "./ids.js";
import type { ReadRequest } from "./message.js";
import type { NodeState } from "./node-state.js";
import { type JointVoters, jointAcked, jointVote } from "./quorum.js";
import { broadcastHeartbeat } from "./replication.js";

/** Accepts a read from this node or from a follower. */
export function acceptRead(node: NodeState, request: ReadRequest): RaftErrorCode | undefined {
  const waiting = node.reads.size + node.readsBeforeCommit.length;
  if (waiting >= node.options.maxPendingReads) return "RAFT_READ_BACKLOG_FULL";
  // Until a leader commits in its own term, its commit index may lag behind earlier leaders'.
  if (!hasCommittedInTerm(node)) node.readsBeforeCommit.push(request);
  else confirmRead(node, request);
  return undefined;
}

/** Whether this leader has committed an entry of its own term. */
export function hasCommittedInTerm(node: NodeState): boolean {
  return node.log.term(node.log.committed) === node.term;
}

/** Call it whenever the commit index has moved. */
export function releaseReadsBeforeCommit(node: NodeState): void {
  if (node.readsBeforeCommit.length === 0 || !hasCommittedInTerm(node)) return;
  const requests = node.readsBeforeCommit;
  node.readsBeforeCommit = [];
  for (const request of requests) confirmRead(node, request);
}

/** Answers the reads that a quorum has confirmed by now. */
export function releaseConfirmedReads(node: NodeState): void {
  for (const read of node.reads.takeConfirmed(node.membership.config.voters)) {
    answerRead(node, read, read.index);
  }
}

function confirmRead(node: NodeState, request: ReadRequest): void {
  const { from, context } = request;
  if (node.isOnlyVoter || hasLease(node) || isQuorumWithAsker(node, from)) {
    answerRead(node, request, node.log.committed);
    return;
  }
  node.reads.add({ from, context, index: node.log.committed });
  node.reads.acknowledge(node.id, node.reads.position);
  broadcastHeartbeat(node);
}

/**
 * Whether this leader and the asker are a quorum, as in a group of three. Then the answer serves as
 * the heartbeat: an asker that has seen a later term ignores it.
 */
function isQuorumWithAsker(node: NodeState, asker: NodeId): boolean {
  if (asker === node.id) return false;
  const { voters } = node.membership.config;
  return jointVote(voters, (voter) => voter === node.id || voter === asker) === "won";
}

/**
 * Whether nobody else can be leader. That ends once a successor has been invited, because voters
 * ignore their promises for its campaign, however late that reaches them.
 */
export function hasLease(node: NodeState): boolean {
  if (node.role !== "leader" || node.hasInvitedSuccessor) return false;
  return node.options.readMode === "lease" || node.lease?.isHeld(node.term) === true;
}

function answerRead(
  node: NodeState,
  asker: { readonly from: NodeId; readonly context: number },
  index: LogIndex,
): void {
  const { from, context } = asker;
  if (from === node.id) {
    node.readStates.push({ context, index });
    return;
  }
  node.send({ type: "read-response", from: node.id, to: from, term: node.term, context, index });
}

/** A read, its asker, and the commit index when it came. */
export interface PendingRead {
  readonly from: NodeId;
  readonly context: number;
  readonly index: LogIndex;
}

/**
 * Reads of a leader that wait until a majority has confirmed that it still leads (Raft thesis
 * §6.4), in order of arrival.
 *
 * Reads are numbered from 1 in the order they come, within a term of leadership. A heartbeat
 * carries the number of the newest read there was when it was sent, and its answer confirms all
 * reads up to that number and none after. A number is never given twice, so an answer to an old
 * heartbeat cannot be taken for one to a newer read, whatever contexts callers choose and repeat.
 *
 * Invariant: waiting reads have the numbers (#confirmed, #confirmed + waiting].
 */
export class ReadQueue {
  #waiting: PendingRead[] = [];
  #confirmed = 0;
  readonly #acked = new Map<NodeId, number>();

  get size(): number {
    return this.#waiting.length;
  }

  /** What a heartbeat sent now asks to confirm; 0 when nothing waits. */
  get position(): number {
    return this.#waiting.length === 0 ? 0 : this.#confirmed + this.#waiting.length;
  }

  add(read: PendingRead): void {
    this.#waiting.push(read);
  }

  /** `voter` still followed this leader when it got the heartbeat that carried `position`. */
  acknowledge(voter: NodeId, position: number): void {
    const newest = this.#confirmed + this.#waiting.length;
    // A position that was never sent does not count.
    if (position <= 0 || position > newest) return;
    this.#acked.set(voter, Math.max(position, this.#acked.get(voter) ?? 0));
  }

  /** Takes out the reads that both majorities have confirmed. */
  takeConfirmed(voters: JointVoters): readonly PendingRead[] {
    const confirmed = jointAcked(voters, (voter) => this.#acked.get(voter));
    if (!Number.isSafeInteger(confirmed) || confirmed <= this.#confirmed) return [];
    const reads = this.#waiting.splice(0, confirmed - this.#confirmed);
    this.#confirmed = confirmed;
    return reads;
  }
}
