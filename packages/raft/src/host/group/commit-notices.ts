/**
 * Reduces Raft traffic by deferring two kinds of message that are rarely urgent:
 *
 * - A *commit notice* is an append without entries, by which the leader announces a new commit index.
 *   It is deferred for at most `commitNoticeDelayMs`.
 * - A follower's response to a notice only repeats its previous acknowledgement.
 *
 * The group's next message to the same peer either replaces the deferred one or is sent with it. This
 * is safe, because Raft tolerates delayed and lost messages. An append with entries may also be split:
 * its entries are sent now, and its commit index follows as a notice.
 *
 * A follower whose application is waiting for commits sends a `notice-request` in every tick, and its
 * notices are then not deferred. The same holds for a follower that was given a read index beyond the
 * last commit index sent to it.
 *
 * For each member, this class stores at most one deferred message, one request and two indexes.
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
  /** For each follower, the last commit index and the highest read index that it was sent. */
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
    const { type, to } = message;
    const deferred = this.#deferred.get(to);
    if (deferred !== undefined && deferred.type !== type) this.#runPass(deferred);
    if (this.#canWait(message)) {
      this.#deferred.set(to, message);
      // A deferred acknowledgement needs no timer: the next heartbeat response flushes it.
      if (type === "append-request") this.#group.host.noticeTimer.add(this, this.#delayMs);
      return;
    }
    if (type === "append-request" && this.#splits(message)) return;
    if (deferred !== undefined) this.#deferred.set(to, undefined);
    if (type === "append-response") this.#acknowledged = message;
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
    const { type, to } = message;
    const isAwaited = type === "append-request" && this.#isAwaitedAt(to);
    if (type === "append-request") this.#indexesOf(to).commit = message.commit;
    if (type === "read-response") {
      const indexes = this.#indexesOf(to);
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
    // This may run outside a pass (the host's round of batched work), so schedule one to send it.
    this.#group.host.markDirty(this.#group);
  }

  #isAwaitedAt(member: NodeId): boolean {
    const { commit, read } = this.#indexesOf(member);
    return read > commit || this.#ticks < this.#suspendedUntil || this.#requests.has(member);
  }

  /**
   * If the commit index has advanced by fewer than `commitNoticeEntries`, sends the entries with the
   * previous commit index and defers the new one. Returns whether it has split the append in this way.
   */
  #splits(append: AppendRequest): boolean {
    const { type, from, to, term, previous, entries, commit } = append;
    const last = entries.at(-1);
    const sent = this.#indexesOf(to).commit as LogIndex;
    if (last === undefined || commit <= sent || commit - sent >= this.#batchEntries) return false;
    if (this.#isAwaitedAt(to)) return false;
    // A member that receives a configuration change must know that the previous change is
    // committed.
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
