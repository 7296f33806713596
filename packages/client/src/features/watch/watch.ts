/** The options and events of `watch()`, and the position up to which the caller has taken them. */

import type * as kv from "@titan/kv-common";
import { COLLECTION, withOwnBounds } from "@titan/kv-common";
import { guardListener, onAbort } from "@titan/platform";
import { type Change, ChangeKind, type ShardRevision, type WatchRequest } from "@titan/proto";
import { tokenOf } from "@titan/ring";
import type { Caller } from "../../call/caller.js";
import { HistoryPlaces, type WatchPosition } from "../../call/history-places.js";
import { isDefault, type WatchBounds, type WatchSpec } from "../../call/watcher.js";
import type { CallScope } from "../../model/call-scope.js";
import { abortedError, type ClientError, isClientError, notApplied } from "../../model/errors.js";
import { type Key, keyAfter, keyToBytes, NO_BYTES, toKeyRange } from "../../model/keys.js";
import { checkFlag, checkInteger } from "../../model/options.js";
import type { Entry, KeyEntry } from "../../model/requests.js";
import type { View } from "../view/view.js";
import { initialChanges } from "./initial-changes.js";

/** Without a key, prefix or bound, a watch covers the whole keyspace. */
export interface WatchOptions extends kv.WatchOptions<ClientError> {
  /** Resumes after an earlier watch's position. Shards that it lacks begin now. @default now */
  readonly from?: WatchPosition | undefined;
  /**
   * Begin with the stored entries, as `put` events in key order. The events before the first
   * `progress` add up to exactly what the range holds at its position; each later change follows
   * once. A range of more than 10,000 keys or 4 MiB is read in parts, and changes to the parts
   * already delivered, deletes included, come in between. A key that expired just before it would
   * have been read can have an `expire` event without a `put`.
   *
   * With a `from` that is not empty the watch only resumes, whatever this option says. If that
   * position was saved among the entries, the remaining ones come first.
   * @default false
   */
  readonly initial?: boolean | undefined;
}

export type EventWith<Put, K extends Key> = kv.WatchEventOf<
  Put,
  Omit<KeyEntry<K>, "ttlMs">,
  WatchPosition
>;

/** An event of a watch. `shard` and `revision` order the events of one shard. */
export type WatchEvent<V, K extends Key = string> = EventWith<Entry<V, K>, K>;

/** An event of a watch with `keysOnly`. */
export type KeyWatchEvent<K extends Key = string> = EventWith<KeyEntry<K>, K>;

/**
 * Yields each change once, in order within its shard, even when nodes fail or shards move. A reader
 * that falls behind the history that nodes keep gets `CLIENT_COMPACTED`, and has to read the range
 * again. Leaving the loop, `return()` or disposal end the watch on the server.
 *
 * `Watch<User>` takes the type of the values. The type of the events may stand in its place, as in
 * `Watch<KeyWatchEvent>`. A lone type parameter is read as an event type, so code that is generic
 * in its values writes `Watch<WatchEvent<V, K>>`.
 */
export interface Watch<V, K extends Key = never>
  extends AsyncIterableIterator<EventOf<V, K>>,
    AsyncDisposable {
  /**
   * Give this to `from` to resume after the last event that was delivered. Save it once that event
   * has been handled. Without `from` it is empty until the first event. A watch that ends at a
   * change that does not decode has passed that change.
   */
  readonly position: WatchPosition;
  /**
   * As `position`, but before the event being handled: it passes an event only when the next one is
   * requested. It is safe to save at any time, also after a handler has thrown. Every watch of
   * a client has it; it is optional only for programs that implement this interface.
   */
  readonly handledPosition?: WatchPosition;
}

/** The events of `Watch<V, K>`. Without `K`, `V` is either the value type or the event type. */
export type EventOf<V, K extends Key> = Readings<V, K>[ReadingOf<V, K>];

export type Readings<V, K extends Key> = {
  /** Never selected. `Required` makes TypeScript 5 compare watches by their events, not by `V`. */
  readonly structural: [Required<V>, Required<K>];
  readonly event: V;
} & Readonly<Record<string, WatchEvent<V, [K] extends [never] ? string : K>>>;

/**
 * `any` selects the index signature of `Readings`. It is also the only branch that TypeScript
 * ignores while `V` is a type parameter, so that a generic `Watch<E>` yields `E`.
 */
export type ReadingOf<V, K> = ([K] extends [never] ? IsEvent<V> : false) extends true
  ? "event"
  : any; // oxlint-disable-line typescript/no-explicit-any

export type IsEvent<V> = unknown extends V ? true : [V] extends [KeyWatchEvent<Key>] ? true : false;

type Event<V, K extends Key> = WatchEvent<V, K> | KeyWatchEvent<K>;
/** Advances a position past one change. It may modify its argument. */
type Advance = (places: HistoryPlaces | undefined) => HistoryPlaces | undefined;

const NO_KEYS = { prefix: NO_BYTES, start: Uint8Array.of(0), end: Uint8Array.of(0) };
const CHANGE_TYPES: Partial<Record<ChangeKind, kv.RawChange["type"]>> = {
  [ChangeKind.PUT]: "put",
  [ChangeKind.DELETE]: "delete",
  [ChangeKind.EXPIRE]: "expire",
};
const DEFAULT_PROGRESS_MS = 5_000;
const MIN_PROGRESS_MS = 100;
const MAX_PROGRESS_MS = 3_600_000;
const DEFAULT_GIVE_UP_MS = 60_000;

export class EventWatch<V, K extends Key> implements Watch<Event<V, K>> {
  readonly #view: View<V, K>;
  readonly #options: WatchOptions;
  readonly #end = new AbortController();
  #taken: HistoryPlaces | undefined;
  /** Advances the position past the event being handled, which `#taken` does not include yet. */
  #advance: Advance | undefined;
  /** The deadline of `timeoutMs`, which runs until the first response. */
  #start: CallScope | undefined;
  readonly #events: AsyncGenerator<Event<V, K>, void>;

  constructor(view: View<V, K>, options: WatchOptions) {
    this.#view = view;
    this.#options = withOwnBounds(options);
    this.#events = this.#run();
  }

  get position(): WatchPosition {
    return this.#advance?.(this.#taken?.copy())?.position ?? this.handledPosition;
  }

  get handledPosition(): WatchPosition {
    return this.#taken?.position ?? this.#options.from ?? [];
  }

  next(): Promise<IteratorResult<Event<V, K>, void>> {
    return this.#events.next();
  }

  /** Also ends a `next()` that waits. */
  return(): Promise<IteratorResult<Event<V, K>, void>> {
    this.#end.abort();
    return this.#events.return();
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return();
  }

  async *#run(): AsyncGenerator<Event<V, K>, void> {
    const request = watchRequest(this.#options, this.#view.keyspace);
    const bounds = watchBounds(this.#options, request, this.#view.caller);
    const from = checkPosition(this.#options.from, request);
    const { initial = false, onError, timeoutMs } = this.#options;
    if (typeof initial !== "boolean") throw new TypeError("initial must be true or false");
    if (onError !== undefined && typeof onError !== "function") {
      throw new TypeError("onError must be a function");
    }
    const places = new HistoryPlaces(from, nameOf(request));
    const { signal } = this.#end;
    const ends = new AbortController();
    const forget = [signal, bounds.signal].map(
      (one) => one && onAbort(one, () => ends.abort(one.reason)),
    );
    const untilEnd = { ...bounds, signal: ends.signal };
    let release: (() => void) | undefined;
    try {
      if (timeoutMs !== undefined) {
        this.#start = this.#view.caller.openScope({ timeoutMs });
        this.#start.onEnd = ({ kind }) => kind === "timeout" && ends.abort();
      }
      release = this.#view.watcher.reserve(Object.hasOwn(this.#options, COLLECTION));
      // After an abort, the reader may never ask for the next event.
      onAbort(ends.signal, () => {
        release?.();
        release = undefined;
      });
      if (places.nextKey !== undefined || (initial && from.length === 0)) {
        yield* this.#initial(request, places, untilEnd);
      }
      const taken = this.#taken ?? places.copy();
      this.#taken = taken;
      const groups = this.#view.watcher.groups(request, places, untilEnd);
      for await (const { changes, progress, keyspace, cluster } of groups) {
        this.#start?.disarm();
        taken.keyspace = keyspace;
        taken.cluster = cluster;
        for (let at = 0; at < changes.length; at += 1) {
          const change = changes[at] as Change;
          // `#deliver` needs a microtask's wait first. For the first change, awaiting the group was
          // that wait.
          if (at > 0) await Promise.resolve();
          const event = this.#deliver(change, passing(change, changes[at + 1], progress));
          if (event !== undefined) yield event;
          this.#finishEvent();
        }
        taken.reach(progress);
        if (changes.length === 0) yield { type: "progress", position: taken.position };
      }
    } catch (error) {
      if (signal.aborted) return;
      if (this.#start?.end?.kind !== "timeout") throw error;
      throw notApplied("CLIENT_TIMEOUT", `the watch did not begin within ${timeoutMs} ms`);
    } finally {
      this.#start?.finish();
      release?.();
      for (const one of forget) one?.();
    }
  }

  /** Yields the stored entries, and the changes of those that were already delivered. */
  async *#initial(
    request: WatchSpec,
    places: HistoryPlaces,
    bounds: WatchBounds,
  ): AsyncGenerator<Event<V, K>, void> {
    if (places.nextKey !== undefined) this.#taken = places.copy();
    for await (const step of initialChanges(this.#view, request, places, bounds)) {
      this.#start?.disarm();
      if (step.type === "history") {
        const { all, progress } = step;
        const wanted = new Set(step.changes);
        for (const [at, change] of all.entries()) {
          await Promise.resolve();
          const advance = passing(change, all[at + 1], progress);
          if (!wanted.has(change)) {
            advance(this.#taken);
            continue;
          }
          const event = this.#deliver(change, advance);
          if (event !== undefined) yield event;
          this.#finishEvent();
        }
        continue;
      }
      const start = places.copy();
      const advanceTo = (at: number, before: HistoryPlaces | undefined): HistoryPlaces => {
        const taken = at > 1 && before !== undefined ? before : start.copy();
        taken.nextKey = step.changes[at]?.entry?.key ?? step.end;
        return taken;
      };
      // An empty position would resume after all entries.
      this.#taken ??= advanceTo(0, undefined);
      for (const [at, change] of step.changes.entries()) {
        await Promise.resolve();
        const event = this.#deliver(change, (before) => advanceTo(at + 1, before));
        if (event !== undefined) yield event;
        this.#finishEvent();
      }
      this.#taken = advanceTo(step.changes.length, this.#taken);
    }
  }

  #finishEvent(): void {
    this.#taken = this.#advance?.(this.#taken);
    this.#advance = undefined;
  }

  /**
   * Moves the position past `change`, unless the watch was stopped. Callers wait a microtask first,
   * so that a reader that calls `next()` and stops at once does not lose a buffered change.
   * @returns undefined if the change went to `onError`
   */
  #deliver({ kind, entry, shard }: Change, advance: Advance): Event<V, K> | undefined {
    const { keysOnly, onError, signal } = this.#options;
    if (this.#end.signal.aborted || signal?.aborted === true) {
      throw abortedError({ outcome: "not-applied", cause: signal?.reason });
    }
    const type = CHANGE_TYPES[kind];
    if (entry === undefined || type === undefined) throw unknownChange();
    this.#advance = advance;
    const { codec } = this.#view;
    const { key, value, revision } = entry;
    try {
      if (type !== "put") return { type, shard, key: codec.key(key), revision };
      if (keysOnly) return { type, shard, ...codec.keyEntry(entry) };
      // A spread would take longer than decoding.
      const put = { type, shard, key: codec.key(key), value: codec.decode(value, key), revision };
      return entry.ttlMs === undefined ? put : { ...put, ttlMs: entry.ttlMs };
    } catch (error) {
      if (onError === undefined || !isClientError(error)) throw error;
      guardListener("onError of a watch", onError)(error, { type, shard, key, value, revision });
      return undefined;
    }
  }
}

function passing(
  change: Change,
  following: Change | undefined,
  progress: readonly ShardRevision[],
): Advance {
  return (places) => {
    places?.pass(change, following, progress);
    return places;
  };
}

export function watchRequest(options: WatchOptions, keyspace: string): WatchSpec {
  const { keysOnly = false, progressIntervalMs = DEFAULT_PROGRESS_MS } = options;
  const range = rangeOf(options);
  checkInteger(progressIntervalMs, "progressIntervalMs", MIN_PROGRESS_MS, MAX_PROGRESS_MS);
  return { range, keyspace, progressIntervalMs, keysOnly: checkFlag("keysOnly", keysOnly) };
}

export function watchBounds(
  { giveUpAfterMs = DEFAULT_GIVE_UP_MS, signal }: WatchOptions,
  { progressIntervalMs }: WatchSpec,
  caller: Caller,
): WatchBounds {
  if (giveUpAfterMs !== Number.POSITIVE_INFINITY) checkInteger(giveUpAfterMs, "giveUpAfterMs", 1);
  return { silenceMs: progressIntervalMs + caller.options.timeoutMs, giveUpAfterMs, signal };
}

function rangeOf(options: WatchOptions): WatchRequest["range"] {
  const { key, prefix, gt, gte, lt, lte } = options;
  if (key === undefined) return toKeyRange(options) ?? NO_KEYS;
  if ([prefix, gt, gte, lt, lte].some((bound) => bound !== undefined)) {
    throw new TypeError("key cannot be combined with prefix, gt, gte, lt or lte");
  }
  const only = keyToBytes(key);
  return { prefix: NO_BYTES, start: only, end: keyAfter(only) };
}

function checkPosition(from: WatchPosition | undefined, request: WatchSpec): WatchPosition {
  if (from === undefined) return [];
  if (!Array.isArray(from)) throw new TypeError("from must be the position of a watch");
  // The default keyspace has two names, and so its ranges have two fingerprints.
  const names = isDefault(request.keyspace) ? ["", "default"] : [];
  const aliases = new Set<unknown>(names.map((keyspace) => nameOf({ ...request, keyspace })));
  return from.map((place: WatchPosition[number]) => {
    const { shard, revision, changes = 0, keyspace, cluster, nextKey } = place;
    const keys = aliases.has(place.keys) ? nameOf(request) : place.keys;
    checkInteger(shard, "from: shard", 0, 2 ** 32 - 1);
    checkInteger(revision, "from: revision", 0);
    checkInteger(changes, "from: changes", 0);
    if (keyspace !== undefined) checkInteger(keyspace, "from: keyspace", 0, 2 ** 32 - 1);
    if (nextKey !== undefined && !/^(?:[\da-f]{2})+$/.test(nextKey)) {
      throw new TypeError("from: nextKey is not a key in hexadecimal");
    }
    return { shard, revision, changes, keys, cluster, keyspace, nextKey };
  });
}

/** Makes a fingerprint of the watched keys. */
function nameOf({ range, keyspace }: WatchSpec): string {
  const bounds = [range?.prefix, range?.start, range?.end].map((bytes = NO_BYTES) =>
    Buffer.from(bytes).toString("hex"),
  );
  return tokenOf([keyspace, ...bounds].join("/")).toString(36);
}

function unknownChange(): ClientError {
  const message = "the server sent a change type that this version does not support";
  return notApplied("CLIENT_PROTOCOL", message);
}
