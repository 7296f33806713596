/** The frames of a direct connection: a kind, the payload's length as a big-endian u32, the payload. */

import { Buffer } from "node:buffer";

/** The protocol's name in a TLS handshake (ALPN). */
export const DIRECT_PROTOCOL = "titan-direct/1";
/** The response header of a gRPC pipeline in which a node offers a direct connection. */
export const OFFER_HEADER = "titan-direct";

export const FRAME = {
  message: 0,
  welcome: 1,
  authorization: 2,
  ping: 3,
  pong: 4,
  retire: 5,
  goodbye: 6,
  /** The first byte of the connection. Neither HTTP/2 nor TLS begins with it. */
  hello: 0x54,
} as const;

export const HEADER_BYTES = 5;
const EMPTY = Buffer.alloc(0);

export function encodeFrame(kind: number, payload: Uint8Array = EMPTY): Buffer {
  const frame = Buffer.allocUnsafe(HEADER_BYTES + payload.length);
  frame[0] = kind;
  frame.writeUInt32BE(payload.length, 1);
  frame.set(payload, HEADER_BYTES);
  return frame;
}

/** Splits a stream of bytes into frames. A payload that arrived in one chunk is a view of it. */
export class FrameReader {
  maxBytes: number;
  /** The kind and the payload's size of the latest frame whose header has been read. */
  kind = 0;
  payloadBytes = 0;
  /** How much of that payload has not arrived yet. */
  missingBytes = 0;
  #chunk: Buffer = EMPTY;
  #at = 0;
  /** The beginning of an incomplete payload. */
  #partial: Buffer | undefined;

  constructor(maxBytes: number) {
    this.maxBytes = maxBytes;
  }

  /** Adds bytes, which must not change afterwards. */
  push(chunk: Buffer): void {
    const hasRest = this.#at < this.#chunk.length;
    this.#chunk = hasRest ? Buffer.concat([this.#chunk.subarray(this.#at), chunk]) : chunk;
    this.#at = 0;
  }

  /**
   * @returns the payload of the next frame, or undefined until that is complete
   * @throws RangeError for a frame that is too large
   */
  next(): Buffer | undefined {
    if (this.#partial !== undefined) return this.#continue(this.#partial);
    const chunk = this.#chunk;
    const at = this.#at;
    if (chunk.length - at < HEADER_BYTES) return undefined;
    const size = chunk.readUInt32BE(at + 1);
    if (size > this.maxBytes) throw new RangeError(`a frame of ${size} bytes is too large`);
    this.kind = chunk[at] as number;
    this.payloadBytes = size;
    this.#at += HEADER_BYTES;
    const payload = this.#take(size);
    if (payload.length === size) return payload;
    this.#partial = payload;
    this.missingBytes = size - payload.length;
    return undefined;
  }

  /** The whole payload is allocated only with its second piece, so its memory can be reserved first. */
  #continue(partial: Buffer): Buffer | undefined {
    const piece = this.#take(this.missingBytes);
    if (piece.length === 0) return undefined;
    const size = this.payloadBytes;
    const payload = partial.length === size ? partial : Buffer.allocUnsafe(size);
    if (payload !== partial) payload.set(partial);
    payload.set(piece, size - this.missingBytes);
    this.missingBytes -= piece.length;
    this.#partial = this.missingBytes > 0 ? payload : undefined;
    return this.missingBytes > 0 ? undefined : payload;
  }

  #take(mostBytes: number): Buffer {
    const bytes = this.#chunk.subarray(this.#at, this.#at + mostBytes);
    this.#at += bytes.length;
    // An idle connection must not keep its last chunk alive.
    if (this.#at === this.#chunk.length) {
      this.#chunk = EMPTY;
      this.#at = 0;
    }
    return bytes;
  }
}
