/**
 * Adds and removes one member in steps that never leave the group without a working majority (Raft
 * thesis §4.2.1). Each step is chosen from the current configuration, so a call that was
 * interrupted can be repeated, at any later leader.
 */

import { sleep } from "@titan/platform";
import type { ConfigChange, ConfigOperation } from "../../core/config-change.js";
import { type ConfigChangeReason, isRaftError, RaftError } from "../../core/errors.js";
import { type NodeId, toNodeId } from "../../core/ids.js";
import { isMember } from "../../core/membership.js";
import { isRaftHostError, RaftHostError } from "../errors.js";
import type { HostedGroup } from "./hosted-group.js";
import { noLeaderError, whyDown, whyNoMajority } from "./no-leader.js";
import type { AppliedConfig } from "./proposals.js";

/** The reasons for refusing a configuration change that are temporary, so that a retry can succeed. */
const TRANSIENT: ReadonlySet<string | undefined> = new Set<ConfigChangeReason>([
  "change-pending",
  "no-commit-in-term",
  "learner-behind",
  "already-joint",
]);

/** A description of what still blocks the change, or undefined when the change is complete. */
type Obstacle = string | undefined;

export class MemberChanger {
  readonly #group: HostedGroup;
  readonly #node: NodeId;
  readonly #timeoutMs: number;
  readonly #deadlineMs: number;

  constructor(group: HostedGroup, node: NodeId, timeoutMs: number) {
    this.#group = group;
    this.#node = node;
    this.#timeoutMs = timeoutMs;
    this.#deadlineMs = group.host.ports.clock.monotonicMs() + timeoutMs;
  }

  /** See `RaftGroup.addMember`. */
  async add(role: "voter" | "learner"): Promise<AppliedConfig> {
    const group = this.#group;
    const node = this.#node;
    await this.#confirmLeadership();
    const wasMember = isMember(group.config, node);
    let addedAt = 0;
    const obstacle = await this.#repeat(async () => {
      if (group.config.voters.includes(node)) return undefined;
      // An existing learner is added again: only a live one can acknowledge the new entry.
      if (addedAt === 0 || !isMember(group.config, node)) {
        addedAt = (await this.#change("add-learner")).index;
      }
      if (!group.host.upPeers.has(node)) return whyDown(group.host, node);
      const match = this.#progress?.match ?? 0;
      if (match < addedAt) {
        return `it has ${match} of ${addedAt} log entries; check that it has opened group ${group.id} without founders, and has this node's address`;
      }
      if (role === "voter") await this.#change("add-voter");
      return undefined;
    });
    if (obstacle === undefined) return this.#result;
    if (!wasMember && addedAt > 0) await this.#removeIfSilent();
    const state = isMember(group.config, node)
      ? "It remains a learner: call addMember() again to continue, or removeMember()"
      : "The members are unchanged";
    throw this.#timeout("added", `${obstacle}. ${state}`);
  }

  /** See `RaftGroup.removeMember`. */
  async remove(): Promise<AppliedConfig> {
    const group = this.#group;
    await this.#confirmLeadership();
    const obstacle = await this.#repeat(async () => {
      if (!isMember(group.config, this.#node)) return undefined;
      const rest = group.config.voters.filter((voter) => voter !== this.#node);
      const why = whyNoMajority(group.host, rest);
      if (why !== undefined) return `the leader could not commit without it, because ${why}`;
      await this.#change("remove");
      return undefined;
    });
    if (obstacle === undefined) return this.#result;
    throw this.#timeout("removed", obstacle);
  }

  get #result(): AppliedConfig {
    const { config } = this.#group;
    return { index: config.changedAt, config };
  }

  get #progress() {
    return this.#group.core.status().members.find(({ id }) => id === this.#node);
  }

  /**
   * Confirms leadership with a linearizable read. Otherwise a deposed leader could conclude from its
   * stale configuration that nothing needs to change.
   */
  async #confirmLeadership(): Promise<void> {
    const group = this.#group;
    if (!group.leadership.isStarting) this.#assertLeader();
    group.host.hold.begin(this.#timeoutMs);
    await group.call(() => group.reads.enqueue(this.#timeoutMs));
  }

  /** Runs `step` once a tick until it is done or the time is up. @returns its last obstacle */
  async #repeat(step: () => Promise<Obstacle>): Promise<Obstacle> {
    const { ports, options } = this.#group.host;
    for (;;) {
      this.#assertLeader();
      const obstacle = await step().catch((error: unknown) => {
        if (isTransient(error)) return error.message;
        throw error;
      });
      const leftMs = this.#deadlineMs - ports.clock.monotonicMs();
      if (obstacle === undefined || leftMs <= 0) return obstacle;
      await sleep(ports.clock, Math.min(leftMs, options.tickMs), Number.isFinite(leftMs));
    }
  }

  /**
   * Removes the new learner again if it has never responded, because it would prevent an idle group
   * from suspending its heartbeats. A learner that is catching up stays.
   */
  async #removeIfSilent(): Promise<void> {
    const { host } = this.#group;
    const progress = this.#progress;
    if (progress?.isLearner !== true || progress.match > 0) return;
    if (progress.recentActive && host.upPeers.has(this.#node)) return;
    const { electionTicks, tickMs } = host.options;
    const deadlineMs = host.ports.clock.monotonicMs() + electionTicks * tickMs;
    // If this fails, the caller is told that the learner remains.
    await this.#change("remove", deadlineMs).catch(() => undefined);
  }

  #change(operation: ConfigOperation, deadlineMs = this.#deadlineMs): Promise<AppliedConfig> {
    const changes = [{ operation, node: this.#node }];
    const { hold, ports } = this.#group.host;
    hold.begin(deadlineMs - ports.clock.monotonicMs());
    return this.#group.changeConfig({ transition: "auto", changes }, {}, deadlineMs);
  }

  #assertLeader(): void {
    const { refusal, core, id } = this.#group;
    if (refusal !== undefined) throw refusal;
    if (core.role === "leader") return;
    const { leader } = core;
    if (leader === undefined) throw noLeaderError(this.#group);
    const message = `node ${core.id} does not lead group ${id}: make this call on node ${leader}`;
    throw new RaftError({ code: "RAFT_NOT_LEADER", message, leader });
  }

  #timeout(verb: string, why: string): RaftHostError {
    const message = `node ${this.#node} was not ${verb} within timeoutMs (${this.#timeoutMs}): ${why}`;
    return new RaftHostError({ code: "RAFT_HOST_TIMEOUT", message });
  }
}

/**
 * Refuses a change of voters after which the leader could not commit, and so not undo it either.
 * @throws RaftError `RAFT_CONFIG_CHANGE_REFUSED`
 */
export function assertMajorityAfter(group: HostedGroup, { changes }: ConfigChange): void {
  // The proposal itself is refused in these cases.
  if (group.refusal !== undefined || group.core.role !== "leader") return;
  const before = new Set(group.config.voters);
  const after = new Set(before);
  for (const { operation, node } of changes) {
    if (node === 0 || operation === "update") continue;
    if (operation === "add-voter") after.add(toNodeId(node));
    else after.delete(toNodeId(node));
  }
  if (after.symmetricDifference(before).size === 0) return;
  const why = whyNoMajority(group.host, [...after]);
  if (why === undefined) return;
  const message =
    `configuration change refused: no-majority; the leader could not commit after it, because ${why}. ` +
    "Use addMember() or removeMember(), which wait for the members, or pass force: true";
  throw new RaftError({ code: "RAFT_CONFIG_CHANGE_REFUSED", reason: "no-majority", message });
}

function isTransient(error: unknown): error is Error {
  if (isRaftHostError(error)) return error.code === "RAFT_HOST_SUPERSEDED";
  if (!isRaftError(error)) return false;
  return error.code === "RAFT_TRANSFER_IN_PROGRESS" || TRANSIENT.has(error.reason);
}
