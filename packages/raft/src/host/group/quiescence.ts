/**
 * Puts an idle Raft group to *sleep*, in which it neither ticks nor sends heartbeats.
 *
 * After `quiesceTicks` idle ticks, the leader enters the state "asking" and sends a sleep request to
 * all members. A follower agrees and falls asleep if it has applied the leader's whole log. The leader
 * falls asleep when all members have agreed.
 *
 * A member wakes on any message of the group, on any call, and when it loses its connection to the
 * leader. So a leader that is awake keeps its followers awake with its heartbeats.
 *
 * Sleep cannot affect safety, because to the protocol it is only a long interval between two ticks. It
 * can affect liveness, so a member sleeps only while it is connected to the leader (see TiKV issues
 * 16429 and 18916).
 */

import type { LogPosition, NodeId } from "../../core/ids.js";
import type { PeerMessage } from "../../core/message.js";
import type { RaftCore } from "../../core/raft-core.js";
import type { SleepMessage } from "../wire/host-message.js";
import type { HostedGroup } from "./hosted-group.js";

type State =
  | { readonly kind: "awake" }
  | { readonly kind: "asking"; ticksLeft: number; readonly missing: Set<NodeId> }
  | { readonly kind: "asleep" };

const AWAKE: State = { kind: "awake" };

export class Quiescence {
  readonly #group: HostedGroup;
  #state: State = AWAKE;
  #idleTicks = 0;
  /** The term and last log index at the previous tick. If either changes, the group is not idle. */
  #lastSeen: LogPosition | undefined;

  constructor(group: HostedGroup) {
    this.#group = group;
  }

  get isAsleep(): boolean {
    return this.#state.kind === "asleep";
  }

  /** The group is neither asleep nor asking its members to sleep. */
  get isAwake(): boolean {
    return this.#state.kind === "awake";
  }

  /**
   * Whether to drop an outgoing message. In the state "asking", a heartbeat would wake members that
   * have already agreed to sleep.
   */
  suppresses(message: PeerMessage): boolean {
    return this.#state.kind === "asking" && message.type === "heartbeat-request";
  }

  wake(): void {
    this.#state = AWAKE;
    this.#idleTicks = 0;
  }

  /** Any message ends sleep, but heartbeats and their answers do not count as activity. */
  hearPeer(message: PeerMessage): void {
    if (!isHeartbeat(message) || this.#state.kind === "asleep") this.wake();
  }

  tick(isBusy: boolean): void {
    const { core, host } = this.#group;
    if (core.role !== "leader" || isBusy || !this.#isStill(core)) {
      this.wake();
      return;
    }
    const state = this.#state;
    if (state.kind === "asking") {
      state.ticksLeft -= 1;
      if (state.ticksLeft <= 0) this.wake();
      return;
    }
    this.#idleTicks += 1;
    if (this.#idleTicks >= host.options.quiesceTicks) this.#ask(this.#group);
  }

  hearRequest({ from, to, term, index }: SleepMessage): void {
    const { core, host } = this.#group;
    const agrees =
      core.role === "follower" &&
      core.leader === from &&
      core.term === term &&
      core.lastIndex === index &&
      isAllApplied(core) &&
      host.upPeers.has(from);
    if (!agrees) return;
    this.#group.send({ type: "sleep-response", from: to, to: from, term, index });
    this.#state = { kind: "asleep" };
  }

  hearResponse({ from, term, index }: SleepMessage): void {
    const { core } = this.#group;
    const state = this.#state;
    if (state.kind !== "asking" || core.term !== term || core.lastIndex !== index) return;
    state.missing.delete(from);
    if (state.missing.size === 0) this.#state = { kind: "asleep" };
  }

  /** Whether all entries are applied, and none has been added since the last tick. */
  #isStill(core: RaftCore): boolean {
    const last = this.#lastSeen;
    this.#lastSeen = { term: core.term, index: core.lastIndex };
    return last?.term === core.term && last.index === core.lastIndex && isAllApplied(core);
  }

  #ask({ core, host }: HostedGroup): void {
    this.#idleTicks = 0;
    const { id, term, config, transferee, members, lastIndex } = core.status();
    const others = members.filter((member) => member.id !== id);
    const isSettled =
      config.votersOutgoing.length === 0 &&
      transferee === undefined &&
      others.every(({ id, match, recentActive }) => {
        return match === lastIndex && recentActive && host.upPeers.has(id);
      });
    if (!isSettled) {
      // Members count as inactive just after each quorum check. If `quiesceTicks` is a multiple of
      // its period, every later attempt would fall on such a tick too, so shift by one.
      this.#idleTicks = 1;
      return;
    }
    const missing = new Set(others.map((member) => member.id));
    if (missing.size === 0) {
      this.#state = { kind: "asleep" };
      return;
    }
    // No heartbeats are sent meanwhile, so the wait must be well below an election timeout.
    const ticksLeft = Math.max(1, Math.floor(host.options.electionTicks / 3));
    this.#state = { kind: "asking", ticksLeft, missing };
    for (const to of missing) {
      this.#group.send({ type: "sleep-request", from: id, to, term, index: lastIndex });
    }
  }
}

function isAllApplied({ lastIndex, commitIndex, appliedIndex }: RaftCore): boolean {
  return lastIndex === commitIndex && commitIndex === appliedIndex;
}

function isHeartbeat({ type }: PeerMessage): boolean {
  return type === "heartbeat-request" || type === "heartbeat-response";
}
