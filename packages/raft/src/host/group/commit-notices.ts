/**
 * Defers the two messages that nobody usually waits for: a leader's append without entries,
 * which only announces the commit index, and a follower's repeated acknowledgement, which answers
 * it. The group's next message to that peer replaces the deferred one or takes it along. A notice
 * waits for `commitNoticeDelayMs` at most. To the protocol this is a network that delays or loses
 * a message. An append with entries may also be split into its entries and such a notice.
 *
 * A follower where somebody does wait for commits says so with a `notice-request` in every tick,
 * and is then notified at once. So is one whose read index is beyond the last commit sent to it.
 *
 * Bound: one deferred message, one request and two indexes per member.
 */

import { ChurnMap } from "@titan/platform";
import { isConfigEntry } from "../../core/entry.js";
import type { LogIndex, NodeId } from "../../core/ids.js";
import type { AppendRequest, AppendResponse, PeerMessage } from "../../core/message.js";
import type { GroupLimits } from "../options.js";
import type { HostedGroup } from "./hosted-group.js";

export class CommitNotices {
  readonly #group: HostedGroup;
  readonly #delayMs: number;
  readonly #batchEntries: number;
  /** Slots are emptied and not deleted, since deleting would make the map rehash all the time. */
  readonly #deferred = new ChurnMap<NodeId, PeerMessage | undefined>();
  /** The tick until which each follower wants notices at once. */
  readonly #requests = new Map<NodeId, number>();
  /** The last commit index that each follower was sent, and the highest read index. */
  readonly #indexes = new Map<NodeId, { commit: number; read: number }>();
  #acknowledged: AppendResponse | undefined;
  #ticks = 0;
  #wantedUntil = 0;
  #suspendedUntil = 0;

  constructor(
    group: HostedGroup,
    limits: Pick<GroupLimits, "commitNoticeDelayMs" | "commitNoticeEntries">,
  ) {
    this.#group = group;
    this.#delayMs = limits.commitNoticeDelayMs;
    this.#batchEntries = limits.commitNoticeEntries;
  }

  /** Sends a message or defers it. Messages to one peer keep their order. */
  send(message: PeerMessage): void {
    const deferred = this.#deferred.get(message.to);
    if (deferred !== undefined && deferred.type !== message.type) this.#runPass(deferred);
    if (this.#canWait(message)) {
      this.#deferred.set(message.to, message);
      // An acknowledgement leaves with the answer to the next heartbeat at the latest.
      if (message.type === "append-request") this.#group.host.noticeTimer.add(this, this.#delayMs);
      return;
    }
    if (message.type === "append-request" && this.#splits(message)) return;
    if (deferred !== undefined) this.#deferred.set(message.to, undefined);
    if (message.type === "append-response") this.#acknowledged = message;
    this.#runPass(message);
  }

  flush(): void {
    for (const deferred of this.#deferred.values())
      if (deferred !== undefined) this.#runPass(deferred);
    this.#deferred.clear();
  }

  /** Stops deferring messages for an election timeout. */
  suspend(): void {
    this.#suspendedUntil = this.#ticks + this.#group.host.options.electionTicks;
    this.flush();
    this.#indexes.clear();
  }

  /** Asks the leader for immediate notices during the next `ticks`. */
  want(ticks: number): void {
    if (this.#wantedUntil <= this.#ticks) this.#request();
    this.#wantedUntil = Math.max(this.#wantedUntil, this.#ticks + ticks + 1);
  }

  /** Sends notices to `member` at once, for an election timeout. */
  hearRequest(member: NodeId): void {
    const isNew = !this.#requests.has(member);
    this.#requests.set(member, this.#ticks + this.#group.host.options.electionTicks);
    if (isNew) this.flush();
  }

  tick(): void {
    this.#ticks += 1;
    if (this.#ticks < this.#wantedUntil) this.#request();
    for (const [member, until] of this.#requests) {
      if (until <= this.#ticks) this.#requests.delete(member);
    }
  }

  #runPass(message: PeerMessage): void {
    const isAwaited = message.type === "append-request" && this.#isAwaitedAt(message.to);
    if (message.type === "append-request") this.#indexesOf(message.to).commit = message.commit;
    if (message.type === "read-response") {
      const indexes = this.#indexesOf(message.to);
      indexes.read = Math.max(indexes.read, message.index);
    }
    this.#group.replicate(message, isAwaited);
  }

  #indexesOf(member: NodeId): { commit: number; read: number } {
    let indexes = this.#indexes.get(member);
    if (indexes === undefined) {
      indexes = { commit: 0, read: 0 };
      this.#indexes.set(member, indexes);
    }
    return indexes;
  }

  #request(): void {
    const { id, leader } = this.#group.core;
    if (leader === undefined || leader === id) return;
    this.#group.send({ type: "notice-request", from: id, to: leader });
    // A request can come up between passes.
    this.#group.host.markDirty(this.#group);
  }

  #isAwaitedAt(member: NodeId): boolean {
    const { commit, read } = this.#indexesOf(member);
    return read > commit || this.#ticks < this.#suspendedUntil || this.#requests.has(member);
  }

  /** Sends the entries with the previous commit index and defers the new one, if it adds few. */
  #splits(append: AppendRequest): boolean {
    const { type, from, to, term, previous, entries, commit } = append;
    const last = entries.at(-1);
    const sent = this.#indexesOf(to).commit as LogIndex;
    if (last === undefined || commit <= sent || commit - sent >= this.#batchEntries) return false;
    if (this.#isAwaitedAt(to)) return false;
    // A member must not have a configuration change without knowing that the last one is committed.
    if (sent < this.#group.config.changedAt || entries.some(isConfigEntry)) return false;
    this.#runPass({ type, from, to, term, previous, entries, commit: sent });
    const end = { index: last.index, term: last.term };
    this.#deferred.set(to, { type, from, to, term, previous: end, entries: [], commit });
    this.#group.host.noticeTimer.add(this, this.#delayMs);
    return true;
  }

  #canWait(message: PeerMessage): boolean {
    if (this.#ticks < this.#suspendedUntil) return false;
    if (message.type === "append-request") {
      return message.entries.length === 0 && !this.#isAwaitedAt(message.to);
    }
    if (message.type !== "append-response" || message.rejectedHint !== undefined) return false;
    const last = this.#acknowledged;
    if (last === undefined || last.rejectedHint !== undefined) return false;
    return last.to === message.to && last.term === message.term && last.index === message.index;
  }
}
