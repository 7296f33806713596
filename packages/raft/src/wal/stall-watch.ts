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

  constructor(clock: Clock, stallMs: number, observer: WalObserver) {
    this.#clock = clock;
    this.#stallMs = stallMs;
    this.#observer = observer;
  }

  /** How long the write or sync in progress has taken so far; 0 when there is none. */
  get pendingMs(): number {
    return this.#since === undefined ? 0 : this.#clock.monotonicMs() - this.#since;
  }

  /** @returns the milliseconds that `run` took */
  async time(operation: WriteStall["operation"], run: () => Promise<void>): Promise<number> {
    const start = this.#clock.monotonicMs();
    this.#since = start;
    let cancel = (): void => undefined;
    const sliceMs = this.#stallMs / SLICES;
    let slices = 0;
    const watch = (): void => {
      cancel = this.#clock.schedule(sliceMs, () => {
        slices += 1;
        // Count timer intervals instead of elapsed time, so that a frozen process is not mistaken
        // for a stalled disk.
        const elapsedMs = slices * sliceMs;
        if (slices % SLICES === 0) this.#observer.onStall?.({ operation, elapsedMs });
        watch();
      });
    };
    // Without a listener, the cost of a timer per write is saved.
    if (this.#observer.onStall !== undefined) watch();
    try {
      await run();
    } finally {
      cancel();
      this.#since = undefined;
    }
    return this.#clock.monotonicMs() - start;
  }

  /** The blocking version of {@link StallWatch.time}. It can report a stall only afterwards. */
  timeSync(operation: WriteStall["operation"], run: () => void): number {
    const start = this.#clock.monotonicMs();
    run();
    const elapsedMs = this.#clock.monotonicMs() - start;
    if (elapsedMs >= this.#stallMs) this.#observer.onStall?.({ operation, elapsedMs });
    return elapsedMs;
  }
}
