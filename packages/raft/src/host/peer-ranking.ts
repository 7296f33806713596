import type { NodeId } from "../core/ids.js";
import type { ConfigState } from "../core/membership.js";
import type { Addressed } from "../core/message.js";

/**
 * Tracks which peers respond fastest, so that a leader can contact just a majority. A peer is
 * *promoted* to the top whenever it is among the first to respond. All groups of a host share the
 * ranking, so that they choose the same peers and their messages can be batched.
 */
export class PeerRanking {
  readonly #stamps = new Map<NodeId, number>();
  #latest = 0;

  promote(peer: NodeId): void {
    this.#stamps.set(peer, ++this.#latest);
  }

  forget(peer: NodeId): void {
    this.#stamps.delete(peer);
  }

  /** The one of `peers` that was promoted last, if any was. */
  fastestOf(peers: readonly NodeId[]): NodeId | undefined {
    let fastest: NodeId | undefined;
    let latest = 0;
    for (const peer of peers) {
      const stamp = this.#stamps.get(peer) ?? 0;
      if (stamp <= latest) continue;
      fastest = peer;
      latest = stamp;
    }
    return fastest;
  }

  /**
   * Whether the addressee of a leader's message belongs to the fastest majority. Peers that have
   * never been promoted rank last. In a joint configuration, every peer is needed.
   */
  isNeeded({ from, to }: Addressed, { voters, votersOutgoing }: ConfigState): boolean {
    if (votersOutgoing.length > 0 || !voters.includes(from)) return true;
    const own = this.#stamps.get(to) ?? 0;
    let place = 0;
    for (const other of voters) if ((this.#stamps.get(other) ?? 0) > own) place += 1;
    return place < voters.length >> 1 && voters.includes(to);
  }
}
