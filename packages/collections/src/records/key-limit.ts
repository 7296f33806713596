/**
 * A record that is older than an index, or was written directly, can have a value whose entry exceeds
 * the store's key limit. Deleting that entry would fail the transaction that corrects the record.
 * `KeyValueStore` cannot ask for the limit, so a key that is longer than any before is tried outside it.
 */
import type { KeyValueStore } from "@titan/kv-common";

/** Keys up to this size are assumed to fit every store that can hold a collection. */
const SHORT_KEY_BYTES = 64;

const encoder = new TextEncoder();

export function isKeyTooLarge(error: unknown): boolean {
  const { code, reason } = Object(error) as { code?: string; reason?: string };
  return code === "BITCASK_KEY_TOO_LARGE" || reason === "KEY_TOO_LARGE";
}

export class KeyLimit {
  readonly #store: KeyValueStore<string>;
  #acceptedBytes = SHORT_KEY_BYTES;

  constructor(store: KeyValueStore<string>) {
    this.#store = store;
  }

  /** Leaves out the entries that cannot have been stored. */
  async withoutImpossible<Entry extends { readonly key: string }>(
    entries: readonly Entry[],
  ): Promise<Entry[]> {
    const doubtful = entries
      .filter(({ key }) => 3 * key.length > this.#acceptedBytes)
      .map(({ key }) => ({ key, bytes: encoder.encode(key).length }))
      .sort((a, b) => b.bytes - a.bytes);
    const impossible = new Set<string>();
    for (const { key, bytes } of doubtful) {
      if (bytes <= this.#acceptedBytes) break;
      try {
        await this.#store.getMany([key]);
        this.#acceptedBytes = Math.max(this.#acceptedBytes, bytes);
      } catch (error) {
        // If the store cannot be read, the transaction reports why.
        if (!isKeyTooLarge(error)) break;
        // The entry can exist if the limit has been lowered since.
        const found = this.#store.keys({ gte: key, lte: key });
        if ((await found.next()).done === true) impossible.add(key);
        await found.return?.();
      }
    }
    return entries.filter(({ key }) => !impossible.has(key));
  }
}
