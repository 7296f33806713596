/**
 * Remembers roughly the last so many keys that were pushed out unread, by their hashes. A key is
 * forgotten when another one falls on its slot; one in billions is taken for another.
 */
export class GhostTable {
  readonly #count: number;
  readonly #shift: number;
  /** Made for the first key: until then, as after opening a store, no page of it is touched. */
  #slots: Int32Array | undefined;

  /** @param count slots, rounded up to a power of two */
  constructor(count: number) {
    const bits = Math.max(4, Math.ceil(Math.log2(Math.max(1, count))));
    this.#count = 1 << bits;
    this.#shift = 32 - bits;
  }

  add(hash: number): void {
    this.#slots ??= new Int32Array(this.#count);
    this.#slots[hash >>> this.#shift] = hash;
  }

  /** @returns whether the key was remembered; it no longer is */
  takeOut(hash: number): boolean {
    const slots = this.#slots;
    const slot = hash >>> this.#shift;
    // An empty slot has 0, which is no key's here.
    if (slots === undefined || hash === 0 || slots[slot] !== hash) return false;
    slots[slot] = 0;
    return true;
  }
}
