/** Little-endian numbers and checksums, as the log's format uses them. */

import { crc32 } from "node:zlib";
import { writeU32 } from "@titan/platform";

const TWO_TO_32 = 2 ** 32;

/** Frames and records are aligned, so that a search through damage can take larger steps. */
export const ALIGNMENT_BYTES = 8;

export function alignUp(bytes: number): number {
  return Math.ceil(bytes / ALIGNMENT_BYTES) * ALIGNMENT_BYTES;
}

/** Writes a safe integer of at least 0 in 8 bytes. */
export function writeU64(buffer: Buffer, value: number, at: number): void {
  writeU32(buffer, value >>> 0, at);
  writeU32(buffer, Math.floor(value / TWO_TO_32), at + 4);
}

/**
 * Reads an 8-byte integer. A value of 2^53 or more is returned as NaN, which fails every later
 * check.
 */
export function readU64(buffer: Buffer, at: number): number {
  const high = buffer.readUInt32LE(at + 4);
  return high < 2 ** 21 ? high * TWO_TO_32 + buffer.readUInt32LE(at) : Number.NaN;
}

/** Writes a safe integer in 7 bytes and `tag` in the eighth. */
export function writeTagged(buffer: Buffer, value: number, tag: number, at: number): void {
  writeU32(buffer, value >>> 0, at);
  writeU32(buffer, Math.floor(value / TWO_TO_32) + tag * 2 ** 24, at + 4);
}

/** Reads the 7-byte number that {@link writeTagged} wrote. */
export function readTaggedValue(buffer: Buffer, at: number): number {
  const high = buffer.readUInt32LE(at + 4) % 2 ** 24;
  return high < 2 ** 21 ? high * TWO_TO_32 + buffer.readUInt32LE(at) : Number.NaN;
}

/** Reads the tag that {@link writeTagged} wrote. */
export function readTag(buffer: Buffer, at: number): number {
  return buffer.readUInt8(at + 7);
}

/** Below this size, as for headers, a loop is faster than making a view and calling zlib. */
const NATIVE_FROM_BYTES = 64;
const CRC_TABLE = Int32Array.from(
  { length: 256 },
  (_, byte) => ~crc32(Uint8Array.of(byte), 0xffff_ffff),
);

/** CRC-32 (IEEE) of `[from, to)`, begun with `seed`. */
export function checksum(buffer: Buffer, from: number, to: number, seed: number): number {
  if (to - from >= NATIVE_FROM_BYTES) {
    // A plain view is much cheaper to create than a Buffer.
    return crc32(new Uint8Array(buffer.buffer, buffer.byteOffset + from, to - from), seed);
  }
  let sum = ~seed;
  for (let at = from; at < to; at += 1) {
    sum = (sum >>> 8) ^ (CRC_TABLE[(sum ^ (buffer[at] as number)) & 255] as number);
  }
  return ~sum >>> 0;
}

/**
 * Folds a checksum into a digest. The result differs whenever exactly one of the two differs, so a
 * single wrong checksum always shows in the final digest.
 */
export function foldChecksum(digest: number, crc: number): number {
  const mixed = Math.imul(digest ^ crc, 0x9e3779b1);
  return ((mixed << 13) | (mixed >>> 19)) >>> 0;
}
