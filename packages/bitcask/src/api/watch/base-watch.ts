/** Turns the stored entries and the changes of a subscription into events. */
import { checkWatchOptions, withOwnBounds } from "@titan/kv-common";
import { type Clock, guardListener } from "@titan/platform";
import type { StoredChange, Subscription } from "../../engine/watch-feed.js";
import type { Coding } from "../../model/coding.js";
import type { Key } from "../../model/entries.js";
import { BitcaskError, isBitcaskError } from "../../model/errors.js";
import { fromKeyText } from "../atomic/latest-state.js";
import type { KeyWatchEvent, Watch, WatchEvent, WatchOptions, WatchPosition } from "./api.js";
import { OPTIONS, type WatchSettings } from "./watch-options.js";

type Event<V, K extends Key> = WatchEvent<V, K> | KeyWatchEvent<K>;
export type Events<V, K extends Key> = AsyncGenerator<Event<V, K>, void>;

/** What an embedded or shared store supplies to a watch that has subscribed. */
interface Source {
  readonly subscription: Subscription;
  /** The revision at which the subscription began. */
  readonly revision: number;
  /** The entries as of that revision, if the watch lists them. */
  readonly stored: AsyncIterable<StoredChange> | undefined;
  value(change: StoredChange): Uint8Array;
  remainingMs(expiresAt: number): number;
  /** Called when the watch has been idle. @returns whether it may report progress */
  confirmIdle?(): Promise<boolean>;
  /** The revision to report when no change is unread. */
  progress(lastRevision: number): number;
}

export abstract class BaseWatch<V, K extends Key> implements Watch<Event<V, K>> {
  readonly #clock: Clock;
  readonly #coding: Coding<V, K, never>;
  readonly #events: Events<V, K>;
  #revision: number | undefined;
  #hasReturned = false;

  constructor(clock: Clock, coding: Coding<V, K, never>, options: WatchOptions | undefined) {
    checkWatchOptions(options, OPTIONS);
    this.#clock = clock;
    this.#coding = coding;
    this.#events = this.run(withOwnBounds({ ...options }));
  }

  /** Subscribes at the first `next()`, yields the events of `deliver`, and unsubscribes. */
  protected abstract run(options: WatchOptions): Events<V, K>;

  /** Ends whatever `run` is waiting for. */
  protected abstract interrupt(): void;

  protected get hasReturned(): boolean {
    return this.#hasReturned;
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
    this.interrupt();
    return this.#events.return();
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return();
  }

  protected async *deliver(settings: WatchSettings, source: Source): Events<V, K> {
    const { subscription } = source;
    for await (const change of source.stored ?? []) {
      if (subscription.error !== undefined) throw subscription.error;
      const event = this.#toEvent(change, settings, source);
      if (event !== undefined) yield event;
    }
    if (settings.signal?.aborted) throw aborted(settings.signal);
    yield this.#progress(source.revision);
    let isIdle = false;
    while (!this.#hasReturned) {
      const change = subscription.shift();
      if (change !== undefined) {
        this.#revision = change.revision;
        const event = this.#toEvent(change, settings, source);
        if (event !== undefined) yield event;
      } else if (subscription.error !== undefined) {
        throw subscription.error;
      } else if (isIdle) {
        isIdle = false;
        yield this.#progress(source.progress(this.#revision ?? 0));
      } else if (await this.#wait(subscription, settings.progressIntervalMs)) {
        isIdle = source.confirmIdle === undefined || (await source.confirmIdle());
      }
    }
  }

  /** @returns whether the time ran out */
  #wait(subscription: Subscription, delayMs: number): Promise<boolean> {
    return new Promise((resolve) => {
      const cancel = this.#clock.schedule(delayMs, () => resolve(true), true);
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
  #toEvent(change: StoredChange, settings: WatchSettings, source: Source): Event<V, K> | undefined {
    const { keysOnly, onError } = settings;
    const { type, revision, expiresAt = 0 } = change;
    const bytes = fromKeyText(change.keyText);
    const value = source.value(change);
    try {
      const key = this.#coding.key(bytes);
      if (type !== "put") return { type, shard: 0, key, revision };
      const event = keysOnly
        ? { type, shard: 0, key, revision }
        : { type, shard: 0, key, value: this.#coding.value(value, bytes), revision };
      if (expiresAt === 0) return event;
      return { ...event, ttlMs: Math.max(1, source.remainingMs(expiresAt)) };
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

export function aborted({ reason }: AbortSignal): BitcaskError {
  return new BitcaskError({
    code: "BITCASK_ABORTED",
    message: "the watch was aborted",
    cause: reason,
  });
}
