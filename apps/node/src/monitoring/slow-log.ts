/** Logs slow calls. Under overload every call is slow, so the number of lines is bounded. */
import type { Clock } from "@titan/bitcask";
import type { Logger } from "../logger.js";

const WINDOW_MS = 1_000;
const LINES_PER_WINDOW = 10;

export class SlowLog {
  readonly thresholdMs: number;
  readonly #clock: Clock;
  readonly #logger: Logger;
  #inWindow = 0;
  #total = 0;

  constructor(thresholdMs: number, clock: Clock, logger: Logger) {
    this.thresholdMs = thresholdMs;
    this.#clock = clock;
    this.#logger = logger;
  }

  /** Slow calls so far, logged or not. */
  get total(): number {
    return this.#total;
  }

  add(fields: object): void {
    this.#total += 1;
    this.#inWindow += 1;
    if (this.#inWindow === 1) this.#clock.schedule(WINDOW_MS, () => this.#endWindow());
    if (this.#inWindow <= LINES_PER_WINDOW) this.#logger.warn(fields, "slow call");
  }

  #endWindow(): void {
    const omitted = this.#inWindow - LINES_PER_WINDOW;
    this.#inWindow = 0;
    if (omitted > 0) this.#logger.warn({ omitted }, "more slow calls in the last second");
  }
}
