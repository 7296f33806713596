/**
 * Generates the workload's keys and values. A key is 16 hexadecimal digits, computed from its
 * number by a permutation of 64-bit integers. So keys are distinct and in random order, and need
 * not be stored.
 */

/** Bytes of a key; all are ASCII. */
export const KEY_BYTES = 16;
const HEX_PAIRS = Uint16Array.from({ length: 256 }, (_, byte) => {
  const digits = byte.toString(16).padStart(2, "0");
  return digits.charCodeAt(0) | (digits.charCodeAt(1) << 8);
});
const FEISTEL_ROUNDS = 4;
/** Distinct values; each is a slice of random bytes, so that no store can compress them. */
const VALUE_COUNT = 4096;
const VALUE_POOL_BYTES = 4 * 1024 * 1024;

/** The finalizer of MurmurHash3, a permutation of 32-bit integers. */
function mix32(value: number): number {
  let hash = value ^ (value >>> 16);
  hash = Math.imul(hash, 0x85ebca6b);
  hash ^= hash >>> 13;
  hash = Math.imul(hash, 0xc2b2ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}

/** Uniform numbers of 32 bits, the same for the same seed (splitmix32). */
export class Random {
  #state: number;

  constructor(seed: number) {
    this.#state = mix32(seed);
  }

  next(): number {
    this.#state = (this.#state + 0x9e3779b9) | 0;
    return mix32(this.#state);
  }

  /** In [0, 1). */
  fraction(): number {
    return this.next() / 2 ** 32;
  }

  /** In [0, bound), bound up to 2^32. The bias of some 2^-32 × bound does not matter here. */
  nextInt(bound: number): number {
    return Math.floor(this.fraction() * bound);
  }
}

export class KeySpace {
  readonly #seed: number;
  readonly #words = new Uint16Array(KEY_BYTES / 2);
  readonly #bytes = Buffer.from(this.#words.buffer);

  constructor(seed: number) {
    this.#seed = seed;
  }

  /**
   * Returns the key with this number. It is a new flat string whose hash V8 has not cached, like a
   * key from a real application.
   */
  key(number: number): string {
    let left = mix32(this.#seed);
    let right = number >>> 0;
    // A Feistel network is a permutation whatever its round function is.
    for (let round = 0; round < FEISTEL_ROUNDS; round += 1) {
      const next = (left ^ mix32(right + round)) >>> 0;
      left = right;
      right = next;
    }
    this.#writeHex(left, 0);
    this.#writeHex(right, 4);
    return this.#bytes.toString("latin1");
  }

  /** `count` keys from `first` on. */
  keys(first: number, count: number): string[] {
    return Array.from({ length: count }, (_, index) => this.key(first + index));
  }

  #writeHex(value: number, at: number): void {
    for (let byte = 0; byte < 4; byte += 1) {
      this.#words[at + byte] = HEX_PAIRS[(value >>> (24 - byte * 8)) & 0xff] ?? 0;
    }
  }
}

/**
 * Creates `VALUE_COUNT` values of `valueBytes` each. They share memory, so the caller must not
 * change them.
 */
export function createValues(seed: number, valueBytes: number): readonly Buffer[] {
  const random = new Random(seed);
  const pool = Buffer.alloc(VALUE_POOL_BYTES + valueBytes);
  for (let at = 0; at + 4 <= pool.length; at += 4) pool.writeUInt32LE(random.next(), at);
  return Array.from({ length: VALUE_COUNT }, () => {
    const from = random.nextInt(VALUE_POOL_BYTES);
    return pool.subarray(from, from + valueBytes);
  });
}
