/** A clock for tests of progress output. */
import { VirtualClock } from "@titan/platform/testing";

/** A clock that advances by `stepMs` each time it is read. */
export class TickingClock extends VirtualClock {
  readonly #stepMs: number;

  constructor(stepMs = 1_000) {
    super();
    this.#stepMs = stepMs;
  }

  override monotonicMs(): number {
    this.stall(this.#stepMs);
    return super.monotonicMs();
  }
}
