/** The public types of `watch()`. They have the shapes of those in `@titan/client`. */
import type { Key } from "../../model/entries.js";
import type { BitcaskError } from "../../model/errors.js";
import type { ScanOptions } from "../../model/options.js";

/** Without a key, prefix or bound, a watch covers the whole store. */
export interface WatchOptions extends Pick<ScanOptions, "prefix" | "gt" | "gte" | "lt" | "lte"> {
  /** Watches only this key. It cannot be combined with a prefix or bound. */
  readonly key?: Key | undefined;
  /** First key, included. */
  readonly start?: Key | undefined;
  /** End, not included. An empty one is no bound. */
  readonly end?: Key | undefined;
  /**
   * Begins with the stored entries of one moment, as `put` events in key order. The first
   * `progress` follows, and then each later change. @default false
   */
  readonly initial?: boolean | undefined;
  /** Leaves the values out. @default false */
  readonly keysOnly?: boolean | undefined;
  /** Milliseconds between `progress` events when idle; at least 100. @default 5_000 */
  readonly progressIntervalMs?: number | undefined;
  /**
   * The watch fails with `BITCASK_COMPACTED` when its unread changes exceed this size. Each counts
   * 128 bytes plus its key and value. @default 64 MiB
   */
  readonly maxBufferedBytes?: number | undefined;
  /** The store keeps no history, so a position that is not empty gives `BITCASK_COMPACTED`. */
  readonly from?: WatchPosition | undefined;
  /** Has no effect, since there is no connection to lose. */
  readonly giveUpAfterMs?: number | undefined;
  /** Ends the watch with `BITCASK_ABORTED`. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Receives each change that does not decode, as bytes, with its `BITCASK_DECODE_FAILED`. The
   * watch continues. @default the watch ends with that error
   */
  readonly onError?: ((error: BitcaskError, change: RawChange) => unknown) | undefined;
}

interface Revision {
  /** Always 0. */
  readonly shard: number;
  /** Grows with each written key. An expiry repeats the revision of the latest write. */
  readonly revision: number;
}

/** A change as it is stored. `value` is empty unless it is a put, and with `keysOnly`. */
interface RawChange extends Revision {
  readonly type: "put" | "delete" | "expire";
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

export type WatchPosition = readonly Revision[];

interface KeyPut<K> extends Revision {
  readonly type: "put";
  readonly key: K;
  /** Milliseconds left to live; absent when the key does not expire. */
  readonly ttlMs?: number;
}

export type WatchEvent<V, K extends Key = string> =
  | (KeyPut<K> & { readonly value: V })
  | (Revision & { readonly type: "delete" | "expire"; readonly key: K })
  /** All changes up to here have been delivered. The first one says that the watch has begun. */
  | { readonly type: "progress"; readonly position: WatchPosition };

/** An event of a watch with `keysOnly`. */
export type KeyWatchEvent<K extends Key = string> =
  | KeyPut<K>
  | Exclude<WatchEvent<never, K>, { readonly type: "put" }>;

/** Yields each change once, in order. Leaving the loop, `return()` or disposal end the watch. */
export interface Watch<Event> extends AsyncIterableIterator<Event>, AsyncDisposable {
  /** The revision that the watch has reached; empty before the first `progress`. */
  readonly position: WatchPosition;
}
