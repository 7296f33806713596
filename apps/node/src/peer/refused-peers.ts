/** Remembers the peers that the transport has lately refused for running an earlier release. */

import type { BasicClock } from "@titan/platform";

/** The transport dials a refused peer again within two seconds, so a running one stays listed. */
const REMEMBER_MS = 10_000;

export class RefusedPeers {
  readonly #clock: Pick<BasicClock, "monotonicMs">;
  /** At most one entry for each node of the map, since only those are dialled. */
  readonly #refusedAtMs = new Map<number, number>();

  constructor(clock: Pick<BasicClock, "monotonicMs">) {
    this.#clock = clock;
  }

  note(peer: number): void {
    this.#refusedAtMs.set(peer, this.#clock.monotonicMs());
  }

  has(peer: number): boolean {
    return this.#clock.monotonicMs() - (this.#refusedAtMs.get(peer) ?? -Infinity) < REMEMBER_MS;
  }
}
