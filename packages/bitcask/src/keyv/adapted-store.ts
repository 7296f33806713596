/** The two kinds of store that the Keyv adapter works on. */
import type { Bitcask } from "../api/bitcask.js";
import type { SharedBytes } from "../shared/api/signatures.js";

export type AnyStore = Bitcask | SharedBytes;

/** A store, with synchronous reads of the keys that were named beforehand. */
export interface Access {
  readonly store: AnyStore;
  readonly getSync: (key: string) => Uint8Array | undefined;
}

/**
 * Gives the adapter's calls access to the store in call order. A write may first have to look up
 * other keys. A shared store cannot do that synchronously, so later calls wait for such lookups.
 */
export class AdaptedStore {
  readonly #isShared: boolean;
  #ready: Promise<Access>;

  constructor(store: Promise<AnyStore>, isShared: boolean) {
    this.#isShared = isShared;
    this.#ready = store.then((open) => ({
      store: open,
      getSync: (key) => (open as Bitcask).getSync(key),
    }));
  }

  access(lookups: readonly string[]): Promise<Access> {
    const earlier = this.#ready;
    if (!this.#isShared || lookups.length === 0) return earlier;
    const access = earlier.then(async ({ store }): Promise<Access> => {
      const values = await store.getMany(lookups);
      const found = new Map(lookups.map((key, index) => [key, values[index]]));
      return { store, getSync: (key) => found.get(key) };
    });
    const resume = () => earlier;
    this.#ready = access.then(resume, resume);
    // Without a later call, a store that failed to open would be an unhandled rejection.
    this.#ready.catch(() => undefined);
    return access;
  }
}
