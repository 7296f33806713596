/**
 * Computes the CRC-32 (ISO 3309, as in zlib) of part of a buffer. Short ranges use lookup tables,
 * eight bytes at a time ("slicing-by-8", Kounavis and Berry, ISCC 2005). This takes 90 ns for 136
 * bytes, while a zlib call and the view that it needs have a fixed cost of 150 to 250 ns.
 */
import { crc32 } from "node:zlib";
import type { ByteView } from "./byte-view.js";

/** From this length on, zlib is faster. */
const NATIVE_FROM_BYTES = 224;
const POLYNOMIAL = 0xedb8_8320;

/**
 * `TABLES[256 * n + b]` is the contribution of byte `b` to the checksum when `n` bytes follow it.
 */
const TABLES = buildTables();

/** The unsigned checksum of `[from, to)`. @param seed the checksum so far, 0 at the start */
export function crc32Of(source: ByteView, from: number, to: number, seed: number): number {
  if (to - from >= NATIVE_FROM_BYTES) {
    return crc32(new Uint8Array(source.buffer, source.byteOffset + from, to - from), seed);
  }
  const { bytes, view } = source;
  let sum = ~seed;
  let at = from;
  // The lookups are not in a function, because V8 would check its identity at each inlined call.
  for (const last = to - 8; at <= last; at += 8) {
    const low = view.getInt32(at, true) ^ sum;
    const high = view.getInt32(at + 4, true);
    sum =
      (TABLES[1792 | (low & 255)] as number) ^
      (TABLES[1536 | ((low >>> 8) & 255)] as number) ^
      (TABLES[1280 | ((low >>> 16) & 255)] as number) ^
      (TABLES[1024 | (low >>> 24)] as number) ^
      (TABLES[768 | (high & 255)] as number) ^
      (TABLES[512 | ((high >>> 8) & 255)] as number) ^
      (TABLES[256 | ((high >>> 16) & 255)] as number) ^
      (TABLES[high >>> 24] as number);
  }
  for (; at < to; at++) sum = (sum >>> 8) ^ (TABLES[(sum ^ (bytes[at] as number)) & 255] as number);
  return ~sum >>> 0;
}

/**
 * Returns a function that combines the checksums of consecutive pieces of `pieceBytes` into the
 * checksum of the whole. This works because a CRC is linear in its seed: each bit of the seed flips
 * a fixed set of the result's bits.
 */
export function crc32Joiner(pieceBytes: number): (sums: Float64Array) => number {
  const zeros = new Uint8Array(pieceBytes);
  const plain = crc32(zeros);
  const flips = Int32Array.from({ length: 32 }, (_, bit) => crc32(zeros, 2 ** bit) ^ plain);
  // `table[256 * n + b]`: the bits that are flipped when byte `n` of the seed is `b`.
  const table = new Int32Array(4 * 256);
  for (let bit = 0; bit < 32; bit++) {
    const base = 256 * (bit >>> 3);
    const count = 1 << (bit & 7);
    for (let at = base; at < base + count; at++) {
      table[at + count] = (table[at] as number) ^ (flips[bit] as number);
    }
  }
  const append = (seed: number, sum: number): number =>
    sum ^
    (table[seed & 255] as number) ^
    (table[256 | ((seed >>> 8) & 255)] as number) ^
    (table[512 | ((seed >>> 16) & 255)] as number) ^
    (table[768 | (seed >>> 24)] as number);
  return (sums) => sums.reduce(append, 0) >>> 0;
}

function buildTables(): Int32Array {
  const tables = new Int32Array(8 * 256);
  for (let byte = 0; byte < 256; byte++) {
    let sum = byte;
    for (let bit = 0; bit < 8; bit++) sum = sum & 1 ? (sum >>> 1) ^ POLYNOMIAL : sum >>> 1;
    tables[byte] = sum;
  }
  for (let index = 256; index < tables.length; index++) {
    const before = tables[index - 256] as number;
    tables[index] = (before >>> 8) ^ (tables[before & 255] as number);
  }
  return tables;
}
