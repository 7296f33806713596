/**
 * One member of one Raft group, as a pure state machine: messages, ticks and calls go in, work to
 * do comes out of `ready()`. It knows no clock, no network, no disk and no promise; the same
 * inputs give the same outputs.
 *
 * Not safe against re-entry: an observer must not call back into the node that it observes.
 *
 * Every refusal leaves the node unchanged. An error with code `RAFT_INVARIANT` means that the
 * stored state contradicts itself or the group: stop this node, others may continue.
 */

import { applyConfigChange } from "./apply-config-change.js";
import {
  checkOptions,
  type Names,
  requireArray,
  requireBytes,
  requireInteger,
  requireType,
  wrongType,
} from "./arguments.js";
import { stepCandidate } from "./candidate.js";
import {
  type ConfigChange,
  decodeConfigChange,
  encodeConfigChange,
  encodeSingleConfigChange,
  type MemberChange,
} from "./config-change.js";
import { answerVote, learnCommit, startElection } from "./election.js";
import { type Entry, type ProposedEntry, payloadBytes, totalEntryBytes } from "./entry.js";
import { invariant, RaftError, type RaftErrorCode } from "./errors.js";
import { forgetLeader, stepFollower } from "./follower.js";
import { adoptConfig } from "./handle-leader-messages.js";
import { INDEX_ZERO, type LogIndex, laterIndex, type NodeId, type Term, toNodeId } from "./ids.js";
import {
  handleSnapshotStatus,
  handleUnreachable,
  stepLeader,
  transferLeadership,
} from "./leader.js";
import { hasLease } from "./leader-reads.js";
import type { ConfigState } from "./membership.js";
import {
  type AppendDone,
  type ApplyDone,
  isResponse,
  isStorageMessage,
  isVoteRequest,
  type Message,
  type PeerMessage,
} from "./message.js";
import { whatIsWrong } from "./message-check.js";
import { NodeState } from "./node-state.js";
import {
  checkDeps,
  type RaftCoreDeps,
  type RaftCoreOptions,
  type Role,
  resolveOptions,
  type Windows,
  withWindows,
} from "./options.js";
import { acceptProposal, maybeLeaveJoint } from "./proposals.js";
import { type Ready, ReadyBuilder } from "./ready.js";
import { type NodeStatus, statusOf } from "./status.js";
import { checkTerm } from "./term-check.js";
import { tick } from "./ticking.js";

/** Where a proposal was put. It is committed if, once applied, that index has that term. */
export interface Proposed {
  /** False if the proposal was forwarded to the leader, so that its outcome is unknown. */
  readonly isLocal: boolean;
  /** Index of the last proposed entry; 0 when passed on. */
  readonly index: LogIndex;
  readonly term: number;
}

export interface ConfigChangeOptions {
  /**
   * Refuse unless the present configuration was made by the entry at this index (compare and set).
   * Only a leader can tell, so it is refused elsewhere.
   */
  readonly ifChangedAt?: number;
}

const CHANGE_OPTIONS: Names<ConfigChangeOptions> = { ifChangedAt: true };

export class RaftCore {
  readonly #node: NodeState;
  readonly #ready: ReadyBuilder;

  /** @throws RangeError for a bad option; RaftError `RAFT_INVARIANT` for inconsistent storage */
  constructor(deps: RaftCoreDeps, options: RaftCoreOptions = {}) {
    checkDeps(deps);
    const { hardState, config } = deps.storage.initialState();
    this.#node = new NodeState(deps, resolveOptions(deps.id, options), hardState);
    const { applied } = this.#node.log;
    invariant(
      config.changedAt <= applied,
      () => `stored configuration of ${config.changedAt} is ahead of what is applied, ${applied}`,
    );
    adoptConfig(this.#node, config);
    this.#node.becomeFollower(this.#node.term, undefined);
    this.#ready = new ReadyBuilder(this.#node);
  }

  // ── input ────────────────────────────────────────────────────────────────

  /** Advances the node's clock by one tick. */
  tick(): void {
    tick(this.#node);
  }

  /**
   * Handles a message from a member, or a report from this node's storage. Messages are best
   * effort, so one that is refused is not an error: the code is for counting.
   */
  step(message: Message): RaftErrorCode | undefined {
    if (isStorageMessage(message)) {
      if (message.type === "append-done") handleAppendDone(this.#node, message);
      else handleApplyDone(this.#node, message);
      return undefined;
    }
    if (whatIsWrong(message, this.#node.id) !== undefined) return "RAFT_BAD_MESSAGE";
    if (isResponse(message) && this.#node.progressOf(message.from) === undefined) {
      return "RAFT_PEER_NOT_FOUND";
    }
    return this.#stepPeer(message);
  }

  /**
   * Proposes application data. As leader, appends it; as follower, passes it on if allowed. The
   * bytes are kept, not copied: do not change them afterwards.
   * @throws RaftError `RAFT_NO_LEADER`, `RAFT_NOT_LEADER`, `RAFT_REMOVED`,
   *   `RAFT_TRANSFER_IN_PROGRESS`, `RAFT_BACKLOG_FULL`, `RAFT_ENTRY_TOO_LARGE`
   */
  propose(data: Uint8Array): Proposed {
    return this.#propose([toProposal(data)]);
  }

  /** Proposes several payloads at once, all or none of which are taken. Errors as `propose`. */
  proposeBatch(payloads: readonly Uint8Array[]): Proposed {
    requireArray("payloads", payloads, "Uint8Array");
    return this.#propose(payloads.map(toProposal));
  }

  /**
   * Proposes a configuration change. It takes effect when the host applies it.
   * @throws RaftError as `propose`, and `RAFT_CONFIG_CHANGE_REFUSED`
   */
  proposeConfigChange(change: ConfigChange, options: ConfigChangeOptions = {}): Proposed {
    const entry = encodeConfigChange(change);
    this.#requireConfigAt(options);
    return this.#propose([entry]);
  }

  /** Proposes one change in the single form, which never goes through a joint configuration. */
  proposeSingleConfigChange(change: MemberChange, options: ConfigChangeOptions = {}): Proposed {
    const entry = encodeSingleConfigChange(change);
    this.#requireConfigAt(options);
    return this.#propose([entry]);
  }

  /**
   * Asks for an index that a linearizable read has to wait for. The answer comes in
   * `Ready.readStates` with the same context, or never: reads are lost with messages and with
   * leaders, so ask again after a while. An answer holds only for reads that began before its
   * context was first used, so later reads need a new one.
   * @param context safe integer of the caller's choice
   * @throws RaftError `RAFT_NO_LEADER`, `RAFT_READ_BACKLOG_FULL`
   */
  readIndex(context: number): void {
    if (!Number.isSafeInteger(context)) throw wrongType("context", "a safe integer", context);
    const { id } = this.#node;
    const code = this.#stepPeer({ type: "read-request", from: id, to: id, context });
    if (code !== undefined) throw this.#refusal(code);
  }

  /**
   * The order of successors from `RaftCoreDeps.successors`, or an empty list if that is not set.
   */
  get successors(): readonly number[] {
    return this.#node.successors?.() ?? [];
  }

  /** Campaigns now, whatever the timeout says. Nothing happens when this node may not. */
  campaign(): void {
    if (!this.#node.isEligible) return;
    startElection(this.#node, this.#node.options.preVote ? "pre-vote" : "election");
  }

  /** Whether this node is the only voter and may campaign, so that it needs nobody to be elected. */
  get canElectItself(): boolean {
    const node = this.#node;
    return node.isOnlyVoter && node.isPromotable && node.reluctanceTicks < Infinity;
  }

  /** Campaigns now if this node can elect itself and knows no leader. Cheap to repeat. */
  campaignIfAlone(): void {
    const node = this.#node;
    if (node.role !== "follower" || node.leader !== undefined || !this.canElectItself) return;
    startElection(node, node.options.preVote ? "pre-vote" : "election");
  }

  /**
   * Hands leadership to `id`, or asks the leader to. Proposals are refused meanwhile, for at most
   * one election timeout. Learners and non-members are ignored.
   * @param isUrgent whether a leader lets `id` campaign before it has acknowledged the latest entries.
   *   That saves a round trip, but entries that are not committed may be lost.
   * @throws RaftError `RAFT_NO_LEADER`
   */
  transferLeadership(id: number, isUrgent = false): void {
    const transferee = toNodeId(id);
    const { id: self, term, role } = this.#node;
    if (role === "leader") {
      transferLeadership(this.#node, transferee, isUrgent);
      return;
    }
    const message = { type: "transfer-request", from: self, to: self, term, transferee } as const;
    const code = this.#stepPeer(message);
    if (code !== undefined) throw this.#refusal(code);
  }

  /**
   * Makes a follower forget its leader without changing the term, so that it may vote at once.
   * @throws RaftError `RAFT_LEASE_READS`
   */
  forgetLeader(): void {
    const code = forgetLeader(this.#node);
    if (code !== undefined) throw this.#refusal(code);
  }

  /**
   * Counts as a heartbeat from `id`, or as its response to one, for a caller that knows that the
   * message is only queued. It confirms no read, and is ignored if `readMode` is `"lease"`.
   */
  reportAlive(id: number): void {
    const node = this.#node;
    const peer = toNodeId(id);
    if (node.options.readMode === "lease") return;
    if (node.role === "follower" && node.leader === peer) node.electionElapsed = 0;
    const progress = node.role === "leader" ? node.progressOf(peer) : undefined;
    if (progress !== undefined) progress.recentActive = true;
  }

  /** The transport failed to reach `id`. */
  reportUnreachable(id: number): void {
    if (this.#node.role === "leader") handleUnreachable(this.#node, toNodeId(id));
  }

  /** The snapshot sent to `id` has been delivered, or has failed permanently. */
  reportSnapshot(id: number, delivered: boolean): void {
    requireType("delivered", delivered, "boolean");
    if (this.#node.role === "leader") handleSnapshotStatus(this.#node, toNodeId(id), delivered);
  }

  /** Sets whether this node may campaign. A leader keeps leading, so transfer first. */
  setEligible(isEligible: boolean): void {
    requireType("isEligible", isEligible, "boolean");
    this.setReluctance(isEligible ? 0 : Number.POSITIVE_INFINITY);
  }

  /**
   * Makes this node leave leadership to others, for a host whose disk is slow or full. It accepts
   * no transfer, and campaigns only after `ticks` beyond its election timeout. So a group still
   * gets a leader when all members are reluctant.
   */
  setReluctance(ticks: number): void {
    requireType("ticks", ticks, "number");
    this.#node.reluctanceTicks = ticks;
  }

  /** Changes these options of a running node. @throws RangeError as the constructor does */
  setWindows(windows: Windows): void {
    const node = this.#node;
    node.options = withWindows(node.options, windows);
    const { maxApplyingBytes, maxInflightBytes } = node.options;
    node.log.resizeApplying(maxApplyingBytes);
    for (const { inflights } of node.membership.progress.values())
      inflights.resize(maxInflightBytes);
  }

  /**
   * Applies a committed configuration entry. Unless the host vetoes the change, call it for each
   * one of an apply task, in order, before the task's response is stepped. An entry that a restored
   * snapshot covers changes nothing.
   * @returns the configuration to store with the next snapshot. For a covered entry its `changedAt`
   *   may be later, and no snapshot may be made until that index is applied
   * @throws RaftError `RAFT_CONFIG_CHANGE_MALFORMED`, `RAFT_CONFIG_CHANGE_REFUSED`
   */
  applyConfigChange(entry: Entry): ConfigState {
    return applyConfigChange(this.#node, decodeConfigChange(entry), entry.index);
  }

  // ── output ───────────────────────────────────────────────────────────────

  /** Whether {@link RaftCore.ready} has work to hand out. */
  get hasReady(): boolean {
    return this.#ready.hasReady;
  }

  /** Hands out all work that has come up since the last call. */
  ready(): Ready {
    return this.#ready.take();
  }

  /** The whole status. It allocates, so hosts of many groups use the getters. */
  status(): NodeStatus {
    return statusOf(this.#node);
  }

  get id(): NodeId {
    return this.#node.id;
  }

  get term(): Term {
    return this.#node.term;
  }

  get role(): Role {
    return this.#node.role;
  }

  /** Who leads this term, as far as this node knows. */
  get leader(): NodeId | undefined {
    return this.#node.leader;
  }

  /** This node leads, and serves reads without asking anybody. */
  get hasLease(): boolean {
    return hasLease(this.#node);
  }

  get commitIndex(): LogIndex {
    return this.#node.log.committed;
  }

  get appliedIndex(): LogIndex {
    return this.#node.log.applied;
  }

  get lastIndex(): LogIndex {
    return this.#node.log.lastIndex();
  }

  /**
   * Term of the entry at `index` of this node's log, durable or not; undefined outside of the log.
   */
  termAt(index: LogIndex): Term | undefined {
    return this.#node.log.term(index);
  }

  /** Ticks until the next campaign, unless a leader is heard. Tests may set it. */
  get electionTimeout(): number {
    return this.#node.electionTimeout;
  }

  /** Sets the timeout until role or term change, for tests that need a campaign at a known tick. */
  setElectionTimeout(ticks: number): void {
    requireType("ticks", ticks, "number");
    this.#node.electionTimeout = ticks;
  }

  // ── inside ───────────────────────────────────────────────────────────────

  #stepPeer(message: PeerMessage): RaftErrorCode | undefined {
    const node = this.#node;
    if ("committed" in message) learnCommit(node, message.committed);
    if (!checkTerm(node, message)) return undefined;
    if (isVoteRequest(message)) {
      answerVote(node, message);
      return undefined;
    }
    switch (node.role) {
      case "leader":
        return stepLeader(node, message);
      case "follower":
        return stepFollower(node, message);
      case "candidate":
      case "pre-candidate":
      default:
        return stepCandidate(node, message);
    }
  }

  #propose(entries: readonly ProposedEntry[]): Proposed {
    const node = this.#node;
    if (node.role === "leader") {
      const refusal = acceptProposal(node, entries);
      if (refusal !== undefined) throw refusal;
      return { isLocal: true, index: node.log.lastIndex(), term: node.term };
    }
    const { id } = node;
    const code = this.#stepPeer({ type: "propose-request", from: id, to: id, entries });
    if (code !== undefined) throw this.#refusal(code);
    return { isLocal: false, index: INDEX_ZERO, term: node.term };
  }

  #requireConfigAt(options: ConfigChangeOptions): void {
    checkOptions("proposeConfigChange()", options, CHANGE_OPTIONS);
    const { ifChangedAt: expected } = options;
    if (expected === undefined) return;
    requireInteger("ifChangedAt", expected, 0);
    if (this.#node.role !== "leader") throw this.#refusal("RAFT_NOT_LEADER");
    if (this.#node.configChangedAt === expected) return;
    throw new RaftError({
      code: "RAFT_CONFIG_CHANGE_REFUSED",
      reason: "config-moved",
      message: `the configuration was changed at ${this.#node.configChangedAt}, not ${expected}`,
    });
  }

  #refusal(code: RaftErrorCode): RaftError {
    const { id, term, leader } = this.#node;
    const message = `node ${id} at term ${term}: ${code}${adviceFor(code, leader)}`;
    return new RaftError({ code, message, ...(leader === undefined ? {} : { leader }) });
  }
}

function toProposal(data: Uint8Array): ProposedEntry {
  requireBytes("the proposed data", data);
  return { type: "normal", data };
}

function adviceFor(code: RaftErrorCode, leader: NodeId | undefined): string {
  if (code === "RAFT_NO_LEADER") return ": no leader has been elected or heard yet; retry later";
  if (code !== "RAFT_NOT_LEADER") return "";
  return `: make this call on ${leader === undefined ? "the leader" : `node ${leader}, the leader`}`;
}

/** An append task, and all before it, is durable. */
export function handleAppendDone(node: NodeState, report: AppendDone): void {
  // In a later term those entries may have been replaced, in writes that are still in flight.
  if (report.last !== undefined && report.term === node.term) {
    node.log.unstable.stableTo(report.last);
  }
  // A snapshot is committed state, so it is valid in any term.
  if (report.snapshot !== undefined) {
    const { index } = report.snapshot.meta;
    node.log.unstable.stableSnapshotTo(index);
    appliedTo(node, index, 0);
  }
}

/** An apply task, and all before it, has been applied. */
export function handleApplyDone(node: NodeState, report: ApplyDone): void {
  const last = report.entries.at(-1);
  if (last === undefined) return;
  appliedTo(node, last.index, totalEntryBytes(report.entries));
  node.uncommittedBytes = Math.max(0, node.uncommittedBytes - payloadBytes(report.entries));
}

function appliedTo(node: NodeState, index: LogIndex, bytes: number): void {
  // A late report may be for entries that a snapshot has covered meanwhile.
  node.log.appliedTo(laterIndex(index, node.log.applied), bytes);
  maybeLeaveJoint(node);
}
