/**
 * The framing of gRPC-Web (grpc/grpc, doc/PROTOCOL-WEB.md). A body is a series of frames:
 *
 *     flags (1 byte) | length (4 bytes, big-endian) | payload
 *
 * The last frame of a response has the flag 0x80, and carries the status as lines of headers. In
 * the text format the frames are in base64, possibly in separately padded pieces.
 */

import { invalidField, KvError } from "../../model/kv/kv-error.js";

export const HEADER_BYTES = 5;
const COMPRESSED = 0x01;
const TRAILER = 0x80;
/**
 * Limits the messages in one body, because decoding millions of empty ones would block the event
 * loop.
 */
const MAX_MESSAGES = 1_024;

/** Returns views of the messages in a request's body. @throws KvError */
export function splitMessages(body: Buffer): Buffer[] {
  const messages: Buffer[] = [];
  for (let at = 0; at < body.length;) {
    const start = at + HEADER_BYTES;
    const end = start > body.length ? Infinity : start + body.readUInt32BE(at + 1);
    if (end > body.length) throw invalidField("request", "the body ends within a gRPC-Web frame");
    if (body[at] === COMPRESSED) {
      const message = "compressed gRPC-Web messages are not supported";
      throw new KvError({ code: "NOT_IMPLEMENTED", message });
    }
    if (body[at] !== 0) throw invalidField("request", "a gRPC-Web frame has unknown flags");
    if (messages.push(body.subarray(start, end)) > MAX_MESSAGES) {
      throw invalidField("request", `a body may have at most ${MAX_MESSAGES} messages`);
    }
    at = end;
  }
  return messages;
}

/** Decodes a body in the text format. @throws KvError */
export function fromText(body: Buffer): Buffer {
  const pieces = body.toString("latin1").split(/(?<==)(?!=)/, MAX_MESSAGES + 1);
  const decoded = pieces.map((piece) => Buffer.from(piece, "base64"));
  // Check by encoding again, because Node's decoder silently skips invalid characters.
  const isExact = decoded.every((bytes, at) => bytes.toString("base64") === pieces[at]);
  if (isExact && pieces.length <= MAX_MESSAGES) return Buffer.concat(decoded);
  throw invalidField("request", "the body is not padded base64");
}

/** Frames a message, a trailer or both, in one buffer. */
export function toFrames(message: Uint8Array | undefined, trailer?: string): Buffer {
  const messageBytes = message === undefined ? 0 : HEADER_BYTES + message.length;
  const trailerBytes = trailer === undefined ? 0 : HEADER_BYTES + trailer.length;
  const frames = Buffer.allocUnsafe(messageBytes + trailerBytes);
  if (message !== undefined) {
    frames[0] = 0;
    frames.writeUInt32BE(message.length, 1);
    frames.set(message, HEADER_BYTES);
  }
  if (trailer !== undefined) {
    frames[messageBytes] = TRAILER;
    frames.writeUInt32BE(trailer.length, messageBytes + 1);
    frames.write(trailer, messageBytes + HEADER_BYTES, "latin1");
  }
  return frames;
}
