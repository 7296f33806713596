/**
 * Confirms the reads of many groups with one message, a *shared probe*. It applies to groups with
 * `readProbeDelayMs` and three voters, where the leader and one follower are a majority.
 *
 * The leader notes each group's commit index, and then sends the groups' terms to its fastest
 * follower. That host confirms them only if it still follows the sender in all those terms. This
 * proves what a heartbeat response in each group would (Raft thesis §6.4), but neither host runs the
 * groups. After a refusal, or without a timely answer, each group asks all its members.
 */

import { ChurnMap } from "@titan/platform";
import type { LogIndex, NodeId, Term } from "../core/ids.js";
import type { ConfigState } from "../core/membership.js";
import type { GroupHost } from "./group/group-host.js";
import type { HostedGroup } from "./group/hosted-group.js";
import { firstContext } from "./group/reads.js";
import type { TermsMessage, TermsRequest, TermsResponse } from "./wire/host-message.js";

/** One group's round of reads, and the group's state before the probe was sent. */
interface Read {
  readonly group: HostedGroup;
  readonly context: number;
  readonly term: Term;
  readonly index: LogIndex;
  readonly config: ConfigState;
}

interface Probe {
  readonly to: NodeId;
  readonly reads: Read[];
  dueMs: number;
  /** Its groups have asked their members too. The first answer counts. */
  isOverdue: boolean;
}

/** While this many probes are unanswered, groups confirm their reads by themselves. */
const MAX_PROBES = 1_024;

export class SharedProbes {
  readonly #host: GroupHost;
  /** The groups that have got reads since the last pass. */
  #readers: HostedGroup[] = [];
  /** The unanswered probes, by round. */
  readonly #probes = new ChurnMap<number, Probe>();
  /** It starts at a random value, so that an answer from before a restart matches no probe. */
  #lastRound: number | undefined;
  #timer: { readonly dueMs: number; readonly cancel: () => void } | undefined;

  constructor(host: GroupHost) {
    this.#host = host;
  }

  /** Schedules a pass for a group that has got its first read since the last one. */
  add(group: HostedGroup): void {
    if (group.readProbeDelayMs === 0) {
      this.#host.markDirty(group);
      return;
    }
    this.#readers.push(group);
    this.#host.wake();
  }

  /** Asks for the reads that have come since the last pass, or leaves them to their groups. */
  send(nowMs: number): void {
    if (this.#readers.length === 0) return;
    const readers = this.#readers;
    this.#readers = [];
    const probes: Probe[] = [];
    for (const group of readers) {
      const to = this.#witnessOf(group);
      if (to === undefined) {
        this.#host.markDirty(group);
        continue;
      }
      let probe = probes.find((other) => other.to === to);
      if (probe === undefined) {
        probe = { to, reads: [], dueMs: Infinity, isOverdue: false };
        probes.push(probe);
      }
      const { core, config } = group;
      const context = group.reads.beginRound(nowMs);
      probe.reads.push({ group, context, term: core.term, index: core.commitIndex, config });
      probe.dueMs = Math.min(probe.dueMs, nowMs + group.readProbeDelayMs);
    }
    for (const probe of probes) this.#start(probe, nowMs);
  }

  hear(message: TermsMessage): void {
    if (message.type === "terms-request") this.#answer(message);
    else this.#settle(message);
  }

  /** Keeps the ranking of peers current, and drops the probes whose reads have been asked again. */
  tick(nowMs: number): void {
    if (this.#probes.size === 0) return;
    const { electionTicks, tickMs } = this.#host.options;
    let waiting: Read | undefined;
    for (const [round, { reads, dueMs, isOverdue }] of this.#probes.entries()) {
      if (!isOverdue) waiting = reads[0];
      else if (nowMs - dueMs > electionTicks * tickMs) this.#probes.delete(round);
    }
    // Only a request to all members shows which of them is the fastest now.
    waiting?.group.confirmWithAll(waiting.context);
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** The follower whose answer would confirm the group's new reads, if one answer is enough. */
  #witnessOf({ core, config, reads }: HostedGroup): NodeId | undefined {
    const { voters, votersOutgoing } = config;
    if (!reads.hasGathered || this.#probes.size >= MAX_PROBES) return undefined;
    if (core.role !== "leader" || core.hasLease) return undefined;
    // Until a leader commits in its own term, its commit index may lag behind earlier leaders'.
    if (core.termAt(core.commitIndex) !== core.term) return undefined;
    if (voters.length !== 3 || votersOutgoing.length > 0) return undefined;
    return voters.includes(core.id) ? this.#host.ranking.fastestOf(voters) : undefined;
  }

  #start(probe: Probe, nowMs: number): void {
    this.#lastRound = (this.#lastRound ?? firstContext(this.#host.ports.random)) + 1;
    this.#probes.set(this.#lastRound, probe);
    const { nodeId: from, outbox } = this.#host;
    const terms = probe.reads.map(({ group, term }) => ({ group: group.id, term }));
    outbox.addForHost({ type: "terms-request", from, to: probe.to, round: this.#lastRound, terms });
    this.#wakeAt(probe.dueMs, nowMs);
  }

  #answer({ from, to, round, terms }: TermsRequest): void {
    const { groups, outbox } = this.#host;
    const isFollowing = terms.every(({ group: id, term }) => {
      const group = groups.get(id);
      return group?.state === "running" && group.core.term === term && group.core.leader === from;
    });
    outbox.addForHost({ type: "terms-response", from: to, to: from, round, isFollowing });
  }

  #settle({ from, round, isFollowing }: TermsResponse): void {
    const probe = this.#probes.get(round);
    if (probe?.to !== from) return;
    this.#probes.delete(round);
    for (const { group, context, term, index, config } of probe.reads) {
      if (isFollowing && group.core.term === term && group.config === config) {
        group.reads.confirm(context, index, group.core.appliedIndex);
      } else if (!probe.isOverdue) group.confirmWithAll(context);
    }
  }

  #wakeAt(dueMs: number, nowMs: number): void {
    if (this.#timer !== undefined && this.#timer.dueMs <= dueMs) return;
    this.#timer?.cancel();
    const cancel = this.#host.ports.clock.schedule(Math.ceil(dueMs - nowMs), () => this.#onTimer());
    this.#timer = { dueMs, cancel };
  }

  #onTimer(): void {
    const nowMs = this.#host.ports.clock.monotonicMs();
    this.#timer = undefined;
    for (const probe of this.#probes.values()) {
      if (probe.isOverdue) continue;
      if (probe.dueMs > nowMs) {
        this.#wakeAt(probe.dueMs, nowMs);
        continue;
      }
      probe.isOverdue = true;
      for (const { group, context } of probe.reads) group.confirmWithAll(context);
    }
  }
}
