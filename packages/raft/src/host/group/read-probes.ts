/**
 * Reduces the messages needed to confirm a linearizable read. A *probe* is the heartbeat that a leader
 * sends to confirm its leadership for a read. It is sent immediately only to the fastest peers that
 * form a majority. The others get it only if the read is still unconfirmed when the host's timer fires.
 *
 * This is safe, because Raft tolerates delayed and lost messages. Periodic heartbeats are always sent
 * to all members. At most one probe per member is deferred.
 */

import { ChurnMap } from "@titan/platform";
import type { NodeId } from "../../core/ids.js";
import type { HeartbeatRequest, HeartbeatResponse } from "../../core/message.js";
import type { HostedGroup } from "./hosted-group.js";

export class ReadProbes {
  readonly #group: HostedGroup;
  readonly #delayMs: number;
  readonly #deferred = new ChurnMap<NodeId, HeartbeatRequest>();
  /** The highest read position that each voter has confirmed in `#term`. */
  readonly #confirmed = new Map<NodeId, number>();
  #term = 0;

  constructor(group: HostedGroup, delayMs: number) {
    this.#group = group;
    this.#delayMs = delayMs;
  }

  /** @returns whether the message is deferred, to be sent later or never */
  defers(message: HeartbeatRequest): boolean {
    const { ranking, probeTimer } = this.#group.host;
    if (message.readPosition === 0 || ranking.isNeeded(message, this.#group.config)) return false;
    this.#deferred.set(message.to, message);
    probeTimer.add(this, this.#delayMs);
    return true;
  }

  hear(response: HeartbeatResponse): void {
    const { from, term, readPosition } = response;
    if (readPosition === 0 || term < this.#term) return;
    if (!this.#group.config.voters.includes(from)) return;
    if (term > this.#term) this.#confirmed.clear();
    this.#term = term;
    if (!this.#isConfirmed(response)) this.#group.host.ranking.promote(from);
    this.#confirmed.set(from, readPosition);
  }

  flush(): void {
    for (const deferred of this.#deferred.values())
      if (!this.#isConfirmed(deferred)) this.#group.send(deferred);
    this.#deferred.clear();
  }

  /** How many peers make a majority together with the leader. */
  get #needed(): number {
    return Math.floor(this.#group.config.voters.length / 2);
  }

  #isConfirmed({ term, readPosition }: HeartbeatRequest | HeartbeatResponse): boolean {
    let count = 0;
    for (const position of this.#confirmed.values()) if (position >= readPosition) count += 1;
    return term === this.#term && count >= this.#needed;
  }
}
