/**
 * Decides which replicas (*holders*) may receive a quorum write after a short delay. Under load, a
 * holder whose acknowledgements arrive after the quorum gets its writes in fewer, larger calls. The
 * delay ends as soon as a write needs that holder's acknowledgement.
 */

import { type Requirement, unmet } from "./tally.js";

export const DEFERRAL_MS = 20;
const MIN_WRITES_IN_FLIGHT = 8;
const NONE: readonly number[] = [];

export class WritePacer {
  /** The peers whose last acknowledgement arrived after the quorum. */
  readonly #late = new Set<number>();
  #inFlight = 0;
  #wasBusy = false;
  #isBusy = false;

  /**
   * Registers a write. Call `end` when it has settled.
   * @returns the holders whose copies may be delayed
   */
  begin(requirements: readonly Requirement[], holders: readonly number[]): readonly number[] {
    this.#inFlight += 1;
    this.#isBusy ||= this.#inFlight >= MIN_WRITES_IN_FLIGHT;
    if (!this.#isBusy && !this.#wasBusy) return NONE;
    const prompt = holders.filter((node) => !this.#late.has(node));
    // A write at W = 1 still gets its second copy at once.
    if (prompt.length < 2 || unmet(requirements, prompt) !== undefined) return NONE;
    return holders.filter((node) => this.#late.has(node));
  }

  /**
   * Records that a write has settled. Writes arrive in bursts, so if this burst was busy, the first
   * writes of the next one count as busy too.
   */
  readonly end = (): void => {
    this.#inFlight -= 1;
    if (this.#inFlight > 0) return;
    this.#wasBusy = this.#isBusy;
    this.#isBusy = false;
  };

  acknowledged(peer: number, wasNeeded: boolean): void {
    if (wasNeeded) this.#late.delete(peer);
    else this.#late.add(peer);
  }
}
