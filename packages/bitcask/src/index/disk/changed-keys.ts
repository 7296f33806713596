import type { KeyProbe } from "../keys/key-probe.js";

const MAX_BYTES = 1024 * 1024;

/**
 * A Bloom filter, with one hash function, of the keys that are written or deleted while data files are
 * being merged. The merge can point any other key at its new location without first looking it up on
 * disk.
 */
export class ChangedKeys {
  readonly #bits: Uint8Array;

  constructor(mergedBytes: number) {
    this.#bits = new Uint8Array(Math.min(MAX_BYTES, Math.ceil(mergedBytes / 32)));
  }

  add({ hash }: KeyProbe): void {
    const at = (hash >>> 3) % this.#bits.length;
    this.#bits[at] = (this.#bits[at] as number) | (1 << (hash & 7));
  }

  mayHave({ hash }: KeyProbe): boolean {
    return ((this.#bits[(hash >>> 3) % this.#bits.length] as number) & (1 << (hash & 7))) !== 0;
  }
}
