/** Counts the bytes of a connection's requests that may not have reached the server yet. */

import type { Duplex } from "node:stream";

export class Uploads {
  /** The size of the unanswered calls in pipelines, whose responses begin before their requests end. */
  pipelinedBytes = 0;
  /** The bytes that were written to the open streams whose response has not begun. */
  #openBytes = 0;
  /** The bytes of all streams that were cancelled before their response. */
  #cancelledBytes = 0;
  /** How many of those bytes are known to have left the link. */
  #passedBytes = 0;

  get unansweredBytes(): number {
    return this.pipelinedBytes + this.#openBytes + this.#cancelledBytes - this.#passedBytes;
  }

  /**
   * Counts what is written to an HTTP/2 stream until its response begins. The data of a cancelled
   * request still occupies the link, so it counts until a later request has a response.
   */
  add(stream: Duplex): void {
    const write = stream.write.bind(stream) as (...args: unknown[]) => boolean;
    const cancelledBefore = this.#cancelledBytes;
    let bytes = 0;
    let isOver = false;
    stream.write = (chunk: Uint8Array, ...rest: unknown[]): boolean => {
      if (!isOver) {
        bytes += chunk.length;
        this.#openBytes += chunk.length;
      }
      return write(chunk, ...rest);
    };
    stream.on("response", () => {
      isOver = true;
      this.#openBytes -= bytes;
      this.#passedBytes = Math.max(this.#passedBytes, cancelledBefore);
    });
    stream.on("close", () => {
      if (isOver) return;
      isOver = true;
      this.#openBytes -= bytes;
      this.#cancelledBytes += bytes;
    });
  }
}
