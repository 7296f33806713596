/**
 * Generates the soak test's data deterministically, so that the writer and the checker agree on it.
 */
import { brotliCodec, deflateCodec } from "../dist/index.js";
import { withInternalOptions } from "../dist/internal/index.js";

/**
 * Twice the number of keys at which a store saves an image of its index, because deletes and
 * expiries leave only about two thirds of them.
 */
export const KEYS = 32_000;

/** A seeded random number generator (mulberry32). */
export class Rolls {
  constructor(seed) {
    this.state = seed >>> 0;
  }

  /** An integer in [0, bound). */
  below(bound) {
    this.state = (this.state + 0x6d2b79f5) >>> 0;
    let mixed = Math.imul(this.state ^ (this.state >>> 15), this.state | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return ((mixed ^ (mixed >>> 14)) >>> 0) % bound;
  }
}

export function keyOf(index) {
  return `user:${String(index).padStart(6, "0")}`;
}

/**
 * Builds the value for one version of a key. It contains the key's index and the version, and the
 * version determines its size.
 */
export function valueOf(index, version) {
  const rolls = new Rolls(version);
  const size = rolls.below(200) === 0 ? 40_000 + rolls.below(60_000) : 20 + rolls.below(1500);
  const head = `${index} ${version} `;
  return Buffer.from(head.padEnd(size, `the value of ${index} is ${version}; `));
}

/**
 * Returns the version that a value contains.
 * @throws Error if the bytes differ from those that `valueOf` builds for that version
 */
export function versionOf(index, value) {
  const bytes = Buffer.from(value.buffer, value.byteOffset, value.byteLength);
  const [, version] = bytes.toString("latin1", 0, 40).split(" ");
  if (!bytes.equals(valueOf(index, Number(version)))) {
    throw new Error(`a wrong value for ${keyOf(index)}: ${bytes.toString("latin1", 0, 60)}`);
  }
  return Number(version);
}

const KEY_OF_ID = { 1: Buffer.alloc(32, 1), 2: Buffer.alloc(32, 2) };

/**
 * Returns the store options for the child's run number `life`. The runs cycle through two
 * encryption keys, each with and without compression.
 */
export function optionsOf(life) {
  const key = (keyId) => KEY_OF_ID[keyId];
  const kinds = [
    { encryption: { keyId: 1, key } },
    { encryption: { keyId: 1, key }, compression: { codec: deflateCodec() } },
    { encryption: { keyId: 2, key }, compression: { codec: brotliCodec(1) } },
    { encryption: { keyId: 2, key } },
  ];
  return withInternalOptions({
    dataFileMaxBytes: DATA_FILE_BYTES,
    valueCacheBytes: VALUE_CACHE_BYTES,
    // A low threshold, so that a short run or a slow disk still produces an image of the index.
    minImagedKeys: 1000,
    ...kinds[Math.floor(life / 4) % kinds.length],
  });
}

export const DATA_FILE_BYTES = 4 * 1024 * 1024;
export const VALUE_CACHE_BYTES = 8 * 1024 * 1024;
