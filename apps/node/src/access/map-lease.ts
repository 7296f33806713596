/** How recently a majority of the meta group has confirmed that this node's map is current. */

export interface MapLeaseDeps {
  /** Resolves when the map holds every change that was made before the call. */
  readonly refresh: () => Promise<void>;
  readonly steadyMs: () => number;
}

export class MapLease {
  readonly #deps: MapLeaseDeps;
  readonly #durationMs: number;
  #endMs = Number.NEGATIVE_INFINITY;
  #round: Promise<boolean> | undefined;

  constructor(deps: MapLeaseDeps, durationMs: number) {
    this.#deps = deps;
    this.#durationMs = durationMs;
  }

  get isValid(): boolean {
    return this.#deps.steadyMs() < this.#endMs;
  }

  /** Joins the round under way, or starts one. @returns whether it succeeded */
  renew(): Promise<boolean> {
    this.#round ??= this.#ask().finally(() => {
      this.#round = undefined;
    });
    return this.#round;
  }

  /** As {@link MapLease.renew}, by a round that starts after this call. */
  async catchUp(): Promise<boolean> {
    return (await this.#round) !== false && this.renew();
  }

  async #ask(): Promise<boolean> {
    // Counted from the question, since the answer may have been on its way for long.
    const askedMs = this.#deps.steadyMs();
    try {
      await this.#deps.refresh();
    } catch {
      return false;
    }
    this.#endMs = askedMs + this.#durationMs;
    return true;
  }
}
