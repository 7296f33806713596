/**
 * The one layout of the service's messages, log entries, results and snapshots; see
 * docs/formats/raft-service.md.
 *
 *     0xff, version (u8), bytes of the header (u32), header (JSON), body
 */

import { NO_BYTES } from "../core/entry.js";

/** No frame or stream header of a host begins with this byte. */
export const PACKET_MARK = 0xff;
const VERSION = 1;
const PREFIX_BYTES = 6;

export interface Packet<Header> {
  readonly header: Header;
  readonly body: Uint8Array;
}

export function pack(header: object, body: Uint8Array = NO_BYTES): Uint8Array {
  const text = JSON.stringify(header);
  const length = Buffer.byteLength(text);
  const bytes = Buffer.allocUnsafe(PREFIX_BYTES + length + body.length);
  bytes[0] = PACKET_MARK;
  bytes[1] = VERSION;
  bytes.writeUInt32LE(length, 2);
  bytes.write(text, PREFIX_BYTES);
  bytes.set(body, PREFIX_BYTES + length);
  return bytes;
}

/** The body is a view of `packed`. @throws Error if the bytes are no packet of this version */
export function unpack<Header>(packed: Uint8Array): Packet<Header> {
  const bytes = Buffer.from(packed.buffer, packed.byteOffset, packed.length);
  if (bytes[0] !== PACKET_MARK || bytes[1] !== VERSION) {
    throw new Error("the data was not written by this version of @titan/raft/service");
  }
  const end = PREFIX_BYTES + bytes.readUInt32LE(2);
  const header = JSON.parse(bytes.toString("utf8", PREFIX_BYTES, end)) as Header;
  return { header, body: bytes.subarray(end) };
}
