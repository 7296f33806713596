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

import { isConfigEntry } from "../../core/entry.js";
import type { LogIndex, NodeId } from "../../core/ids.js";
import type { AppendRequest, AppendResponse, PeerMessage } from "../../core/message.js";
import type { GroupLimits } from "../options.js";
import type { HostedGroup } from "./hosted-group.js";

interface Peer {
  deferred: PeerMessage | undefined;
  /** The last commit index and the highest read index that it was sent. */
  commit: number;
  read: number;
}

export class CommitNotices {
  readonly #group: HostedGroup;
  readonly #delayMs: number;
  readonly #batchEntries: number;
  readonly #peers = new Map<NodeId, Peer>();
  /** The tick until which each follower wants notices at once. */
  readonly #requests = new Map<NodeId, number>();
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
    let peer = this.#peers.get(to);
    if (peer === undefined) {
      peer = { deferred: undefined, commit: 0, read: 0 };
      this.#peers.set(to, peer);
    }
    if (peer.deferred !== undefined && peer.deferred.type !== type) this.#pass(peer.deferred, peer);
    peer.deferred = undefined;
    if (type === "append-request" && !this.#isAwaitedAt(to, peer)) {
      peer.deferred = this.#sendEntries(message, peer);
      if (peer.deferred !== undefined) this.#group.host.noticeTimer.add(this, this.#delayMs);
    } else if (type === "append-response" && this.#isRepeated(message)) {
      // This needs no timer: the next heartbeat response flushes it.
      peer.deferred = message;
    } else {
      if (type === "append-response") this.#acknowledged = message;
      this.#pass(message, peer);
    }
  }

  flush(): void {
    for (const peer of this.#peers.values()) {
      if (peer.deferred !== undefined) this.#pass(peer.deferred, peer);
      peer.deferred = undefined;
    }
  }

  /** Stops deferring messages for an election timeout. */
  suspend(): void {
    this.#suspendedUntil = this.#ticks + this.#group.host.options.electionTicks;
    this.flush();
    this.#peers.clear();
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

  #pass(message: PeerMessage, peer: Peer): void {
    const { type, to } = message;
    const isAwaited = type === "append-request" && this.#isAwaitedAt(to, peer);
    if (type === "append-request") peer.commit = message.commit;
    if (type === "read-response") peer.read = Math.max(peer.read, message.index);
    this.#group.replicate(message, isAwaited);
  }

  #request(): void {
    const { id, leader } = this.#group.core;
    if (leader === undefined || leader === id) return;
    this.#group.send({ type: "notice-request", from: id, to: leader });
    // This may run outside a pass (the host's round of batched work), so schedule one to send it.
    this.#group.host.markDirty(this.#group);
  }

  #isAwaitedAt(member: NodeId, { commit, read }: Peer): boolean {
    return read > commit || this.#ticks < this.#suspendedUntil || this.#requests.has(member);
  }

  /**
   * Sends an append's entries, if it has any. If the commit index has advanced by fewer than
   * `commitNoticeEntries`, they go with the previous one.
   * @returns the notice that is left to send
   */
  #sendEntries(append: AppendRequest, peer: Peer): AppendRequest | undefined {
    const { type, from, to, term, previous, entries, commit } = append;
    const last = entries.at(-1);
    if (last === undefined) return append;
    const sent = peer.commit as LogIndex;
    const isSmallStep = commit > sent && commit - sent < this.#batchEntries;
    // A member that receives a configuration change must know that the previous change is
    // committed.
    if (!isSmallStep || sent < this.#group.config.changedAt || entries.some(isConfigEntry)) {
      this.#pass(append, peer);
      return undefined;
    }
    this.#pass({ type, from, to, term, previous, entries, commit: sent }, peer);
    const end = { index: last.index, term: last.term };
    return { type, from, to, term, previous: end, entries: [], commit };
  }

  #isRepeated({ to, term, index, rejectedHint }: AppendResponse): boolean {
    const last = this.#acknowledged;
    if (this.#ticks < this.#suspendedUntil || rejectedHint !== undefined) return false;
    if (last === undefined || last.rejectedHint !== undefined) return false;
    return last.to === to && last.term === term && last.index === index;
  }
}
