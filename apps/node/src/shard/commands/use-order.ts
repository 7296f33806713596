/** An item of at most one {@link UseOrder}, which sets its links. */
export interface Linked<Item> {
  older: Item | undefined;
  newer: Item | undefined;
}

/** Orders items by their last use. Each operation takes constant time, and allocates nothing. */
export class UseOrder<Item extends Linked<Item>> {
  #oldest: Item | undefined;
  #newest: Item | undefined;

  get oldest(): Item | undefined {
    return this.#oldest;
  }

  /** Makes an item the newest, and adds it if necessary. */
  use(item: Item): void {
    if (item === this.#newest) return;
    if (item.newer !== undefined) this.remove(item);
    item.older = this.#newest;
    if (this.#newest === undefined) this.#oldest = item;
    else this.#newest.newer = item;
    this.#newest = item;
  }

  /** @param item must be in this order */
  remove(item: Item): void {
    const { older, newer } = item;
    if (older === undefined) this.#oldest = newer;
    else older.newer = newer;
    if (newer === undefined) this.#newest = older;
    else newer.older = older;
    item.older = undefined;
    item.newer = undefined;
  }
}
