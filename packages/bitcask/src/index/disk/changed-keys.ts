import type { KeyProbe } from "../keys/key-probe.js";

const MAX_BYTES = 1024 * 1024;

/** A filter of the keys written or removed during a merge step. The others move without a lookup. */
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
