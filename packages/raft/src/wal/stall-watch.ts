/** Times writes and syncs, and reports those that do not return. */

import type { WalObserver, WriteStall } from "./options.js";
import type { Clock } from "./ports.js";

/** The stall time is counted in this many timer intervals. */
const SLICES = 4;

export class StallWatch {
  readonly #clock: Clock;
  readonly #stallMs: number;
  readonly #observer: WalObserver;
  #since: number | undefined;
  #cancel: (() => void) | undefined;

  constructor(clock: Clock, stallMs: number, observer: WalObserver) {
    this.#clock = clock;
    this.#stallMs = stallMs;
    this.#observer = observer;
  }

  /** How long the write or sync in progress has taken so far; 0 when there is none. */
  get pendingMs(): number {
    return this.#since === undefined ? 0 : this.#clock.monotonicMs() - this.#since;
  }

  /** Starts to time an operation. Call {@link StallWatch.end} when it has ended. */
  begin(operation: WriteStall["operation"]): void {
    this.#since = this.#clock.monotonicMs();
    // Without a listener, the cost of a timer per write is saved.
    if (this.#observer.onStall !== undefined) this.#awaitSlice(operation, 1);
  }

  end(): void {
    this.#cancel?.();
    this.#cancel = undefined;
    this.#since = undefined;
  }

  /** Times a blocking operation. It can report a stall only afterwards. */
  timeSync(operation: WriteStall["operation"], run: () => void): number {
    const start = this.#clock.monotonicMs();
    run();
    const elapsedMs = this.#clock.monotonicMs() - start;
    if (elapsedMs >= this.#stallMs) this.#observer.onStall?.({ operation, elapsedMs });
    return elapsedMs;
  }

  /**
   * Counts timer intervals instead of elapsed time, so that a frozen process is not mistaken for a
   * stalled disk.
   */
  #awaitSlice(operation: WriteStall["operation"], slice: number): void {
    const sliceMs = this.#stallMs / SLICES;
    this.#cancel = this.#clock.schedule(sliceMs, () => {
      const elapsedMs = slice * sliceMs;
      if (slice % SLICES === 0) this.#observer.onStall?.({ operation, elapsedMs });
      this.#awaitSlice(operation, slice + 1);
    });
  }
}
