/** About 10 MB of short keys. */
export const MAX_WATCHED_KEYS = 100_000;

/**
 * The keys that exist as far as a watch has reported. unstorage has no event for missed changes, so a
 * watch that has fallen behind lists the keys again, and learns from these which ones were removed.
 */
export class WatchedKeys {
  readonly #keys = new Set<string>();
  /** During such a listing, the keys that it has not shown yet. */
  #unlisted = new Set<string>();
  /** Whether there may be keys that this has not noted. */
  isPartial = false;

  add(key: string): void {
    this.#unlisted.delete(key);
    if (this.#keys.size < MAX_WATCHED_KEYS) this.#keys.add(key);
    else if (!this.#keys.has(key)) this.isPartial = true;
  }

  delete(key: string): void {
    this.#unlisted.delete(key);
    this.#keys.delete(key);
  }

  /** Call it before the keys are added again. An earlier listing may have been interrupted. */
  beginListing(): void {
    for (const key of this.#keys) {
      if (this.#unlisted.size < MAX_WATCHED_KEYS) this.#unlisted.add(key);
      else if (!this.#unlisted.has(key)) this.isPartial = true;
    }
    this.#keys.clear();
  }

  /** Returns the keys that the listing has lacked, and none if there was no listing. */
  endListing(): Iterable<string> {
    const removed = this.#unlisted;
    this.#unlisted = new Set();
    return removed;
  }
}
