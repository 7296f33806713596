/**
 * Confirms reads with no more members than a majority needs. The heartbeat that a read causes goes
 * at once to the peers that have been quickest, and to the others only if it is still unanswered
 * when the host's timer fires. To the protocol this is a network that delays or loses a message, so
 * safety does not depend on anything here. The heartbeats of a tick always reach everybody.
 *
 * Bound: one deferred message per member.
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
