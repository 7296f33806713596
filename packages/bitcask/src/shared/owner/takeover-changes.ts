/**
 * Buffers the first changes after this process has taken over a shared store. The watches that the
 * previous process served reconnect slightly later than the first writes arrive, and would otherwise
 * miss them.
 */
import { AFTER_ALL_KEYS } from "@titan/kv-common";
import type { Store } from "../../engine/store.js";
import { type StoredChange, type Subscription, sizeOf } from "../../engine/watch-feed.js";
import { positionOf } from "./cursor.js";

const KEPT_MS = 10_000;
const KEPT_BYTES = 16 * 1024 * 1024;

export class TakeoverChanges {
  readonly #store: Store;
  /** The position at the takeover. */
  readonly start: number;
  readonly #subscription: Subscription;
  readonly #cancelTimer: () => void;
  #changes: StoredChange[] | undefined = [];
  #bytes = 0;

  constructor(store: Store) {
    this.#store = store;
    this.start = positionOf(store);
    const all = { from: "", to: AFTER_ALL_KEYS, keysOnly: false, maxBufferedBytes: KEPT_BYTES };
    this.#subscription = store.feed.subscribe(all);
    this.#subscription.wake = () => {
      const change = this.#subscription.shift();
      if (change === undefined) return;
      this.#changes?.push(change);
      this.#bytes += sizeOf(change);
      if (this.#bytes > KEPT_BYTES) this.drop();
    };
    this.#cancelTimer = store.options.clock.schedule(KEPT_MS, () => this.drop());
  }

  /** All changes after `position`, if they are known. */
  since(position: number): readonly StoredChange[] | undefined {
    return position === this.start ? this.#changes : undefined;
  }

  drop(): void {
    this.#changes = undefined;
    this.#cancelTimer();
    this.#store.feed.cancel(this.#subscription);
  }
}
