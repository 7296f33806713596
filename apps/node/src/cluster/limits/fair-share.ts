/**
 * Shares a limit among clients. A single client may use all of it.
 *
 * For example, the limit is 100 and client A holds 100. Client B is still admitted, from a reserve
 * of another 25 %, because it holds less than an equal share. A is refused until the total falls
 * below 100, so the shares even out as calls finish.
 */
const RESERVE = 0.25;

export class FairShare {
  readonly limit: number;
  /**
   * The amount that each client holds. Clients that hold nothing are removed, so the limit also
   * bounds the size of this map.
   */
  readonly #taken = new Map<string, number>();
  #total = 0;

  constructor(limit: number) {
    this.limit = limit;
  }

  get total(): number {
    return this.#total;
  }

  /** An amount beyond the whole limit is allowed when nothing else is held. */
  allows(client: string, amount: number): boolean {
    const excess = this.#total + amount - this.limit;
    if (excess <= 0 || amount === 0 || this.#total === 0) return true;
    const taken = this.#taken.get(client);
    const reserve = this.limit * RESERVE;
    if (taken === undefined) return excess <= reserve;
    // Half of the reserve is kept for clients that hold nothing yet.
    return excess <= reserve / 2 && taken + amount <= this.limit / this.#taken.size;
  }

  /** A negative amount releases capacity. */
  add(client: string, amount: number): void {
    if (amount === 0) return;
    const taken = (this.#taken.get(client) ?? 0) + amount;
    if (taken < 0) throw new Error("a request was released twice");
    if (taken === 0) this.#taken.delete(client);
    else this.#taken.set(client, taken);
    this.#total += amount;
  }

  heldBy(client: string): number {
    return this.#taken.get(client) ?? 0;
  }
}
