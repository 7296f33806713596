/** A first-in, first-out queue from which any item can also be removed. */
export class Fifo<Item> {
  readonly items = new Set<Item>();
  /**
   * All calls of `shift` share one iterator, because a new one would have to skip over all removed
   * items.
   */
  #cursor: Iterator<Item, undefined> | undefined;

  get size(): number {
    return this.items.size;
  }

  shift(): Item | undefined {
    if (this.items.size === 0) return undefined;
    this.#cursor ??= this.items.values();
    const first = this.#cursor.next().value as Item;
    this.items.delete(first);
    return first;
  }
}
