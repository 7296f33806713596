import { toLatin1 } from "../keys/key-span.js";

/** About 200,000 short keys. */
const MAX_BYTES = 16 * 1024 * 1024;
const KEY_OVERHEAD_BYTES = 64;

/** A set of the first keys of an input. Once its memory is used up, it ignores further keys. */
export class KeyMemory {
  readonly #keys = new Set<string>();
  #bytes = 0;

  add(key: Uint8Array): void {
    const bytes = this.#bytes + key.length + KEY_OVERHEAD_BYTES;
    if (bytes > MAX_BYTES) return;
    const { size } = this.#keys;
    if (this.#keys.add(toLatin1(key)).size > size) this.#bytes = bytes;
  }

  has(key: Uint8Array): boolean {
    return key.length < MAX_BYTES && this.#keys.has(toLatin1(key));
  }
}
