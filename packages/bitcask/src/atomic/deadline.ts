import { onAbort } from "@titan/platform";
import { type BitcaskError, notApplied } from "../errors.js";
import type { Clock } from "../ports.js";

/** The `timeoutMs` and `signal` of one `update`. It has a timer only while the call waits. */
export class Deadline {
  readonly #clock: Clock;
  readonly #timeoutMs: number;
  readonly #endMs: number;
  readonly #signal: AbortSignal | undefined;
  #failure: BitcaskError | undefined;
  #isLifted = false;

  constructor(clock: Clock, timeoutMs: number, signal: AbortSignal | undefined) {
    this.#clock = clock;
    this.#timeoutMs = timeoutMs;
    this.#endMs = clock.monotonicMs() + timeoutMs;
    this.#signal = signal;
  }

  /** @throws BitcaskError `BITCASK_ABORTED`, `BITCASK_TIMEOUT` */
  check(): void {
    const isOver = this.#signal?.aborted || this.#clock.monotonicMs() >= this.#endMs;
    if (isOver || this.#failure !== undefined) throw this.#fail();
  }

  /** Called once the write is queued: from then on, "not-applied" would be untrue. */
  lift(): void {
    this.#isLifted = true;
  }

  /** Waits for `work`. @throws BitcaskError `BITCASK_ABORTED`, `BITCASK_TIMEOUT` */
  async race<T>(work: PromiseLike<T>): Promise<T> {
    const clock = this.#clock;
    const signal = this.#signal;
    let end!: () => void;
    const ended = new Promise<never>((_, reject) => {
      end = () => {
        if (!this.#isLifted) reject(this.#fail());
      };
    });
    const cancel = clock.schedule(Math.max(0, this.#endMs - clock.monotonicMs()), end, true);
    const stopListening = signal && onAbort(signal, end);
    try {
      return await Promise.race([work, ended]);
    } finally {
      cancel();
      stopListening?.();
    }
  }

  #fail(): BitcaskError {
    this.#failure ??= this.#signal?.aborted
      ? notApplied("BITCASK_ABORTED", "update() was aborted", this.#signal.reason)
      : notApplied(
          "BITCASK_TIMEOUT",
          `update() did not write within ${this.#timeoutMs} ms: its function did not return, ` +
            "the key kept changing, or the write queue stayed full",
        );
    return this.#failure;
  }
}
