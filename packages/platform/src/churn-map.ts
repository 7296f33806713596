/**
 * Maps and sets for long-lived tables with short-lived entries, such as the calls in flight.
 *
 * V8 replaces the table of a `Map` or `Set` as entries are deleted or cleared, and the old table
 * keeps its entries and points to the next. Once one table is in the old generation, this chain
 * keeps all later entries alive until a full collection, so every scavenge has to copy them. Moving
 * the entries to a new `Map` now and then ends the chain.
 */

/**
 * The minimum number of deletions between two moves. A move copies all entries, so a larger map
 * waits for as many deletions as it has entries.
 */
const LEAST_DELETIONS = 256;

export class ChurnMap<Key, Value> {
  #map = new Map<Key, Value>();
  #deletions = 0;

  get size(): number {
    return this.#map.size;
  }

  has(key: Key): boolean {
    return this.#map.has(key);
  }

  get(key: Key): Value | undefined {
    return this.#map.get(key);
  }

  set(key: Key, value: Value): void {
    this.#map.set(key, value);
  }

  delete(key: Key): boolean {
    if (!this.#map.delete(key)) return false;
    this.#deletions += 1;
    if (this.#deletions >= Math.max(LEAST_DELETIONS, this.#map.size)) {
      this.#map = new Map(this.#map);
      this.#deletions = 0;
    }
    return true;
  }

  clear(): void {
    this.#map = new Map();
    this.#deletions = 0;
  }

  /** A copy, in the order of insertion: it does not show later changes. */
  entries(): [Key, Value][] {
    return [...this.#map];
  }

  /** Returns a copy of the keys, like {@link ChurnMap.entries}. */
  keys(): Key[] {
    return [...this.#map.keys()];
  }

  /** Returns a copy of the values, like {@link ChurnMap.entries}. */
  values(): Value[] {
    return [...this.#map.values()];
  }
}

export class ChurnSet<Item> {
  readonly #items = new ChurnMap<Item, Item>();

  get size(): number {
    return this.#items.size;
  }

  has(item: Item): boolean {
    return this.#items.has(item);
  }

  add(item: Item): void {
    this.#items.set(item, item);
  }

  delete(item: Item): boolean {
    return this.#items.delete(item);
  }

  /** Returns a copy of the items, like {@link ChurnMap.entries}. */
  values(): Item[] {
    return this.#items.values();
  }
}
