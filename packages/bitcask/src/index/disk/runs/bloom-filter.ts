/**
 * A blocked Bloom filter: all bits of a key lie in one line of 64 bytes. The hash selects the page
 * and the line, so a probe needs no search and touches one cache line.
 */
import type { KeyWords } from "../../keys/key-words.js";

export const LINE_BYTES = 64;
/** Large allocations start 16 bytes into a page of memory, so this aligns the lines. */
export const FIRST_LINE = 48;
export const MAX_LINES = 31;

/**
 * The false positives measured in a run of the largest size. The textbook formula predicts too few,
 * because a key always sets six bits within three words, and its hash has only 31 bits.
 */
const MEASURED_RATES = [
  { bits: 3, rate: 0.41 },
  { bits: 6, rate: 0.069 },
  { bits: 8, rate: 0.025 },
  { bits: 10, rate: 0.011 },
  { bits: 12, rate: 0.0053 },
  { bits: 16, rate: 0.0017 },
  { bits: 20, rate: 0.0008 },
] as const;

/** The bits per key that give a `target` rate of false positives. The result may be a fraction. */
export function filterBitsFor(target: number): number {
  let previous = { bits: 2, rate: 0.72 };
  for (const next of MEASURED_RATES) {
    if (next.rate <= target) {
      // Between two measurements, the rate falls about exponentially.
      const share = Math.log(previous.rate / target) / Math.log(previous.rate / next.rate);
      return previous.bits + share * (next.bits - previous.bits);
    }
    previous = next;
  }
  throw new RangeError(`no filter size is known for a false positive rate of ${target}`);
}

/**
 * Hashes a key for the filter. This function is part of the file format. It needs no secret seed,
 * because a collision costs only one block read.
 */
export function filterHash({ words, wordCount, length }: KeyWords): number {
  let hash = Math.imul(length, 0x9e37_79b9);
  for (let index = 0; index < wordCount; index++) {
    hash = Math.imul(hash ^ (words[index] as number), 0x85eb_ca6b);
    hash = Math.imul(hash ^ (hash >>> 15), 0xc2b2_ae35);
    hash ^= hash >>> 16;
  }
  // 31 bits stay a small integer in every build of V8.
  return hash >> 1;
}

/** Which of `count` pages holds the key. */
export function pageOf(hash: number, count: number): number {
  return (((hash >>> 15) & 0xffff) * count) >>> 16;
}

/** The offset of the key's line in a page of `count` lines. */
export function lineOf(hash: number, count: number): number {
  return FIRST_LINE + (((hash & 0x7fff) * count) >>> 15) * LINE_BYTES;
}

/** Sets two bits in each of three words. */
export function addToLine(view: DataView, line: number, hash: number): void {
  for (let probe = 0, bits = hash; probe < 3; probe++) {
    bits = Math.imul(bits, 0x9e37_79b9);
    const at = line + ((bits >>> 26) & 60);
    view.setInt32(at, view.getInt32(at, true) | (1 << (bits >>> 23)) | (1 << (bits >>> 18)), true);
  }
}

export function lineMayContain(view: DataView, line: number, hash: number): boolean {
  // No early exit: the result is predictable but single bits are not, and a correct prediction
  // lets the processor fetch the line of the next run meanwhile.
  let all = 1;
  for (let probe = 0, bits = hash; probe < 3; probe++) {
    bits = Math.imul(bits, 0x9e37_79b9);
    const word = view.getInt32(line + ((bits >>> 26) & 60), true);
    all &= (word >> (bits >>> 23)) & (word >> (bits >>> 18));
  }
  return all !== 0;
}
