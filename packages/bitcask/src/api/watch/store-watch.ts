/** Turns the stored entries and the changes of a subscription into events. */
import { AFTER_ALL_KEYS } from "@titan/kv-common";
import { guardListener, onAbort } from "@titan/platform";
import type { Interest, StoredChange, Subscription } from "../../engine/change-feed.js";
import type { Store } from "../../engine/store.js";
import { createLocation } from "../../index/key-index.js";
import type { Coding } from "../../model/coding.js";
import type { Key } from "../../model/entries.js";
import { BitcaskError, isBitcaskError } from "../../model/errors.js";
import { fromKeyText, toKeyText } from "../atomic/latest-state.js";
import type { KeyWatchEvent, Watch, WatchEvent, WatchOptions, WatchPosition } from "./api.js";
import { checkWatchOptionNames, toWatchSettings, type WatchSettings } from "./watch-options.js";

type Event<V, K extends Key> = WatchEvent<V, K> | KeyWatchEvent<K>;

export class StoreWatch<V, K extends Key> implements Watch<Event<V, K>> {
  readonly #store: Store;
  readonly #coding: Coding<V, K, never>;
  readonly #events: AsyncGenerator<Event<V, K>, void>;
  #subscription: Subscription | undefined;
  #revision: number | undefined;
  #hasReturned = false;

  constructor(store: Store, coding: Coding<V, K, never>, options: WatchOptions | undefined) {
    checkWatchOptionNames(options);
    this.#store = store;
    this.#coding = coding;
    this.#events = this.#run({ ...options });
  }

  get position(): WatchPosition {
    return this.#revision === undefined ? [] : [{ shard: 0, revision: this.#revision }];
  }

  next(): Promise<IteratorResult<Event<V, K>, void>> {
    return this.#events.next();
  }

  /** Also ends a `next()` that waits. */
  return(): Promise<IteratorResult<Event<V, K>, void>> {
    this.#hasReturned = true;
    this.#subscription?.wake?.();
    return this.#events.return();
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return();
  }

  async *#run(options: WatchOptions): AsyncGenerator<Event<V, K>, void> {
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
    const stopListening =
      signal && onAbort(signal, () => store.feed.cancel(subscription, aborted(signal)));
    try {
      const revision = store.keydir.highestSequence;
      // Nothing is awaited between subscribing and the scan's snapshot.
      for await (const change of settings.initial ? storedEntries(store, settings) : []) {
        if (subscription.error !== undefined) throw subscription.error;
        const event = this.#toEvent(change, settings);
        if (event !== undefined) yield event;
      }
      if (signal?.aborted) throw aborted(signal);
      yield this.#progress(revision);
      yield* this.#follow(subscription, settings);
    } finally {
      stopListening?.();
      store.feed.cancel(subscription);
    }
  }

  async *#follow(
    subscription: Subscription,
    settings: WatchSettings,
  ): AsyncGenerator<Event<V, K>, void> {
    let isIdle = false;
    while (!this.#hasReturned) {
      const change = subscription.shift();
      if (change !== undefined) {
        this.#revision = change.revision;
        const event = this.#toEvent(change, settings);
        if (event !== undefined) yield event;
      } else if (subscription.error !== undefined) {
        throw subscription.error;
      } else if (isIdle) {
        isIdle = false;
        yield this.#progress(this.#store.keydir.highestSequence);
      } else {
        isIdle = await this.#wait(subscription, settings.progressIntervalMs);
      }
    }
  }

  /** @returns whether the time ran out */
  #wait(subscription: Subscription, delayMs: number): Promise<boolean> {
    return new Promise((resolve) => {
      const cancel = this.#store.options.clock.schedule(delayMs, () => resolve(true), true);
      subscription.wake = () => {
        subscription.wake = undefined;
        cancel();
        resolve(false);
      };
    });
  }

  #progress(revision: number): Event<V, K> {
    this.#revision = revision;
    return { type: "progress", position: this.position };
  }

  /** @returns `undefined` if the change went to `onError` */
  #toEvent(change: StoredChange, { keysOnly, onError }: WatchSettings): Event<V, K> | undefined {
    const { type, revision, expiresAt = 0 } = change;
    const bytes = fromKeyText(change.keyText);
    const value = valueOfChange(this.#store, change);
    try {
      const key = this.#coding.key(bytes);
      if (type !== "put") return { type, shard: 0, key, revision };
      const event = keysOnly
        ? { type, shard: 0, key, revision }
        : { type, shard: 0, key, value: this.#coding.value(value, bytes), revision };
      if (expiresAt === 0) return event;
      return { ...event, ttlMs: Math.max(1, expiresAt - this.#store.time.now()) };
    } catch (error) {
      if (onError === undefined || !isBitcaskError(error)) throw error;
      guardListener("onError of a watch", onError)(error, {
        type,
        shard: 0,
        key: bytes,
        value,
        revision,
      });
      return undefined;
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
    // A lookup also works with `ordered: false`.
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

export function aborted({ reason }: AbortSignal): BitcaskError {
  return new BitcaskError({
    code: "BITCASK_ABORTED",
    message: "the watch was aborted",
    cause: reason,
  });
}
