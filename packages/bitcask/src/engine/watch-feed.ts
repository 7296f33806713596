/** Hands visible changes to the buffers of watches. It runs no user code and never delays writes. */
import { SpanTree, type TextSpan } from "@titan/kv-common";
import { BitcaskError } from "../model/errors.js";

const MAX_WATCHES = 100_000;
/** The approximate memory of a buffered change without its key and value. */
const CHANGE_BYTES = 128;

export interface StoredChange {
  readonly type: "put" | "delete" | "expire";
  /** The key as a Latin-1 string. */
  readonly keyText: string;
  readonly revision: number;
  readonly expiresAt?: number;
  readonly value?: Uint8Array | undefined;
  readonly isCompressed?: boolean;
  /** The sequence number of the record that has expired at `expiresAt`. */
  readonly expiredSequence?: number;
}

export function expiryChange(
  keyText: string,
  revision: number,
  { expiresAt, sequence }: { readonly expiresAt: number; readonly sequence: number },
): StoredChange {
  return { type: "expire", keyText, revision, expiresAt, expiredSequence: sequence };
}

/** The error of a watch that cannot deliver every change. */
export function watchGap(why: string): BitcaskError {
  const message = `${why}; start a new one with { initial: true }`;
  return new BitcaskError({ code: "BITCASK_COMPACTED", message });
}

export interface Interest extends TextSpan {
  readonly keysOnly: boolean;
  readonly maxBufferedBytes: number;
}

/** The unread changes of one watch. */
export class Subscription {
  readonly interest: Interest;
  #incoming: StoredChange[] = [];
  /** The oldest change is last. */
  #outgoing: StoredChange[] = [];
  #bytes = 0;
  /** Set when the subscription has ended, to the reason. */
  error: Error | undefined;
  wake: (() => void) | undefined;

  constructor(interest: Interest) {
    this.interest = interest;
  }

  /** @returns false if the buffer is full. An empty one takes a change of any size. */
  push(change: StoredChange): boolean {
    const bytes = this.#bytes + sizeOf(change);
    if (this.#bytes > 0 && bytes > this.interest.maxBufferedBytes) return false;
    this.#bytes = bytes;
    this.#incoming.push(change);
    this.wake?.();
    return true;
  }

  overflowError(): BitcaskError {
    const { maxBufferedBytes } = this.interest;
    return watchGap(`the watch fell behind by more than maxBufferedBytes (${maxBufferedBytes})`);
  }

  shift(): StoredChange | undefined {
    if (this.#outgoing.length === 0) {
      this.#outgoing = this.#incoming.reverse();
      this.#incoming = [];
    }
    const change = this.#outgoing.pop();
    if (change !== undefined) this.#bytes -= sizeOf(change);
    return change;
  }

  discard(): void {
    this.#incoming = [];
    this.#outgoing = [];
  }
}

export class WatchFeed {
  readonly #all = new Set<Subscription>();
  readonly #spans = new SpanTree<Subscription>();
  /** Publishers test this first, so that they do no work without watches. */
  isWatched = false;

  subscribe(interest: Interest): Subscription {
    if (this.#all.size >= MAX_WATCHES) {
      const message = `${MAX_WATCHES} watches are open; end those that are no longer read`;
      throw new BitcaskError({ code: "BITCASK_OVERLOADED", message });
    }
    const subscription = new Subscription(interest);
    this.#spans.add(interest, subscription);
    this.#all.add(subscription);
    this.isWatched = true;
    return subscription;
  }

  /** Ends a subscription and drops its unread changes. Idempotent. */
  cancel(subscription: Subscription, error?: Error): void {
    subscription.discard();
    this.#remove(subscription, error);
  }

  /** Ends all subscriptions. Each still delivers its unread changes before `error`. */
  close(error: Error): void {
    for (const subscription of this.#all) this.#remove(subscription, error);
  }

  /** @param change its value is copied if a watch needs it */
  publish(change: StoredChange): void {
    const { keyText, value } = change;
    let copy: StoredChange | undefined;
    const offer = (subscription: Subscription): void => {
      const { keysOnly } = subscription.interest;
      if (!keysOnly) copy ??= { ...change, value: value && new Uint8Array(value) };
      if (subscription.push(copy && !keysOnly ? copy : { ...change, value: undefined })) return;
      this.cancel(subscription, subscription.overflowError());
    };
    for (const subscriptions of this.#spans.find(keyText)) subscriptions.forEach(offer);
  }

  #remove(subscription: Subscription, error: Error | undefined): void {
    this.#spans.delete(subscription.interest, subscription);
    this.#all.delete(subscription);
    this.isWatched = this.#all.size > 0;
    subscription.error ??= error;
    subscription.wake?.();
  }
}

export function sizeOf({ keyText, value }: StoredChange): number {
  return CHANGE_BYTES + keyText.length + (value?.length ?? 0);
}
