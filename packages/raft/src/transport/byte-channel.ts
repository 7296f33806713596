/**
 * Turns the chunks of a stream into an async iteration. It holds those that were pushed and not yet
 * taken; a producer bounds that by awaiting each push.
 */

export class ByteChannel implements AsyncIterable<Uint8Array> {
  #chunks: Uint8Array[] = [];
  readonly #taken: (() => void)[] = [];
  #wake: () => void = () => undefined;
  #end: "open" | "ended" | { readonly failure: Error } = "open";
  #isAbandoned = false;

  /** Resolves when the consumer has taken `chunk`, or never will. */
  push(chunk: Uint8Array): Promise<void> {
    if (this.#end !== "open" || this.#isAbandoned) return Promise.resolve();
    return new Promise((resolve) => {
      this.#chunks.push(chunk);
      this.#taken.push(resolve);
      this.#wake();
    });
  }

  /** Ends the iteration after the chunks that still wait. */
  end(): void {
    if (this.#end === "open") this.#end = "ended";
    this.#wake();
  }

  /** Discards the waiting chunks, and makes the iteration throw. */
  fail(failure: Error): void {
    // If chunks are discarded, fail even after `end`. Otherwise a truncated stream would look
    // complete.
    const isCutShort = this.#end === "ended" && this.#chunks.length > 0;
    if (this.#end === "open" || isCutShort) this.#end = { failure };
    this.#releaseWaiters();
    this.#wake();
  }

  /** Discards the waiting chunks and all later ones, because the consumer is gone. */
  abandon(): void {
    this.#isAbandoned = true;
    this.#releaseWaiters();
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array, void, void> {
    try {
      for (;;) {
        const chunk = this.#chunks.shift();
        if (chunk !== undefined) {
          this.#taken.shift()?.();
          yield chunk;
        } else if (this.#end === "ended") {
          return;
        } else if (this.#end !== "open") {
          throw this.#end.failure;
        } else {
          await new Promise<void>((resolve) => {
            this.#wake = resolve;
          });
        }
      }
    } finally {
      this.abandon();
    }
  }

  #releaseWaiters(): void {
    this.#chunks = [];
    for (const resolve of this.#taken.splice(0)) resolve();
  }
}
