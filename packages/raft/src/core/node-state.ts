/**
 * Everything one node knows, and the moves between roles (Raft paper figure 4).
 *
 *   follower ──▶ pre-candidate ──▶ candidate ──▶ leader
 *       ▲──────────────┴───────────────┴───────────┘  a later term, a leader, a lost vote
 *
 * The files of the roles hold what happens in each; this one holds what they share.
 *
 * Invariants: `vote` changes from undefined to a node at most once per term. A message that speaks
 * for stored state (`afterAppend`) never leaves before that state is durable.
 */

import { requireInteger } from "./arguments.js";
import { type Entry, NO_BYTES, type ProposedEntry, payloadBytes } from "./entry.js";
import { invariant } from "./errors.js";
import {
  INDEX_ZERO,
  isAsUpToDate,
  type LogIndex,
  type LogPosition,
  type NodeId,
  shiftIndex,
  type Term,
  toTerm,
} from "./ids.js";
import { ReadQueue } from "./leader-reads.js";
import { EMPTY_MEMBERSHIP, type Membership } from "./membership.js";
import type { PeerMessage, ReadRequest } from "./message.js";
import type {
  CoreEvent,
  CoreObserver,
  LeaderLease,
  RaftCoreDeps,
  Random,
  ResolvedOptions,
  Role,
} from "./options.js";
import { Progress } from "./progress.js";
import { isVoter, jointAcked, jointVote, type VoteResult } from "./quorum.js";
import { RaftLog } from "./raft-log.js";
import type { ReadState } from "./ready.js";
import type { HardState } from "./storage.js";

export class NodeState {
  readonly id: NodeId;
  options: ResolvedOptions;
  readonly log: RaftLog;
  readonly #random: Random;
  readonly #observer: CoreObserver | undefined;
  readonly lease: LeaderLease | undefined;
  readonly successors: RaftCoreDeps["successors"];

  term: Term;
  vote: NodeId | undefined;
  role: Role = "follower";
  leader: NodeId | undefined;
  membership: Membership = EMPTY_MEMBERSHIP;
  /** Index of the entry that made the present configuration. */
  configChangedAt: LogIndex = INDEX_ZERO;

  /** Ticks since the leader was heard, or since the last check of the quorum for a leader. */
  electionElapsed = 0;
  heartbeatElapsed = 0;
  /** Leader: ticks since the present transfer began. */
  transferElapsed = 0;
  /** Drawn from [electionTicks, 2 × electionTicks) at each change of role or term. */
  electionTimeout = 0;
  /**
   * How many ticks beyond its election timeout this node waits before it campaigns, because its
   * host is unfit to lead. It is 0 for a fit host. With Infinity, the node never campaigns.
   */
  reluctanceTicks = 0;
  /** How often the term has risen since this node last knew a leader at a tick. */
  leaderlessTerms = 0;
  /** The end of the log that this node removed; see {@link NodeState.hasForgottenGroup}. */
  readonly forgotten: LogPosition | undefined;

  /** Votes heard in this campaign. The first of each node counts. */
  readonly votes = new Map<NodeId, boolean>();
  /** Leader: whom leadership is being handed to. */
  transferee: NodeId | undefined;
  /**
   * Leader: whether a member has been asked to take over. It may do so at any later time in this
   * term.
   */
  hasInvitedSuccessor = false;
  /** Leader: no configuration change may be proposed before this index is applied. */
  pendingConfigIndex: LogIndex = INDEX_ZERO;
  /** Leader: payload bytes appended and not known to be applied. */
  uncommittedBytes = 0;
  /** Leader: reads under confirmation. */
  reads = new ReadQueue();
  /** Leader: reads that wait for the first commit of the term. */
  readsBeforeCommit: ReadRequest[] = [];

  /** Messages that may be sent at once. */
  messages: PeerMessage[] = [];
  /** Messages to others or to this node that must wait until all before them is durable. */
  afterAppend: PeerMessage[] = [];
  readStates: ReadState[] = [];

  constructor(deps: RaftCoreDeps, options: ResolvedOptions, stored: HardState) {
    this.id = options.id;
    this.options = options;
    this.#random = deps.random;
    this.#observer = deps.observer;
    this.lease = deps.lease;
    this.successors = deps.successors;
    this.log = new RaftLog(deps.storage, options.maxApplyingBytes);
    this.term = stored.term;
    this.vote = stored.vote;
    this.forgotten = stored.forgotten;
    if (stored.commit > 0) this.log.restoreCommit(stored.commit);
    if (options.applied > 0) this.log.appliedTo(options.applied, 0);
  }

  observe(event: CoreEvent): void {
    this.#observer?.(event);
  }

  // ── members ──────────────────────────────────────────────────────────────

  progressOf(id: NodeId): Progress | undefined {
    return this.membership.progress.get(id);
  }

  get isLearner(): boolean {
    return this.progressOf(this.id)?.isLearner ?? false;
  }

  /** Whether this node is the only voter, so that its decisions need no confirmation. */
  get isOnlyVoter(): boolean {
    const { incoming, outgoing } = this.membership.config.voters;
    return incoming.size === 1 && outgoing.size === 0 && incoming.has(this.id);
  }

  /**
   * Whether this node has deleted its log, and may still lack entries that it acknowledged before.
   * Its new log is a prefix of a leader's log, and that leader had everything that was committed
   * before its term. So the node lacks nothing once its new log is as up to date (Raft paper
   * §5.4.1) as the deleted one.
   */
  get hasForgottenGroup(): boolean {
    return this.forgotten !== undefined && !isAsUpToDate(this.log.lastPosition(), this.forgotten);
  }

  /**
   * Whether this node may lead. It must be a voter, must not lack entries of a deleted log, and
   * must not be restoring a snapshot.
   */
  get isPromotable(): boolean {
    const own = this.progressOf(this.id);
    if (own === undefined || own.isLearner || this.hasForgottenGroup) return false;
    return this.log.unstable.snapshot === undefined;
  }

  /** Whether this node accepts transfers, and need not wait for others to campaign. */
  get isEligible(): boolean {
    return this.reluctanceTicks === 0;
  }

  /** The highest index that a quorum has acknowledged. */
  quorumMatch(): number {
    return jointAcked(
      this.membership.config.voters,
      (voter) => this.membership.progress.get(voter)?.match,
    );
  }

  tally(): VoteResult {
    return jointVote(this.membership.config.voters, (voter) => this.votes.get(voter));
  }

  /** Whether the voters heard from since the last check are a quorum. */
  isQuorumActive(): boolean {
    const { config, progress } = this.membership;
    const vote = jointVote(config.voters, (voter) => {
      const one = progress.get(voter);
      return one === undefined || one.isLearner ? undefined : one.recentActive;
    });
    return vote === "won";
  }

  isVoter(id: NodeId): boolean {
    return isVoter(this.membership.config.voters, id);
  }

  // ── roles ────────────────────────────────────────────────────────────────

  becomeFollower(term: Term, leader: NodeId | undefined): void {
    this.#reset(term);
    this.leader = leader;
    this.#become("follower");
  }

  /** A pre-vote changes neither term nor vote. */
  becomePreCandidate(): void {
    invariant(this.role !== "leader", () => "a leader cannot become a pre-candidate");
    this.votes.clear();
    this.leader = undefined;
    this.#become("pre-candidate");
  }

  becomeCandidate(): void {
    invariant(this.role !== "leader", () => "a leader cannot become a candidate");
    this.#reset(toTerm(this.term + 1));
    this.vote = this.id;
    this.#become("candidate");
  }

  /**
   * Becomes leader and appends an empty entry, because entries of older terms commit only together
   * with one of this term (§5.4.2).
   */
  becomeLeader(): void {
    invariant(this.role !== "follower", () => "a follower cannot become leader");
    this.#reset(this.term);
    this.leader = this.id;
    this.#become("leader");
    const own = this.progressOf(this.id);
    invariant(own !== undefined, () => "a leader outside its own configuration");
    own.becomeReplicate();
    own.recentActive = true;
    // The uncommitted tail may contain a configuration change. Waiting for the whole tail is
    // cheaper than searching it.
    this.pendingConfigIndex = this.log.lastIndex();
    this.appendAsLeader([{ type: "normal", data: NO_BYTES }]);
  }

  #become(role: Role): void {
    this.role = role;
    const { term, leader } = this;
    this.observe({ type: "became", role, term, ...(leader === undefined ? {} : { leader }) });
  }

  #reset(term: Term): void {
    if (this.term !== term) {
      invariant(term > this.term, () => `term ${term} after term ${this.term}`);
      this.term = term;
      this.leaderlessTerms += 1;
      this.vote = undefined;
    }
    this.leader = undefined;
    this.electionElapsed = 0;
    this.heartbeatElapsed = 0;
    this.transferElapsed = 0;
    this.#drawElectionTimeout();
    this.transferee = undefined;
    this.hasInvitedSuccessor = false;
    this.votes.clear();
    this.#resetProgress();
    this.pendingConfigIndex = INDEX_ZERO;
    this.uncommittedBytes = 0;
    this.reads = new ReadQueue();
    this.readsBeforeCommit = [];
  }

  #resetProgress(): void {
    const last = this.log.lastIndex();
    const { maxInflightMessages, maxInflightBytes } = this.options;
    const progress = new Map<NodeId, Progress>();
    for (const [id, { isLearner }] of this.membership.progress) {
      const fresh = new Progress({
        next: shiftIndex(last, 1),
        isLearner,
        recentActive: false,
        maxInflightMessages,
        maxInflightBytes,
      });
      if (id === this.id) fresh.match = last;
      progress.set(id, fresh);
    }
    this.membership = { config: this.membership.config, progress };
  }

  #drawElectionTimeout(): void {
    const { electionTicks } = this.options;
    const jitter = this.#random.nextInt(electionTicks);
    requireInteger("the result of random.nextInt()", jitter, 0);
    this.electionTimeout = electionTicks + jitter;
  }

  // ── output ───────────────────────────────────────────────────────────────

  /** Queues a message that does not depend on stored state. */
  send(message: PeerMessage): void {
    invariant(message.to !== this.id, () => `${message.type} addressed to its sender`);
    this.messages.push(message);
  }

  /** Queues a vote or an acknowledgement, which is delivered only when it is durable. */
  sendAfterAppend(message: PeerMessage): void {
    this.afterAppend.push(message);
  }

  /**
   * Appends proposals in this leader's term, and has it acknowledge them to itself once they are
   * durable, like any other member.
   */
  appendAsLeader(proposed: readonly ProposedEntry[]): void {
    let index = this.log.lastIndex();
    const entries: Entry[] = proposed.map(({ type, data }) => {
      index = shiftIndex(index, 1);
      return { term: this.term, index, type, data };
    });
    this.uncommittedBytes += payloadBytes(proposed);
    this.log.append(entries);
    this.sendAfterAppend({
      type: "append-response",
      from: this.id,
      to: this.id,
      term: this.term,
      index,
    });
  }
}
