/**
 * From feature level 7, a session ID ends with a stamp that grows over time. A shard remembers the
 * highest stamp among the sessions that it has ended, and creates none at or below it. So a delayed
 * copy of an opening cannot bring a session back without the answers to its writes.
 */

export const RANDOM_ID_BYTES = 16;
const STAMP_BYTES = 6;

export function withStamp(random: Uint8Array, stamp: number): Uint8Array {
  const id = Buffer.concat([random, Buffer.alloc(STAMP_BYTES)]);
  id.writeUIntBE(stamp, RANDOM_ID_BYTES, STAMP_BYTES);
  return id;
}

export function stampOf(id: Uint8Array): number | undefined {
  if (id.length !== RANDOM_ID_BYTES + STAMP_BYTES) return undefined;
  return Buffer.from(id).readUIntBE(RANDOM_ID_BYTES, STAMP_BYTES);
}
