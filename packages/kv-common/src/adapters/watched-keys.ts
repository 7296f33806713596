/**
 * The keys that exist as far as a watch has reported. unstorage has no event for missed changes, so a
 * watch that has fallen behind lists the keys again, and learns from these which ones were removed.
 */
export class WatchedKeys {
  readonly #keys = new Set<string>();
  /** During such a listing, the keys that it has not shown yet. */
  #unlisted = new Set<string>();

  add(key: string): void {
    this.#unlisted.delete(key);
    this.#keys.add(key);
  }

  delete(key: string): void {
    this.#unlisted.delete(key);
    this.#keys.delete(key);
  }

  /** Call it before the keys are added again. An earlier listing may have been interrupted. */
  beginListing(): void {
    for (const key of this.#keys) this.#unlisted.add(key);
    this.#keys.clear();
  }

  /** Returns the keys that the listing has lacked, and none if there was no listing. */
  endListing(): Iterable<string> {
    const removed = this.#unlisted;
    this.#unlisted = new Set();
    return removed;
  }
}
