/** Buffers writes to a stream, with backpressure, and remembers when the stream has failed. */

import { Buffer } from "node:buffer";
import type { Writable } from "node:stream";

/** Bytes held back before a write waits for the stream. */
const BUFFER_BYTES = 64 * 1024;

/** The reader went away (EPIPE), as `head` does when it has enough. */
export class OutputClosed extends Error {
  override readonly name: string = "OutputClosed";
}

const CLOSED_CODES: readonly unknown[] = [
  "EPIPE",
  "ERR_STREAM_DESTROYED",
  "ERR_STREAM_WRITE_AFTER_END",
];

export class Output {
  readonly #stream: Writable;
  // Invariant: `bytes` is the length of `pending`, and stays under BUFFER_BYTES between writes.
  #pending: Uint8Array[] = [];
  #bytes = 0;
  #isFlushScheduled = false;
  #lastWrite: Promise<void> = Promise.resolve();
  /** Why nothing can be written any more. */
  failure: Error | undefined;
  readonly #onFailure: (failure: Error) => void;
  readonly #listener = (error: Error): void => this.#fail(error);

  /** @param onFailure called once, as soon as the stream is found to be broken */
  constructor(stream: Writable, onFailure: (failure: Error) => void = () => {}) {
    this.#stream = stream;
    this.#onFailure = onFailure;
    stream.on("error", this.#listener);
  }

  /**
   * Writes `chunk` soon, at the latest when the event loop comes round; resolves when more can be taken.
   * @throws OutputClosed when the reader is gone; the stream's error when it broke otherwise
   */
  async write(chunk: string | Uint8Array): Promise<void> {
    if (this.failure !== undefined) throw this.failure;
    const bytes = typeof chunk === "string" ? Buffer.from(chunk) : chunk;
    this.#pending.push(bytes);
    this.#bytes += bytes.length;
    if (this.#bytes >= BUFFER_BYTES) {
      await this.flush();
    } else if (!this.#isFlushScheduled) {
      this.#isFlushScheduled = true;
      setImmediate(() => {
        this.#isFlushScheduled = false;
        // A failure is kept, and thrown by the next call.
        this.flush().catch(() => {});
      });
    }
  }

  /** Resolves when all that was written has left the process. @throws as {@link Output.write} */
  async flush(): Promise<void> {
    const batch = Buffer.concat(this.#pending);
    this.#pending = [];
    this.#bytes = 0;
    // Even an empty write fails on a closed socket, which would end a command that has printed nothing.
    if (this.failure === undefined && batch.length > 0) {
      this.#lastWrite = new Promise<void>((resolve) => {
        this.#stream.write(batch, (error) => {
          if (error) this.#fail(error);
          resolve();
        });
      });
    }
    if (this.failure === undefined) await this.#lastWrite;
    if (this.failure !== undefined) throw this.failure;
  }

  /** Stops listening to the stream, and leaves it open for the process. */
  release(): void {
    this.#stream.off("error", this.#listener);
  }

  #fail(error: Error): void {
    if (this.failure !== undefined) return;
    const isClosed = CLOSED_CODES.includes((error as NodeJS.ErrnoException).code);
    this.failure = isClosed ? new OutputClosed("the output was closed") : error;
    this.#onFailure(this.failure);
  }
}
