/**
 * Keeps keys that exceed the store's size limit out of transactions, which they would fail. Such a
 * key arises in two ways:
 *
 * - A record that is older than an index, or was written directly, has a value whose entry would be
 *   too long. The write that corrects the record must not try to delete that entry.
 * - A program looks up a very long value, which should simply find nothing.
 *
 * `KeyValueStore` cannot ask for the limit. So a key that is longer than any accepted before is
 * *doubtful*, and is first read outside the transaction. It is *impossible* if the store refuses it
 * and does not hold it.
 */
import type { KeyValueStore } from "@titan/kv-common";
import { unfollowed } from "./escapes.js";

/** Keys up to this size are assumed to fit every store that can hold a collection. */
const SHORT_KEY_BYTES = 64;
const NOT_ASCII = /[^ -~]/;

const encoder = new TextEncoder();

export function isKeyTooLarge(error: unknown): boolean {
  const { code, reason } = Object(error) as { code?: string; reason?: string };
  return code === "BITCASK_KEY_TOO_LARGE" || reason === "KEY_TOO_LARGE";
}

type Texts = (string | undefined)[];

interface Reader {
  getMany(keys: string[]): Promise<Texts>;
}

export class KeyLimit {
  readonly #store: KeyValueStore<string>;
  #acceptedBytes = SHORT_KEY_BYTES;

  constructor(store: KeyValueStore<string>) {
    this.#store = store;
  }

  /** Whether a key is longer than all that the store has accepted so far. */
  isDoubtful(key: string): boolean {
    if (3 * key.length <= this.#acceptedBytes) return false;
    return (NOT_ASCII.test(key) ? encoder.encode(key).length : key.length) > this.#acceptedBytes;
  }

  /**
   * Runs `work` with a reader whose `getMany` returns `undefined` for any of `keys` that is too
   * long.
   */
  lookUp<Source extends Reader, R>(
    source: Source,
    keys: readonly string[],
    work: (source: Source) => Promise<R>,
  ): Promise<R> {
    if (!keys.some((key) => this.isDoubtful(key))) return work(source);
    return unfollowed(() => this.#impossible(keys)).then((impossible) => {
      const getMany = async (wanted: string[]): Promise<Texts> => {
        const texts = await source.getMany(wanted.filter((key) => !impossible.has(key)));
        let next = 0;
        return wanted.map((key) => (impossible.has(key) ? undefined : texts[next++]));
      };
      return work(impossible.size === 0 ? source : { ...source, getMany });
    });
  }

  /** Reads `keys`. A key that is too long reads as missing. */
  read(source: Reader, keys: string[]): Promise<Texts> {
    return this.lookUp(source, keys, (reader) => reader.getMany(keys));
  }

  /** Leaves out the entries that cannot have been stored. */
  async withoutImpossible<Entry extends { readonly key: string }>(
    entries: readonly Entry[],
  ): Promise<Entry[]> {
    const impossible = await this.#impossible(entries.map(({ key }) => key));
    return entries.filter(({ key }) => !impossible.has(key));
  }

  async #impossible(keys: readonly string[]): Promise<Set<string>> {
    const doubtful = keys
      .filter((key) => this.isDoubtful(key))
      .map((key) => ({ key, bytes: encoder.encode(key).length }))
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
        // The key may still exist, if it was stored before the limit was lowered.
        const found = this.#store.keys({ gte: key, lte: key });
        if ((await found.next()).done === true) impossible.add(key);
        await found.return?.();
      }
    }
    return impossible;
  }
}
