/** What watches take and give, as plain shapes. */
import type { RangeBounds } from "./key-range.js";
import type { Key } from "./keys.js";
import type { Entry, KeyEntry } from "./requests.js";

/**
 * Where a watch stands: what has been told of each shard's history. Plain data, so that it can be kept as JSON and a
 * later watch, also of another process, goes on from there. To be kept as a whole.
 */
export type WatchPosition = readonly {
  readonly shard: number;
  /** Every change up to here. */
  readonly revision: number;
  /** Of the changes that the next revision holds, so many: the watch stopped among them. */
  readonly changes?: number | undefined;
  /** Stands for the keys whose `changes` were counted. A watch of other keys is told that revision as a whole. */
  readonly keys?: string | undefined;
  /** Number of the keyspace, unless it is the default one. Another one of the same name has another history. */
  readonly keyspace?: number | undefined;
  /** Id of the cluster, told with the first shard. One that was made anew has another history. */
  readonly cluster?: string | undefined;
}[];

/** Which changes a watch tells. No key, prefix or bound: those of every key of the keyspace. */
export interface WatchOptions extends RangeBounds {
  /** Only this key. Not together with the others. */
  readonly key?: Key | undefined;
  /** Only keys that begin with this. Can be combined with the bounds. */
  readonly prefix?: Key | undefined;
  /** First key, included. */
  readonly start?: Key | undefined;
  /** End, not included. */
  readonly end?: Key | undefined;
  /** Changes after this position of an earlier watch. Shards that it does not name begin now. @default from now on */
  readonly from?: WatchPosition | undefined;
  /**
   * Begin with the stored entries, as `put` events in key order. The events before the first
   * `progress` add up to exactly what the range holds at its position; each later change follows
   * once. A range of more than 10,000 keys or 4 MiB is read in parts, and changes to the parts
   * already delivered, deletes included, come in between. A key that expired just before it would
   * have been read can have an `expire` event without a `put`.
   *
   * The position is empty until all entries have been taken. With an empty `from` they all come
   * again, so discard those you have; with any other `from` the watch only resumes.
   * @default false
   */
  readonly initial?: boolean | undefined;
  /** Leave the values out. @default false */
  readonly keysOnly?: boolean | undefined;
  /** A `progress` event at least this often while nothing changes, in milliseconds; at least 100. @default 5_000 */
  readonly progressIntervalMs?: number | undefined;
  /**
   * Milliseconds without a word from any node, however often it is tried, after which the watch ends with
   * `CLIENT_UNAVAILABLE`; `Infinity`: never. @default 60_000
   */
  readonly giveUpAfterMs?: number | undefined;
  /** Ends the watch with `CLIENT_ABORTED` when it fires. */
  readonly signal?: AbortSignal | undefined;
}

/** What a watch tells. `shard` and `revision` order the events of one shard. */
export type WatchEvent<V, K extends Key = string> =
  | ({ readonly type: "put"; readonly shard: number } & Entry<V, K>)
  /** Somebody removed the key, or its time to live ran out. */
  | ({ readonly type: "delete" | "expire"; readonly shard: number } & Omit<KeyEntry<K>, "ttlMs">)
  /**
   * All changes up to this position have been told. The first one says that the watch has begun: whatever is written
   * from now on is told.
   */
  | { readonly type: "progress"; readonly position: WatchPosition };

/** With `keysOnly`. */
export type KeyWatchEvent<K extends Key = string> =
  | ({ readonly type: "put"; readonly shard: number } & KeyEntry<K>)
  | Exclude<WatchEvent<never, K>, { readonly type: "put" }>;

/**
 * Changes as they come. Leaving the loop, `return()` or disposal end it on the server.
 *
 * Each change is told once, those of one shard in their order: also when nodes fail, leaders change and shards move. A
 * reader that is slow holds the server back, without bound in time but for its memory: when the history that comes next is
 * gone by then, the watch ends with `CLIENT_COMPACTED`, and what there is has to be read anew.
 *
 * `Watch<User>` takes the type of the values. The type of the events may stand in its place, as in
 * `Watch<KeyWatchEvent>`. A lone type parameter is read as an event type, so code that is generic
 * in its values writes `Watch<WatchEvent<V, K>>`.
 */
export interface Watch<V, K extends Key = never>
  extends AsyncIterableIterator<EventOf<V, K>>,
    AsyncDisposable {
  /**
   * Everything up to here has been told, and taken: asking for the next event takes the one before, and a `progress` is taken
   * when it comes. Give it to `from` to go on after this watch has ended. Without `from` it is empty until the first
   * `progress`: the watch has not begun.
   */
  readonly position: WatchPosition;
}

/** The events of `Watch<V, K>`. Without `K`, `V` is either the value type or the event type. */
type EventOf<V, K extends Key> = Readings<V, K>[ReadingOf<V, K>];

type Readings<V, K extends Key> = {
  /** Never selected. `Required` makes TypeScript 5 compare watches by their events, not by `V`. */
  readonly structural: [Required<V>, Required<K>];
  readonly event: V;
} & Readonly<Record<string, WatchEvent<V, [K] extends [never] ? string : K>>>;

/**
 * `any` selects the index signature of `Readings`. It is also the only branch that TypeScript
 * ignores while `V` is a type parameter, so that a generic `Watch<E>` yields `E`.
 */
// oxlint-disable-next-line typescript/no-explicit-any
type ReadingOf<V, K> = ([K] extends [never] ? IsEvent<V> : false) extends true ? "event" : any;

type IsEvent<V> = unknown extends V ? true : [V] extends [KeyWatchEvent<Key>] ? true : false;
