/** The options and events of `watch()` that all backends share. */
import type { RawEntry } from "../values/undecodable.js";
import type { CallOptions, Key, RangeBounds, StoredEntry } from "./requests.js";

/** Without a key, prefix or bound, a watch covers all keys. */
export interface WatchOptions<Failure = Error> extends RangeBounds, CallOptions {
  /** Watches only this key. It cannot be `undefined`, or be combined with a prefix or bound. */
  readonly key?: Key | undefined;
  /** Resumes after an earlier watch's position. Only a cluster keeps a history. @default now */
  readonly from?: WatchPosition | undefined;
  /**
   * Begins with the stored entries, as `put` events in key order. The first `progress` follows, and
   * then each later change. @default false
   */
  readonly initial?: boolean | undefined;
  /** Leaves the values out. @default false */
  readonly keysOnly?: boolean | undefined;
  /** The most milliseconds between `progress` events when idle; at least 100. @default 5_000 */
  readonly progressIntervalMs?: number | undefined;
  /** The deadline for the watch to begin. It does not limit how long the watch runs. */
  readonly timeoutMs?: number | undefined;
  /**
   * A client's watch fails with `CLIENT_UNAVAILABLE` if no node answers for this many milliseconds,
   * which may be `Infinity`. Stores ignore it. @default 60_000
   */
  readonly giveUpAfterMs?: number | undefined;
  /**
   * Receives each change whose key or value does not decode, as bytes, with its `…_DECODE_FAILED`.
   * The watch continues, and does not wait for a promise. @default the watch ends with that error
   */
  readonly onError?: ((error: Failure, change: RawChange) => unknown) | undefined;
}

export interface Revision {
  /** Always 0 in a store. */
  readonly shard: number;
  /** Orders the events of one shard. Several events can have the same revision. */
  readonly revision: number;
}

/** A change as it is stored. `value` is empty unless it is a put, and with `keysOnly`. */
export interface RawChange extends Revision, RawEntry {
  readonly type: "put" | "delete" | "expire";
}

export type WatchPosition = readonly Revision[];

/** The events of a watch. `Put` and `Removed` are the fields that describe a changed key. */
export type WatchEventOf<Put, Removed, Position = WatchPosition> =
  | (Revision & { readonly type: "put" } & Put)
  /** The key was deleted, or it expired. */
  | (Revision & { readonly type: "delete" | "expire" } & Removed)
  /** All changes up to here have been delivered. The first one says that the watch has begun. */
  | { readonly type: "progress"; readonly position: Position };

export type KeyOnly<K> = { readonly key: K };
export type KeyPut<K extends Key> = Omit<StoredEntry<unknown, K>, "value">;

export type WatchEvent<V, K extends Key = string> = WatchEventOf<StoredEntry<V, K>, KeyOnly<K>>;

/** An event of a watch with `keysOnly`. */
export type KeyWatchEvent<K extends Key = string> = WatchEventOf<KeyPut<K>, KeyOnly<K>>;

/** Yields each change once, in order for each key. Leaving the loop or disposal ends the watch. */
export interface Watch<Event> extends AsyncIterableIterator<Event>, AsyncDisposable {
  /** The position that the watch has reached; empty until it has begun. */
  readonly position: WatchPosition;
  /** In a cluster: as `position`, but before the event being handled. Save it at any time. */
  readonly handledPosition?: WatchPosition;
}
