/**
 * Chooses the peers whose quota usage a node polls in each round, so that the cost of a round does
 * not grow with the cluster. Size limits do not depend on this: see the allowance in
 * `quota-gate.ts`.
 */

const PEERS_PER_ROUND = 8;

export class PeerRotation {
  #next: number;

  /**
   * @param self this node's number; it sets the starting point, so that nodes begin with different
   *   peers
   */
  constructor(self: number) {
    this.#next = self * PEERS_PER_ROUND;
  }

  /** Returns the next peers in round-robin order. */
  take(peers: readonly number[]): ReadonlySet<number> {
    const first = this.#next % Math.max(1, peers.length);
    this.#next = first + PEERS_PER_ROUND;
    return new Set([...peers.slice(first), ...peers.slice(0, first)].slice(0, PEERS_PER_ROUND));
  }
}
