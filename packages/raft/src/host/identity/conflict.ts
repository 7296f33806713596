/**
 * Decides which side stops when members of one Raft group have different *histories*, that is, logs
 * that were bootstrapped separately or have diverged. A member with another history is *foreign*. Its
 * messages are always dropped, so this affects only availability: a member that can never make progress
 * should fail with an error, but one stray node must not stop a working group.
 *
 * While foreign messages arrive, a member asks its voters for their histories, in at most one *round*
 * per election timeout. A leader whose history a quorum has confirmed sends its foreign members a
 * *claim*, which tells them to stop. A member stops if
 * - so many of its voters are foreign that no quorum is left; or
 * - it gets a claim from a leader with at least as many voters; or
 * - it gets a claim from any leader, and has had no leader itself for `GRACE_ROUNDS` election timeouts.
 *
 * If this member lacks a foreign leader's address, it cannot respond and never gets a claim. But a
 * leader without a quorum steps down within two election timeouts. So heartbeats of one term that
 * continue for more than `GRACE_ROUNDS` rounds count as a claim from a leader with one voter.
 */

import type { NodeId } from "../../core/ids.js";
import { type ConfigState, isMember } from "../../core/membership.js";
import { jointVote, type VoteResult } from "../../core/quorum.js";
import type { HistoryQuery, WireMessage } from "../wire/host-message.js";
import type { CheckedGroup } from "./checked-group.js";

const GRACE_ROUNDS = 3;

export class Conflict {
  readonly #group: CheckedGroup;
  #round = 0;
  #roundStartMs = Number.NEGATIVE_INFINITY;
  /**
   * These three sets cover the current round: the foreign members, the voters that confirmed this
   * history, and the members that were sent a claim.
   */
  readonly #foreign = new Set<NodeId>();
  readonly #confirmed = new Set<NodeId>();
  readonly #claimed = new Set<NodeId>();
  /** When this member first received a claim while it had no leader. */
  #leaderlessSinceMs: number | undefined;
  /**
   * The foreign leader that sent the latest heartbeat, and the round in which it was first seen.
   */
  #leader: { readonly id: NodeId; readonly term: number; readonly round: number } | undefined;

  constructor(group: CheckedGroup) {
    this.#group = group;
  }

  /** @returns why this member must stop; undefined if it continues */
  hearForeign(message: WireMessage): string | undefined {
    const { host, config } = this.#group;
    const nowMs = host.ports.clock.monotonicMs();
    if (nowMs - this.#roundStartMs >= this.#electionMs) this.#beginRound(nowMs, message.from);
    if (isMember(config, message.from)) this.#foreign.add(message.from);
    const voters = this.#claimOf(message);
    if (voters !== undefined && this.#yieldsTo(voters, nowMs)) {
      return `node ${message.from} leads another founding of this group, which counts this node as a member`;
    }
    if (this.#isOutvoted) {
      const nodes = [...this.#foreign].sort((a, b) => a - b).join(", ");
      return `no quorum is left, because these members come from another founding of this group: ${nodes}`;
    }
    this.#claim();
    return undefined;
  }

  /** Notes an answer from a member with the same history. */
  hearConfirmation({ from, round }: HistoryQuery): void {
    if (round !== this.#round) return;
    this.#confirmed.add(from);
    this.#claim();
  }

  get #electionMs(): number {
    const { electionTicks, tickMs } = this.#group.host.options;
    return electionTicks * tickMs;
  }

  #beginRound(nowMs: number, foreigner: NodeId): void {
    const { host, config } = this.#group;
    const from = host.nodeId;
    // After a long pause, this is a new conflict.
    if (nowMs - this.#roundStartMs > GRACE_ROUNDS * this.#electionMs)
      this.#leaderlessSinceMs = undefined;
    this.#round += 1;
    this.#roundStartMs = nowMs;
    for (const nodes of [this.#foreign, this.#confirmed, this.#claimed]) nodes.clear();
    this.#confirmed.add(from);
    for (const to of new Set([foreigner, ...config.voters, ...config.votersOutgoing])) {
      if (to !== from) this.#group.send({ type: "history-request", from, to, round: this.#round });
    }
  }

  /**
   * Whether so many voters are foreign that no quorum is left. This is false for a follower whose
   * leader is not foreign, because the leader's configuration may be newer.
   */
  get #isOutvoted(): boolean {
    const { config, core } = this.#group;
    const { role, leader } = core;
    if (role !== "leader" && leader !== undefined && !this.#foreign.has(leader)) return false;
    return tally(config, (voter) => !this.#foreign.has(voter)) === "lost";
  }

  /**
   * If the message shows that its sender is a working leader, returns a lower bound on its number
   * of voters.
   */
  #claimOf(message: WireMessage): number | undefined {
    if (message.type === "history-claim") return message.voters;
    if (message.type !== "heartbeat-request") return undefined;
    const { from: id, term } = message;
    if (this.#leader?.id !== id || this.#leader.term !== term) {
      this.#leader = { id, term, round: this.#round };
    }
    return this.#round - this.#leader.round > GRACE_ROUNDS ? 1 : undefined;
  }

  #yieldsTo(voters: number, nowMs: number): boolean {
    const { config, core } = this.#group;
    if (voters >= config.voters.length) return true;
    this.#leaderlessSinceMs =
      core.leader === undefined ? (this.#leaderlessSinceMs ?? nowMs) : undefined;
    return nowMs - (this.#leaderlessSinceMs ?? nowMs) >= GRACE_ROUNDS * this.#electionMs;
  }

  #claim(): void {
    const { config, core, host } = this.#group;
    if (core.role !== "leader" || core.termAt(core.commitIndex) !== core.term) return;
    if (tally(config, (voter) => this.#confirmed.has(voter)) !== "won") return;
    const voters = config.voters.length;
    for (const to of this.#foreign) {
      if (this.#claimed.has(to)) continue;
      this.#claimed.add(to);
      this.#group.send({ type: "history-claim", from: host.nodeId, to, voters });
    }
  }
}

function tally(config: ConfigState, cast: (voter: NodeId) => boolean): VoteResult {
  const voters = { incoming: new Set(config.voters), outgoing: new Set(config.votersOutgoing) };
  return jointVote(voters, cast);
}
