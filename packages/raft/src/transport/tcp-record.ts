/**
 * After the handshake, a connection carries records:
 *
 *     u32   kind in the upper 4 bits, length of the body in the lower 28
 *     u32   CRC-32 of the body, seeded with the first field
 *     body
 *
 * A bad record ends its connection, since the start of the next one is then unknown. The format is
 * described in docs/formats/raft-transport.md.
 */

import { Buffer } from "node:buffer";
import { crc32 } from "node:zlib";
import { writeU32 } from "@titan/platform";
import type { TcpFault } from "./tcp-faults.js";

export const RECORD_HEADER_BYTES = 8;
/** The largest body whose length fits the header. */
export const MAX_RECORD_BYTES = 2 ** 28 - 1;
/** Bodies up to this size are copied together, so that many leave in one write. */
const MAX_COPIED_BYTES = 16 * 1024;

/** The codes on the wire. A code is never reused. */
export const RECORD_KIND = {
  /** A keep-alive, without a body. */
  beat: 1,
  frame: 2,
  streamHeader: 3,
  streamChunk: 4,
  /** The end of a stream, without a body. */
  streamEnd: 5,
  streamAnswer: 6,
  /** Proposes or confirms a pause of the keep-alives, in milliseconds as a u32; or carries a tag. */
  rest: 8,
} as const;

export type RecordKind = (typeof RECORD_KIND)[keyof typeof RECORD_KIND];

export interface OutgoingRecord {
  readonly kind: RecordKind;
  readonly body: Uint8Array;
}

/** Encodes records into few buffers. Large bodies are not copied, and are buffers of their own. */
export function encodeRecords(records: readonly OutgoingRecord[]): Uint8Array[] {
  let copied = 0;
  for (const { body } of records) {
    copied += RECORD_HEADER_BYTES + (body.length > MAX_COPIED_BYTES ? 0 : body.length);
  }
  const buffer = Buffer.allocUnsafe(copied);
  const pieces: Uint8Array[] = [];
  let from = 0;
  let at = 0;
  for (const { kind, body } of records) {
    const head = kind * 2 ** 28 + body.length;
    writeU32(buffer, head, at);
    writeU32(buffer, crc32(body, head), at + 4);
    at += RECORD_HEADER_BYTES;
    if (body.length > MAX_COPIED_BYTES) {
      pieces.push(buffer.subarray(from, at), body);
      from = at;
    } else {
      buffer.set(body, at);
      at += body.length;
    }
  }
  if (at > from) pieces.push(from === 0 ? buffer : buffer.subarray(from));
  return pieces;
}

export interface RecordReaderDeps {
  /**
   * Returns the largest allowed body for a kind of record, or a negative number if that kind is not
   * expected.
   */
  readonly maxBytes: (kind: number) => number;
  /**
   * Receives each record. A body that arrived in one chunk is a view of that chunk; any other is a
   * copy.
   */
  readonly onRecord: (kind: RecordKind, body: Uint8Array) => void;
}

/** The maximum initial size of a body's buffer. The buffer grows as the bytes arrive. */
const INITIAL_BODY_BYTES = 1024 * 1024;
const NOTHING = Buffer.alloc(0);

/**
 * Splits incoming bytes into records. Memory use follows the bytes received, not the length that a
 * header announces.
 */
export class RecordReader {
  readonly #deps: RecordReaderDeps;
  readonly #header = Buffer.alloc(RECORD_HEADER_BYTES);
  /** Header bytes read so far; the whole header while a body is being read. */
  #headerBytes = 0;
  #head = 0;
  #bodyLength = 0;
  /** The beginning of a body that does not come in one piece. Invariant: it is not complete. */
  #body = NOTHING;
  #bodyBytes = 0;
  #isStopped = false;

  constructor(deps: RecordReaderDeps) {
    this.#deps = deps;
  }

  /** Whether a record has begun and not ended. */
  get isWithinRecord(): boolean {
    return this.#headerBytes > 0;
  }

  /** The bytes that have come of that record's body. */
  get arrivingBytes(): number {
    return this.#bodyBytes;
  }

  /** Ignores the rest of the current chunk, and all later ones. */
  stop(): void {
    this.#isStopped = true;
  }

  /** @returns the fault, if the bytes are invalid. Do not call `push` again after a fault. */
  push(chunk: Buffer): TcpFault | undefined {
    let at = 0;
    while (at < chunk.length && !this.#isStopped) {
      if (this.#headerBytes < RECORD_HEADER_BYTES) {
        at += this.#takeHeader(chunk, at);
        if (this.#headerBytes < RECORD_HEADER_BYTES) return undefined;
        const fault = this.#begin();
        if (fault !== undefined) return fault;
      }
      const end = Math.min(chunk.length, at + this.#bodyLength - this.#bodyBytes);
      const fault = this.#takeBody(chunk.subarray(at, end));
      if (fault !== undefined) return fault;
      at = end;
    }
    return undefined;
  }

  #takeHeader(chunk: Buffer, at: number): number {
    const taken = Math.min(RECORD_HEADER_BYTES - this.#headerBytes, chunk.length - at);
    // For so few bytes, a loop is much faster than `copy`.
    for (let from = at; from < at + taken; from += 1) {
      this.#header[this.#headerBytes++] = chunk[from] as number;
    }
    return taken;
  }

  #begin(): TcpFault | undefined {
    this.#head = this.#header.readUInt32LE(0);
    this.#bodyLength = this.#head & MAX_RECORD_BYTES;
    const maxBytes = this.#deps.maxBytes(this.#head >>> 28);
    if (maxBytes < 0) return "unexpected-record";
    return this.#bodyLength > maxBytes ? "too-large" : undefined;
  }

  #takeBody(part: Buffer): TcpFault | undefined {
    if (part.length === this.#bodyLength) return this.#finish(part);
    this.#makeRoom(this.#bodyBytes + part.length);
    part.copy(this.#body, this.#bodyBytes);
    this.#bodyBytes += part.length;
    if (this.#bodyBytes < this.#bodyLength) return undefined;
    const body = this.#body.subarray(0, this.#bodyBytes);
    this.#body = NOTHING;
    this.#bodyBytes = 0;
    return this.#finish(body);
  }

  #makeRoom(bytes: number): void {
    if (this.#body.length >= bytes) return;
    const room = Math.max(INITIAL_BODY_BYTES, this.#body.length * 2, bytes);
    const grown = Buffer.allocUnsafeSlow(Math.min(this.#bodyLength, room));
    this.#body.copy(grown, 0, 0, this.#bodyBytes);
    this.#body = grown;
  }

  #finish(body: Buffer): TcpFault | undefined {
    this.#headerBytes = 0;
    if (crc32(body, this.#head) !== this.#header.readUInt32LE(4)) return "bad-checksum";
    this.#deps.onRecord((this.#head >>> 28) as RecordKind, body);
    return undefined;
  }
}
