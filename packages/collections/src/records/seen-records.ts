/** The records that an iteration has yielded, as 64-bit hashes in a table with linear probing. */

/** The table then takes 256 MiB. */
const MAX_RECORDS = 25_000_000;

export class SeenRecords {
  /** With these, no choice of IDs makes two records collide more often than by chance. */
  readonly #seeds = [Math.random() * 2 ** 32, Math.random() * 2 ** 32] as const;
  readonly #isInTransaction: boolean;
  #slots = new Int32Array(16);
  #count = 0;

  constructor(isInTransaction: boolean) {
    this.#isInTransaction = isInTransaction;
  }

  /** @returns whether the record is new */
  add(id: string): boolean {
    if (this.#count === MAX_RECORDS) {
      // Only a read-only transaction can read so many, and nothing moves in it.
      if (this.#isInTransaction) return true;
      throw new RangeError(
        `iterate() of an index cannot remember more than ${MAX_RECORDS} records, and might repeat some; iterate by primary key, or in a read-only transaction`,
      );
    }
    let [low, high] = this.#seeds;
    for (let at = 0; at < id.length; at++) {
      low = Math.imul(low ^ id.charCodeAt(at), 0x85ebca6b);
      high = Math.imul(high ^ low, 0xc2b2ae35);
      high ^= high >>> 15;
      low = (low ^ (low >>> 13)) + high;
    }
    // A slot whose second half is zero is free.
    if (!this.#insert(low | 0, high || 1)) return false;
    if (++this.#count * 2 > this.#slots.length * 0.75) {
      const old = this.#slots;
      this.#slots = new Int32Array(2 * old.length);
      for (let at = 0; at < old.length; at += 2)
        if (old[at + 1] !== 0) this.#insert(old[at] as number, old[at + 1] as number);
    }
    return true;
  }

  #insert(low: number, high: number): boolean {
    const slots = this.#slots;
    const mask = slots.length - 2;
    let at = low & mask;
    for (; slots[at + 1] !== 0; at = (at + 2) & mask)
      if (slots[at] === low && slots[at + 1] === high) return false;
    slots[at] = low;
    slots[at + 1] = high;
    return true;
  }
}
