/**
 * The records that nodes send each other beside Raft (docs/formats/peer-calls.md):
 *
 *     size (u32), kind (u8), epoch (u32), sequence (u32), [method (u8), timeout (u32)], body
 *
 * The epoch and the sequence number identify a call, so the answer to a call that was made before a
 * restart matches no pending call.
 */
import { MalformedBytes } from "@titan/platform";
import { KV_ERRORS, KvError, type KvErrorCode } from "../model/kv/kv-error.js";
import { decode, encode, struct, text } from "../model/layout.js";
import { METADATA, OUTCOME } from "../shard/commands/fields.js";

/**
 * The stream header, which distinguishes peer call streams from snapshot streams and gives their
 * version.
 */
export const PEER_STREAM_HEADER: Uint8Array = Buffer.from("titan-peer-calls/1", "latin1");

export const RECORD = {
  request: 1,
  answer: 2,
  failure: 3,
  cancel: 4,
  stop: 5,
  stopped: 6,
} as const;

const SIZE_BYTES = 4;
const HEAD_BYTES = 9;
const REQUEST_HEAD_BYTES = HEAD_BYTES + 5;
const MAX_U32 = 2 ** 32 - 1;

export interface PeerRecord {
  readonly kind: (typeof RECORD)[keyof typeof RECORD];
  readonly epoch: number;
  readonly sequence: number;
  /** Only requests have a method and a timeout; they are 0 otherwise. */
  readonly method: number;
  readonly timeoutMs: number;
  readonly body: Uint8Array;
}

export function recordBytes({ kind, body }: PeerRecord): number {
  return SIZE_BYTES + (kind === RECORD.request ? REQUEST_HEAD_BYTES : HEAD_BYTES) + body.length;
}

/** @param bytes the size of all records together */
export function encodeRecords(records: readonly PeerRecord[], bytes: number): Uint8Array {
  const chunk = Buffer.allocUnsafe(bytes);
  let at = 0;
  for (const record of records) {
    const isRequest = record.kind === RECORD.request;
    const size = (isRequest ? REQUEST_HEAD_BYTES : HEAD_BYTES) + record.body.length;
    chunk.writeUInt32LE(size, at);
    chunk[at + 4] = record.kind;
    chunk.writeUInt32LE(record.epoch, at + 5);
    chunk.writeUInt32LE(record.sequence, at + 9);
    at += SIZE_BYTES + HEAD_BYTES;
    if (isRequest) {
      chunk[at] = record.method;
      chunk.writeUInt32LE(Math.min(Math.max(0, Math.ceil(record.timeoutMs)), MAX_U32), at + 1);
      at += 5;
    }
    chunk.set(record.body, at);
    at += record.body.length;
  }
  return chunk;
}

/** Splits a byte stream into records, which may span chunks. */
export class RecordReader {
  readonly #maxBytes: number;
  readonly #onRecord: (record: PeerRecord) => void;
  /** The chunks of a record that has not fully arrived yet. */
  #buffered: Uint8Array[] = [];
  #bufferedBytes = 0;
  #needed = 0;

  /** @param maxBytes a record that claims to be larger is malformed */
  constructor(maxBytes: number, onRecord: (record: PeerRecord) => void) {
    this.#maxBytes = maxBytes;
    this.#onRecord = onRecord;
  }

  /** @throws MalformedBytes, after which the stream is unusable */
  push(piece: Uint8Array): void {
    const chunk = this.#join(piece);
    if (chunk === undefined) return;
    let at = 0;
    for (;;) {
      const left = chunk.length - at;
      const size = left < SIZE_BYTES ? 0 : u32(chunk, at);
      if (left >= SIZE_BYTES && (size < HEAD_BYTES || size > this.#maxBytes)) {
        throw new MalformedBytes(`invalid record size: ${size} bytes`);
      }
      if (left < SIZE_BYTES + size || left < SIZE_BYTES) {
        this.#keepPartial(chunk.subarray(at), SIZE_BYTES + size);
        return;
      }
      at += SIZE_BYTES;
      this.#onRecord(decodeRecord(chunk, at, at + size));
      at += size;
    }
  }

  #join(piece: Uint8Array): Uint8Array | undefined {
    if (this.#bufferedBytes === 0) return piece;
    this.#buffered.push(piece);
    this.#bufferedBytes += piece.length;
    if (this.#bufferedBytes < this.#needed) return undefined;
    const chunk = Buffer.concat(this.#buffered, this.#bufferedBytes);
    this.#buffered = [];
    this.#bufferedBytes = 0;
    return chunk;
  }

  #keepPartial(rest: Uint8Array, needed: number): void {
    if (rest.length === 0) return;
    this.#buffered = [rest];
    this.#bufferedBytes = rest.length;
    this.#needed = needed;
  }
}

function decodeRecord(chunk: Uint8Array, from: number, to: number): PeerRecord {
  const kind = chunk[from] ?? 0;
  const epoch = u32(chunk, from + 1);
  const sequence = u32(chunk, from + 5);
  const at = from + HEAD_BYTES;
  switch (kind) {
    case RECORD.request: {
      if (to - from < REQUEST_HEAD_BYTES) throw new MalformedBytes("missing request header");
      const method = chunk[at] ?? 0;
      const timeoutMs = u32(chunk, at + 1);
      return { kind, epoch, sequence, method, timeoutMs, body: chunk.subarray(at + 5, to) };
    }
    case RECORD.answer:
    case RECORD.failure:
    case RECORD.cancel:
    case RECORD.stop:
    case RECORD.stopped:
      return { kind, epoch, sequence, method: 0, timeoutMs: 0, body: chunk.subarray(at, to) };
    default:
      throw new MalformedBytes(`unknown record kind ${kind}`);
  }
}

function u32(bytes: Uint8Array, at: number): number {
  const low = (bytes[at] ?? 0) + (bytes[at + 1] ?? 0) * 2 ** 8 + (bytes[at + 2] ?? 0) * 2 ** 16;
  return low + (bytes[at + 3] ?? 0) * 2 ** 24;
}

/** Longer error messages are truncated. That is safe, since they are meant only for people. */
const MAX_MESSAGE_CHARACTERS = 1024;
const ERROR = struct({ code: text, outcome: OUTCOME, message: text, metadata: METADATA });

export function encodeError({ code, outcome, message, metadata }: KvError): Uint8Array {
  const cut = message.slice(0, MAX_MESSAGE_CHARACTERS);
  return encode(ERROR, { code, outcome, message: cut, metadata });
}

/**
 * A code that this release does not know becomes `INTERNAL`, and keeps its outcome.
 * @throws MalformedBytes
 */
export function decodeError(bytes: Uint8Array): KvError {
  const { code, outcome, message, metadata } = decode(ERROR, bytes);
  if (isCode(code)) return new KvError({ code, message, outcome, metadata });
  return new KvError({ code: "INTERNAL", message: `${code}: ${message}`, outcome, metadata });
}

function isCode(code: string): code is KvErrorCode {
  return Object.hasOwn(KV_ERRORS, code);
}
