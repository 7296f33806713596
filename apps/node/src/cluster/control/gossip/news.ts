import { type Claim, MAX_NEWS } from "./messages.js";

/** A claim is sent this many times for each doubling of the cluster's size. */
const RETRANSMIT_FACTOR = 3;

/**
 * The claims (a node is alive or suspect) that are still being gossiped, at most one for each node.
 */
export class News {
  readonly #items = new Map<number, { readonly claim: Claim; sends: number }>();

  add(claim: Claim): void {
    this.#items.set(claim.node, { claim, sends: 0 });
  }

  remove(node: number): void {
    this.#items.delete(node);
  }

  /** The claims for one message, least sent first. */
  take(clusterSize: number): Claim[] {
    const maxSends = RETRANSMIT_FACTOR * Math.ceil(Math.log2(clusterSize));
    const items = [...this.#items.values()].sort((a, b) => a.sends - b.sends).slice(0, MAX_NEWS);
    for (const item of items) {
      item.sends += 1;
      if (item.sends >= maxSends) this.#items.delete(item.claim.node);
    }
    return items.map(({ claim }) => claim);
  }
}
