/**
 * From feature level 7, a session ID ends with a stamp that grows over time. A shard remembers the
 * highest stamp among the sessions that it has ended, and creates none at or below it. So a delayed
 * copy of an opening cannot bring a session back without the answers to its writes.
 *
 * Earlier IDs have the same length and are all random. One in 2^36 of them looks stamped.
 */

export const SESSION_ID_BYTES = 16;
/** Stamps are below this, which as milliseconds since 1970 is in the year 2527. */
export const STAMP_LIMIT = 2 ** 44;
const MARKER = 0xd1_7a_53_e5;
const MARKER_AT = 6;
const STAMP_AT = 10;
const STAMP_BYTES = 6;

/** Replaces the end of a random ID. */
export function withStamp(random: Uint8Array, stamp: number): Uint8Array {
  const id = Buffer.from(random);
  id.writeUInt32BE(MARKER, MARKER_AT);
  id.writeUIntBE(stamp, STAMP_AT, STAMP_BYTES);
  return id;
}

export function stampOf(id: Uint8Array): number | undefined {
  if (id.length !== SESSION_ID_BYTES) return undefined;
  const bytes = Buffer.from(id);
  const stamp = bytes.readUIntBE(STAMP_AT, STAMP_BYTES);
  return bytes.readUInt32BE(MARKER_AT) === MARKER && stamp < STAMP_LIMIT ? stamp : undefined;
}
