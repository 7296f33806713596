/**
 * Shares a limit among clients. One client alone may use all of it. Once it is reached, only
 * clients below an equal share are let in, on a reserve of another quarter. The others are refused
 * until the total is below the limit again, so the shares even out as their calls finish.
 */
const RESERVE = 0.25;

export class FairShare {
  readonly limit: number;
  /** Only clients that hold something are listed, so the limit bounds this too. */
  readonly #held = new Map<string, number>();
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
    const held = this.#held.get(client);
    const reserve = this.limit * RESERVE;
    if (held === undefined) return excess <= reserve;
    // Half of the reserve is kept for clients that hold nothing yet.
    return excess <= reserve / 2 && held + amount <= this.limit / this.#held.size;
  }

  /** A negative amount gives back. */
  add(client: string, amount: number): void {
    if (amount === 0) return;
    const held = (this.#held.get(client) ?? 0) + amount;
    if (held < 0) throw new Error("a request was released twice");
    if (held === 0) this.#held.delete(client);
    else this.#held.set(client, held);
    this.#total += amount;
  }

  heldBy(client: string): number {
    return this.#held.get(client) ?? 0;
  }
}
