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
 * Whether this leader and the requesting follower together form a quorum, as in a group of three.
 * The response then replaces the confirming heartbeat, because a follower that has seen a later
 * term ignores it.
 */
function isQuorumWithAsker(node: NodeState, asker: NodeId): boolean {
  if (asker === node.id) return false;
  const { voters } = node.membership.config;
  return jointVote(voters, (voter) => voter === node.id || voter === asker) === "won";
}

/**
 * Whether this leader holds a lease, so that no other node can be leader. The lease ends once it
 * has asked a successor to take over, because voters ignore their lease promises for that campaign,
 * however late it reaches them.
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

/** A waiting read, with the node that requested it and the commit index at its arrival. */
export interface PendingRead {
  readonly from: NodeId;
  readonly context: number;
  readonly index: LogIndex;
}

/**
 * A leader's reads that wait until a majority has confirmed that it still leads (Raft thesis §6.4),
 * in order of arrival.
 *
 * Within a term of leadership, reads are numbered from 1 as they arrive. A heartbeat carries the
 * number of the newest read at the time that it is sent, and its response confirms all reads up to
 * that number and no later ones. Numbers are never reused, so the response to an old heartbeat
 * cannot confirm a newer read, even if callers repeat their contexts.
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

  /**
   * The number of the newest waiting read, which a heartbeat sent now carries. It is 0 if no read
   * waits.
   */
  get position(): number {
    return this.#waiting.length === 0 ? 0 : this.#confirmed + this.#waiting.length;
  }

  add(read: PendingRead): void {
    this.#waiting.push(read);
  }

  /**
   * Records that `voter` still followed this leader when it received the heartbeat that carried
   * `position`.
   */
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
