/** Events for people out of groups of changes, and the position up to which they have been taken. */

import { onAbort } from "@titan/platform";
import { type Change, ChangeKind, type WatchRequest } from "@titan/proto";
import { tokenOf } from "@titan/ring";
import { ClientError } from "./errors.js";
import { HistoryPlaces } from "./history-places.js";
import { type InitialDeps, initialChanges } from "./initial-changes.js";
import { toKeyRange } from "./key-range.js";
import { type Key, keyToBytes } from "./keys.js";
import type { MessageCodec } from "./messages.js";
import { checkInteger, checkTimeoutMs } from "./options.js";
import type {
  KeyWatchEvent,
  Watch,
  WatchEvent,
  WatchOptions,
  WatchPosition,
} from "./watch-requests.js";
import type { WatchBounds } from "./watcher.js";

export interface EventWatchDeps<V, K extends Key> extends InitialDeps {
  readonly codec: MessageCodec<V, K>;
  /** "": the default one. */
  readonly keyspace: string;
  /** Of the client: what a server may take beyond the progress interval. */
  readonly timeoutMs: number;
}

type Event<V, K extends Key> = WatchEvent<V, K> | KeyWatchEvent<K>;

const NO_BYTES = new Uint8Array(0);
const NO_KEYS = { prefix: NO_BYTES, start: Uint8Array.of(0), end: Uint8Array.of(0) };
const DEFAULT_PROGRESS_MS = 5_000;
const LEAST_PROGRESS_MS = 100;
const LONGEST_PROGRESS_MS = 3_600_000;
const DEFAULT_GIVE_UP_MS = 60_000;

export class EventWatch<V, K extends Key> implements Watch<Event<V, K>> {
  readonly #deps: EventWatchDeps<V, K>;
  readonly #options: WatchOptions;
  readonly #end = new AbortController();
  #taken: HistoryPlaces | undefined;
  readonly #events: AsyncGenerator<Event<V, K>, void>;

  constructor(deps: EventWatchDeps<V, K>, options: WatchOptions) {
    this.#deps = deps;
    this.#options = options;
    this.#events = this.#run();
  }

  get position(): WatchPosition {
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
    const request = watchRequest(this.#options, this.#deps.keyspace);
    const bounds = watchBounds(this.#options, request, this.#deps.timeoutMs);
    const from = checkPosition(this.#options.from);
    const { initial = false } = this.#options;
    if (typeof initial !== "boolean") throw new TypeError("initial is true or false");
    const { signal } = this.#end;
    const ends = new AbortController();
    const forget = [signal, bounds.signal].map(
      (one) => one && onAbort(one, () => ends.abort(one.reason)),
    );
    const places = new HistoryPlaces(from, nameOf(request));
    const untilEnd = { ...bounds, signal: ends.signal };
    let release: (() => void) | undefined;
    try {
      release = this.#deps.watcher.reserve();
      if (initial && from.length === 0) {
        for await (const changes of initialChanges(this.#deps, request, places, untilEnd)) {
          for (const change of changes) yield this.#event(change, request.keysOnly);
        }
      }
      // Only now is there a position: resuming from an earlier one would skip entries.
      const taken = places.copy();
      this.#taken = taken;
      const groups = this.#deps.watcher.groups(request, places, untilEnd);
      for await (const { changes, progress, keyspace, cluster } of groups) {
        taken.keyspace = keyspace;
        taken.cluster = cluster;
        for (const change of changes) {
          taken.begin(change);
          yield this.#event(change, request.keysOnly);
          taken.finish(change);
        }
        taken.reach(progress);
        if (changes.length === 0) yield { type: "progress", position: taken.position };
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    } finally {
      release?.();
      for (const one of forget) one?.();
    }
  }

  #event({ kind, entry, shard }: Change, keysOnly: boolean): Event<V, K> {
    if (entry === undefined) throw unknownChange();
    const { codec } = this.#deps;
    switch (kind) {
      case ChangeKind.PUT:
        return keysOnly
          ? { type: "put", shard, ...codec.keyEntry(entry) }
          : { type: "put", shard, ...codec.entry(entry) };
      case ChangeKind.DELETE:
      case ChangeKind.EXPIRE: {
        const { key, revision } = codec.keyEntry(entry);
        return { type: kind === ChangeKind.DELETE ? "delete" : "expire", shard, key, revision };
      }
      case ChangeKind.UNSPECIFIED:
      default:
        throw unknownChange();
    }
  }
}

/** @throws TypeError, RangeError */
export function watchRequest(options: WatchOptions, keyspace: string): Omit<WatchRequest, "from"> {
  const { keysOnly = false, progressIntervalMs = DEFAULT_PROGRESS_MS } = options;
  return {
    range: rangeOf(options),
    keyspace,
    progressIntervalMs: checkInteger(
      progressIntervalMs,
      "progressIntervalMs",
      LEAST_PROGRESS_MS,
      LONGEST_PROGRESS_MS,
    ),
    keysOnly,
  };
}

export function watchBounds(
  { giveUpAfterMs = DEFAULT_GIVE_UP_MS, signal }: WatchOptions,
  { progressIntervalMs }: Omit<WatchRequest, "from">,
  timeoutMs: number,
): WatchBounds {
  return {
    silenceMs: progressIntervalMs + timeoutMs,
    giveUpAfterMs:
      giveUpAfterMs === Number.POSITIVE_INFINITY
        ? giveUpAfterMs
        : checkTimeoutMs(giveUpAfterMs, "giveUpAfterMs"),
    signal,
  };
}

function rangeOf(options: WatchOptions): WatchRequest["range"] {
  const { key, prefix, start, end, gt, gte, lt, lte } = options;
  if (key === undefined) return toKeyRange(options) ?? NO_KEYS;
  if ([prefix, start, end, gt, gte, lt, lte].some((bound) => bound !== undefined)) {
    throw new TypeError("key goes without prefix, start and end, and without gt, gte, lt and lte");
  }
  const only = keyToBytes(key);
  // The next key in byte order.
  const behind = new Uint8Array(only.length + 1);
  behind.set(only);
  return { prefix: NO_BYTES, start: only, end: behind };
}

/** @throws TypeError, RangeError */
function checkPosition(from: WatchPosition = []): WatchPosition {
  if (!Array.isArray(from)) throw new TypeError("from is the position of a watch");
  return from.map(
    ({ shard, revision, changes = 0, keys, keyspace, cluster }: WatchPosition[number]) => ({
      shard: checkInteger(shard, "from: shard", 0, 2 ** 32 - 1),
      revision: checkInteger(revision, "from: revision", 0, Number.MAX_SAFE_INTEGER),
      changes: checkInteger(changes, "from: changes", 0, Number.MAX_SAFE_INTEGER),
      keys,
      cluster,
      keyspace:
        keyspace === undefined
          ? undefined
          : checkInteger(keyspace, "from: keyspace", 0, 2 ** 32 - 1),
    }),
  );
}

/** The same text for the same keys, and hardly ever for others. */
function nameOf({ range, keyspace }: Omit<WatchRequest, "from">): string {
  const bounds = [range?.prefix, range?.start, range?.end].map((bytes = NO_BYTES) =>
    Buffer.from(bytes).toString("hex"),
  );
  return tokenOf([keyspace, ...bounds].join("/")).toString(36);
}

function unknownChange(): ClientError {
  return new ClientError({
    code: "CLIENT_PROTOCOL",
    outcome: "not-applied",
    message: "the server tells of a change of a kind that this version does not know",
  });
}
