/**
 * Sends new entries immediately only to the fastest followers that the leader needs for a majority. The
 * appends for the other members are merged and sent later, so those members wake and sync once for many
 * appends. A merged append is one that the leader could have sent itself, so safety does not depend on
 * anything here.
 *
 * For each member, at most one append of `MAX_DEFERRED_BYTES` is deferred.
 */

import { type Entry, totalEntryBytes } from "../../core/entry.js";
import type { LogIndex, NodeId } from "../../core/ids.js";
import type { AppendRequest, AppendResponse, PeerMessage } from "../../core/message.js";
import type { HostedGroup } from "./hosted-group.js";

/** A larger append gains nothing by waiting, and a member that catches up must not be slowed. */
const MAX_DEFERRED_BYTES = 64 * 1024;

class Member {
  /** The highest index that the member has acknowledged in the current term. */
  acknowledged = 0;
  /** The first of the merged appends. */
  first: AppendRequest | undefined;
  entries: Entry[] = [];
  bytes = 0;
  commit = 0 as LogIndex;

  isContinuedBy({ term, previous }: AppendRequest): boolean {
    const { first } = this;
    return first?.term === term && first.previous.index + this.entries.length === previous.index;
  }
}

export class DeferredAppends {
  readonly #group: HostedGroup;
  readonly #maxBytes: number;
  readonly #members = new Map<NodeId, Member>();
  #term = 0;

  constructor(group: HostedGroup, maxAppendBytes: number) {
    this.#group = group;
    this.#maxBytes = Math.min(MAX_DEFERRED_BYTES, maxAppendBytes);
  }

  /** Sends a message or defers it. Only heartbeats overtake a deferred append. */
  send(message: PeerMessage, isAwaited: boolean): void {
    const member = this.#members.get(message.to);
    if (member !== undefined && message.type !== "heartbeat-request") {
      if (message.type === "append-request" && !isAwaited && this.#defers(member, message)) return;
      this.#release(member);
    }
    this.#group.send(message);
  }

  /**
   * Records an acknowledgement. A voter that was among the first majority to respond is ranked fastest.
   */
  hear({ from, term, index, rejectedHint }: AppendResponse): void {
    const { core, config, host } = this.#group;
    if (term !== core.term || !config.voters.includes(from)) return;
    if (term !== this.#term) this.reset();
    this.#term = term;
    const member = this.#members.get(from) ?? new Member();
    if (rejectedHint !== undefined) {
      // The search for the matching entry takes several round trips, which must not wait.
      this.#release(member);
      this.#members.delete(from);
      return;
    }
    if (index <= member.acknowledged) return;
    let earlier = 0;
    for (const other of this.#members.values()) if (other.acknowledged >= index) earlier += 1;
    if (earlier < config.voters.length >> 1) host.minority.ranking.promote(from);
    member.acknowledged = index;
    this.#members.set(from, member);
  }

  flush(): void {
    for (const member of this.#members.values()) this.#release(member);
  }

  /** Defers nothing more for a member until it has acknowledged again. */
  reset(): void {
    this.flush();
    this.#members.clear();
  }

  #defers(member: Member, append: AppendRequest): boolean {
    const { config, host } = this.#group;
    if (host.minority.ranking.isNeeded(append, config)) return false;
    const bytes = totalEntryBytes(append.entries);
    if (bytes > this.#maxBytes) return false;
    if (member.bytes + bytes > this.#maxBytes || !member.isContinuedBy(append)) {
      if (bytes === 0) return false;
      this.#release(member);
      member.first = append;
    }
    for (const entry of append.entries) member.entries.push(entry);
    member.bytes += bytes;
    member.commit = append.commit;
    if (bytes > 0) host.minority.defer(this);
    return true;
  }

  #release(member: Member): void {
    const { first, entries, commit } = member;
    if (first === undefined) return;
    member.first = undefined;
    member.entries = [];
    member.bytes = 0;
    const { type, from, to, term, previous } = first;
    this.#group.send({ type, from, to, term, previous, entries, commit });
  }
}
