/**
 * The framing of gRPC-Web (grpc/grpc, doc/PROTOCOL-WEB.md). A body is a series of frames:
 *
 *     flags (1 byte) | length (4 bytes, big-endian) | payload
 *
 * The last frame of a response has the flag 0x80, and carries the status as lines of headers. A
 * body without it was cut off, however cleanly HTTP ended it.
 */

import { onAbort, reasonOf } from "@titan/platform";
import { nothing } from "../model/call-scope.js";
import type { Clock } from "../model/ports.js";
import { connectionLost, STATUS } from "../transport/failure-mapping.js";
import { bareFailure, checkStatus } from "./failures.js";

const HEADER_BYTES = 5;
const TRAILER = 0x80;
/** How long a proxy may keep a body open after its status. */
const END_MS = 1_000;

interface BodyReader {
  read(): Promise<{ readonly done?: boolean; readonly value?: Uint8Array | undefined }>;
  cancel(): Promise<void>;
}

/** The body that node-fetch and the libraries built on it return. */
interface NodeBody extends AsyncIterable<Uint8Array, undefined> {
  destroy(): void;
}

/** Frees the connection of a body that will not be read. */
export function discard(body: Response["body"]): void {
  try {
    if (body !== null) readerOf(body).cancel().catch(nothing);
  } catch {
    // The body is missing, or another reader is responsible for it.
  }
}

function readerOf(body: ReadableStream<Uint8Array> | NodeBody | undefined): BodyReader {
  if (body !== undefined && "getReader" in body) {
    if (!body.locked) return body.getReader();
    throw new TypeError("the fetch function has already read the response: return it unread");
  }
  if (typeof body?.destroy !== "function") {
    throw new TypeError(
      "the response has no body stream: set the option fetch to one that streams",
    );
  }
  const chunks = body[Symbol.asyncIterator]();
  return { read: () => chunks.next(), cancel: async () => body.destroy() };
}

export function toFrame(message: Uint8Array): Uint8Array<ArrayBuffer> {
  const frame = new Uint8Array(HEADER_BYTES + message.length);
  new DataView(frame.buffer).setUint32(1, message.length);
  frame.set(message, HEADER_BYTES);
  return frame;
}

/**
 * Yields each message in a buffer of its own, and returns at the status OK.
 * @param clock limits the wait for the end of the body, so that its connection can be used again
 * @throws RpcFailure
 */
export async function* messagesOf(
  body: ReadableStream<Uint8Array> | null,
  maxBytes: number,
  signal: AbortSignal,
  clock?: Clock,
): AsyncGenerator<Uint8Array, void> {
  if (body === null) throw cutOff();
  const input = new Input(readerOf(body));
  // The reader may never ask for the next message, so the signal has to end the body too.
  const unlisten = onAbort(signal, () => input.cancel());
  let isComplete = false;
  try {
    for (;;) {
      const header = await input.take(HEADER_BYTES);
      const length = new DataView(header.buffer).getUint32(1);
      if (header[0] !== 0 && header[0] !== TRAILER) {
        throw connectionLost("the response is not in gRPC-Web frames");
      }
      if (length > maxBytes) {
        const message = `Received message larger than max (${length} vs ${maxBytes})`;
        throw bareFailure(STATUS.RESOURCE_EXHAUSTED, message);
      }
      const payload = await input.take(length);
      if (header[0] === TRAILER) {
        isComplete = true;
        return checkStatus(fieldsOf(payload));
      }
      yield payload;
    }
  } finally {
    unlisten();
    if (isComplete) input.finish(clock);
    else input.cancel();
  }
}

function fieldsOf(trailer: Uint8Array): Map<string, string> {
  const lines = Buffer.from(trailer).toString().split("\r\n");
  return new Map(
    lines.map((line) => {
      const colon = line.indexOf(":");
      return [line.slice(0, colon).trim().toLowerCase(), line.slice(colon + 1).trim()];
    }),
  );
}

function cutOff(cause?: unknown): Error {
  const why = cause === undefined ? "" : ` (${reasonOf(cause)})`;
  return connectionLost(`the response was cut off before its status${why}`, false, cause);
}

/** Reads exact numbers of bytes from chunks of any size. */
class Input {
  readonly #reader: BodyReader;
  #rest: Uint8Array = new Uint8Array(0);

  constructor(reader: BodyReader) {
    this.#reader = reader;
  }

  async take(length: number): Promise<Uint8Array> {
    const bytes = new Uint8Array(length);
    for (let filled = 0; filled < length;) {
      if (this.#rest.length === 0) this.#rest = await this.#nextChunk();
      const part = this.#rest.subarray(0, length - filled);
      bytes.set(part, filled);
      filled += part.length;
      this.#rest = this.#rest.subarray(part.length);
    }
    return bytes;
  }

  /** Reads on to the end, since cancelling would close a connection that can be used again. */
  finish(clock: Clock | undefined): void {
    const cancelTimer = clock?.schedule(END_MS, () => this.cancel());
    void this.#reader
      .read()
      .then(({ done }) => done || this.cancel(), nothing)
      .then(cancelTimer);
  }

  cancel(): void {
    this.#reader.cancel().catch(nothing);
  }

  async #nextChunk(): Promise<Uint8Array> {
    const { value } = await this.#reader.read().catch((error: unknown) => {
      throw cutOff(error);
    });
    if (value === undefined) throw cutOff();
    return value;
  }
}
