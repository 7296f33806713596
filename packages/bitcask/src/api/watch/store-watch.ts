/** A watch of a store that this process has open. */
import { AFTER_ALL_KEYS } from "@titan/kv-common";
import { onAbort } from "@titan/platform";
import type { Store } from "../../engine/store.js";
import type { Interest, StoredChange, Subscription } from "../../engine/watch-feed.js";
import { createLocation } from "../../index/key-index.js";
import type { Coding } from "../../model/coding.js";
import type { Key } from "../../model/entries.js";
import { BitcaskError } from "../../model/errors.js";
import { fromKeyText, toKeyText } from "../atomic/latest-state.js";
import type { WatchOptions } from "./api.js";
import { aborted, BaseWatch, type Events } from "./base-watch.js";
import { toWatchSettings } from "./watch-options.js";

export class StoreWatch<V, K extends Key> extends BaseWatch<V, K> {
  readonly #store: Store;
  #subscription: Subscription | undefined;

  constructor(store: Store, coding: Coding<V, K, never>, options: WatchOptions | undefined) {
    super(store.options.clock, coding, options);
    this.#store = store;
  }

  protected interrupt(): void {
    this.#subscription?.wake?.();
  }

  protected async *run(options: WatchOptions): Events<V, K> {
    const store = this.#store;
    const settings = toWatchSettings(options, store.options.maxKeyBytes);
    store.assertReadable();
    if (store.isReadOnly) {
      const message = "a read-only store never changes; watch in the process that writes";
      throw new BitcaskError({ code: "BITCASK_READ_ONLY", message });
    }
    const subscription = store.feed.subscribe(settings);
    this.#subscription = subscription;
    const { signal } = settings;
    const stored = settings.initial ? storedEntries(store, settings) : undefined;
    const stopListening =
      signal &&
      onAbort(signal, () => {
        store.feed.cancel(subscription, aborted(signal));
        // The scan holds a snapshot, and the reader may never ask for the next event.
        stored?.return(undefined).catch(() => undefined);
      });
    try {
      // Nothing is awaited between subscribing and the scan's snapshot, so no change can fall
      // between them.
      yield* this.deliver(settings, {
        subscription,
        revision: store.keydir.highestSequence,
        stored,
        value: (change) => valueOfChange(store, change),
        remainingMs: (expiresAt) => expiresAt - store.time.now(),
        progress: () => store.keydir.highestSequence,
      });
    } finally {
      stopListening?.();
      store.feed.cancel(subscription);
    }
  }
}

/** Returns a copy, because watches share a change. */
export function valueOfChange(store: Store, { value, isCompressed }: StoredChange): Uint8Array {
  const copy = new Uint8Array(value ?? []);
  if (value === undefined || !isCompressed) return copy;
  const plain = store.options.unpacker.unpack(copy, { file: "a watch", offset: 0 });
  if (typeof plain !== "string") return plain;
  throw new BitcaskError({
    code: "BITCASK_READ_FAILED",
    message: `cannot read a change: ${plain}`,
  });
}

export async function* storedEntries(
  store: Store,
  settings: Interest,
): AsyncGenerator<StoredChange> {
  const { from, to, keysOnly } = settings;
  const gte = fromKeyText(from);
  if (from !== "" && to === `${from}\0`) {
    // A single key is looked up instead of scanned, which also works with `ordered: false`.
    const location = createLocation();
    if (!store.keydir.get(gte, location) || store.time.hasExpired(location.expiresAt)) return;
    const { sequence, expiresAt, fileId } = location;
    const value = keysOnly
      ? undefined
      : store.reader.readSync(gte, location, store.files.get(fileId));
    yield { type: "put", keyText: from, revision: sequence, expiresAt, value };
    return;
  }
  const lt = to === AFTER_ALL_KEYS ? undefined : fromKeyText(to);
  for await (const { key, sequence, expiresAt, value } of store.scans.records(
    { gte, lt },
    !keysOnly,
  )) {
    yield { type: "put", keyText: toKeyText(key), revision: sequence, expiresAt, value };
  }
}
