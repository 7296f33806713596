/** Events for people out of groups of changes, and the position up to which they have been taken. */
import { type Change, ChangeKind, type WatchRequest } from "@titan/proto";
import { tokenOf } from "@titan/ring";
import { ClientError } from "./errors.js";
import { HistoryPlaces } from "./history-places.js";
import { boundToBytes, type Key, keyToBytes } from "./keys.js";
import type { MessageCodec } from "./messages.js";
import { checkInteger, checkTimeoutMs } from "./options.js";
import { onAbort } from "./shared-abort.js";
import type {
  KeyWatchEvent,
  Watch,
  WatchEvent,
  WatchOptions,
  WatchPosition,
} from "./watch-requests.js";
import type { WatchBounds, Watcher } from "./watcher.js";

export interface EventWatchDeps<V, K extends Key> {
  readonly watcher: Watcher;
  readonly codec: MessageCodec<V, K>;
  /** "": the default one. */
  readonly keyspace: string;
  /** Of the client: what a server may take beyond the progress interval. */
  readonly timeoutMs: number;
}

type Event<V, K extends Key> = WatchEvent<V, K> | KeyWatchEvent<K>;

const NO_BYTES = new Uint8Array(0);
const DEFAULT_PROGRESS_MS = 5_000;
const LEAST_PROGRESS_MS = 100;
const LONGEST_PROGRESS_MS = 3_600_000;
const DEFAULT_GIVE_UP_MS = 60_000;

export class EventWatch<V, K extends Key> implements Watch<Event<V, K>> {
  private readonly end = new AbortController();
  private taken: HistoryPlaces | undefined;
  private readonly events: AsyncGenerator<Event<V, K>, void>;

  constructor(
    private readonly deps: EventWatchDeps<V, K>,
    private readonly options: WatchOptions,
  ) {
    this.events = this.run();
  }

  get position(): WatchPosition {
    return this.taken?.position ?? this.options.from ?? [];
  }

  next(): Promise<IteratorResult<Event<V, K>, void>> {
    return this.events.next();
  }

  /** Also ends a `next()` that waits. */
  return(): Promise<IteratorResult<Event<V, K>, void>> {
    this.end.abort();
    return this.events.return();
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return();
  }

  private async *run(): AsyncGenerator<Event<V, K>, void> {
    const request = watchRequest(this.options, this.deps.keyspace);
    const bounds = watchBounds(this.options, request, this.deps.timeoutMs);
    const { signal } = this.end;
    const ends = new AbortController();
    const forget = [signal, bounds.signal].map(
      (one) => one && onAbort(one, () => ends.abort(one.reason)),
    );
    const from = checkPosition(this.options.from);
    const keys = nameOf(request);
    const taken = new HistoryPlaces(from, keys);
    this.taken = taken;
    const groups = this.deps.watcher.groups(request, new HistoryPlaces(from, keys), {
      ...bounds,
      signal: ends.signal,
    });
    try {
      for await (const { changes, progress, keyspace, cluster } of groups) {
        taken.keyspace = keyspace;
        taken.cluster = cluster;
        for (const change of changes) {
          taken.begin(change);
          yield this.event(change, request.keysOnly);
          taken.finish(change);
        }
        taken.reach(progress);
        if (changes.length === 0) yield { type: "progress", position: taken.position };
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    } finally {
      for (const one of forget) one?.();
    }
  }

  private event({ kind, entry, shard }: Change, keysOnly: boolean): Event<V, K> {
    if (entry === undefined) throw unknownChange();
    const { codec } = this.deps;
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
function watchRequest(options: WatchOptions, keyspace: string): Omit<WatchRequest, "from"> {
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

function watchBounds(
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

function rangeOf({ key, prefix, start, end }: WatchOptions): WatchRequest["range"] {
  if (key === undefined) {
    return {
      prefix: prefix === undefined ? NO_BYTES : boundToBytes(prefix, "prefix"),
      start: start === undefined ? NO_BYTES : boundToBytes(start, "start"),
      end: end === undefined ? NO_BYTES : boundToBytes(end, "end"),
    };
  }
  if (prefix !== undefined || start !== undefined || end !== undefined) {
    throw new TypeError("key goes without prefix, start and end");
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
