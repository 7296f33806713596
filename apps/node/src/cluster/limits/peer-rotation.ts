/**
 * Chooses the peers whose usage a node reads in one round of quotas, so that rounds cost no more in
 * a large cluster. Size limits do not depend on rounds: see the allowance in `quota-gate.ts`.
 */

const PEERS_PER_ROUND = 8;

export class PeerRotation {
  #next: number;

  /** @param self spreads the nodes' calls over their peers */
  constructor(self: number) {
    this.#next = self * PEERS_PER_ROUND;
  }

  /** Returns each peer in turn. */
  take(peers: readonly number[]): ReadonlySet<number> {
    const first = this.#next % Math.max(1, peers.length);
    this.#next = first + PEERS_PER_ROUND;
    return new Set([...peers.slice(first), ...peers.slice(0, first)].slice(0, PEERS_PER_ROUND));
  }
}
