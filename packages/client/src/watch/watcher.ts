/**
 * Reads the frames of a watch. When a stream breaks, the next one begins where it ended, on any
 * node. A server that has failed, or misses its progress interval, is left for another.
 */
import { type BackoffBounds, equalJitterMs } from "@titan/platform";
import type { Change, ShardRevision, WatchRequest, WatchResponse } from "@titan/proto";
import { Attempts } from "../call/attempts.js";
import { CallLimiter } from "../call/call-limiter.js";
import type { Caller } from "../call/caller.js";
import { tracedStream } from "../call/interceptors.js";
import { READ } from "../call/natures.js";
import { type ClientError, isClientError, notApplied } from "../errors.js";
import { type CallScope, nothing } from "../retry/call-scope.js";
import type { HistoryPlaces } from "./history-places.js";

/** One frame of a watch: changes in order within each shard, or only progress. */
export interface ChangeGroup {
  readonly changes: readonly Change[];
  /** With `changes`, everything up to these revisions has been delivered. */
  readonly progress: readonly ShardRevision[];
  /** The keyspace's number, unless it is the default one. */
  readonly keyspace: number | undefined;
  readonly cluster: string | undefined;
}

/** What a watch asks for. Each of its streams adds the position to begin at. */
export type WatchSpec = Omit<WatchRequest, "from">;

export interface WatchBounds {
  /** A server that is silent for this long is left. */
  readonly silenceMs: number;
  /** The watch fails if all servers are silent for this long. */
  readonly giveUpAfterMs: number;
  readonly signal: AbortSignal | undefined;
  /** Called when a stream has failed and another one will be tried. */
  readonly onBreak?: (() => void) | undefined;
}

/** After this many tries to open a stream, the watch checks whether it has to give up. */
const TRIES = 10;
/** The back-off between two streams of one watch. */
const PAUSES: BackoffBounds = { baseMs: 20, maxMs: 1_000 };
const TRANSIENT = new Set(["CLIENT_UNAVAILABLE", "CLIENT_TIMEOUT", "CLIENT_OVERLOADED"]);

/** At most this many streams await their first frame. Thousands would hold each other up. */
const MAX_STARTING = 32;

/** The queue in which a client's watches wait to open a stream. */
interface StartQueue {
  readonly turns: CallLimiter;
  /** When a node last sent a frame to any of the client's watches. */
  heardAtMs: number;
}

/** Runs at most `maxConcurrentWatches` watches at a time. */
export class Watcher {
  readonly #caller: Caller;
  #open = 0;
  readonly #startQueue: StartQueue = {
    turns: new CallLimiter(MAX_STARTING, Number.POSITIVE_INFINITY),
    heardAtMs: Number.NEGATIVE_INFINITY,
  };

  constructor(caller: Caller) {
    this.#caller = caller;
  }

  /**
   * Counts a watch or mirror as open until the returned function is called, once.
   * @throws ClientError `CLIENT_OVERLOADED`
   */
  reserve(): () => void {
    if (this.#open >= this.#caller.options.maxConcurrentWatches) {
      const message = `${this.#open} watches are already open (maxConcurrentWatches)`;
      throw notApplied("CLIENT_OVERLOADED", message);
    }
    this.#open += 1;
    return () => {
      this.#open -= 1;
    };
  }

  /** Yields the changes after `places`, which it advances past each group before yielding it. */
  groups(
    request: WatchSpec,
    places: HistoryPlaces,
    bounds: WatchBounds,
  ): AsyncGenerator<ChangeGroup, never> {
    return tracedStream(this.#caller.options.interceptors, "watch", request, (traced) =>
      new WatchRun(this.#caller, this.#startQueue, traced, places, bounds).groups(),
    );
  }

  /**
   * The revision of each shard that includes every write acknowledged before the call.
   * @param places learns the cluster and keyspace, or requires them to be the ones it knows
   * @throws ClientError `CLIENT_COMPACTED` when they are others
   */
  async now(
    request: WatchSpec,
    places: HistoryPlaces,
    bounds: WatchBounds,
  ): Promise<readonly ShardRevision[]> {
    for await (const first of this.groups(request, places.withoutRevisions(), bounds)) {
      places.keyspace = first.keyspace;
      places.cluster = first.cluster;
      return first.progress;
    }
    throw new Error("assertion: a watch ends only by throwing");
  }

  /** Waits before the next try, longer with each failure in a row. */
  async backOff(failures: number, signal: AbortSignal | undefined): Promise<void> {
    const delayMs = equalJitterMs(this.#caller.context.random, failures, PAUSES);
    const scope = this.#caller.openScope({ signal });
    scope.disarm();
    try {
      await scope.sleep(delayMs);
    } catch {
      throw new Attempts(this.#caller.context, scope, READ).ended("pausing");
    } finally {
      scope.finish();
    }
  }
}

/** Whether the same read may succeed later, or at another node. */
export function isTransient(error: unknown): error is ClientError {
  return isClientError(error) && TRANSIENT.has(error.code);
}

/** One watch, over as many streams as it takes. */
class WatchRun {
  readonly #caller: Caller;
  readonly #startQueue: StartQueue;
  readonly #request: WatchSpec;
  /** The position after which the next stream begins. */
  readonly #places: HistoryPlaces;
  readonly #bounds: WatchBounds;
  #heardAtMs: number;
  /** How many streams in a row have delivered nothing. */
  #failures = 0;

  constructor(
    caller: Caller,
    startQueue: StartQueue,
    request: WatchSpec,
    places: HistoryPlaces,
    bounds: WatchBounds,
  ) {
    this.#caller = caller;
    this.#startQueue = startQueue;
    this.#request = request;
    this.#places = places;
    this.#bounds = bounds;
    this.#heardAtMs = caller.context.clock.monotonicMs();
  }

  async *groups(): AsyncGenerator<ChangeGroup, never> {
    const { clock, random } = this.#caller.context;
    const { signal } = this.#bounds;
    const scope = this.#caller.openScope({ signal });
    scope.disarm();
    try {
      for (;;) {
        let failure: ClientError | undefined;
        try {
          yield* this.#stream();
        } catch (error) {
          if (!isTransient(error)) throw error;
          failure = error;
        }
        if (clock.monotonicMs() - this.#heardAtMs >= this.#bounds.giveUpAfterMs) {
          throw (
            failure ?? notApplied("CLIENT_UNAVAILABLE", "the servers repeatedly ended the watch")
          );
        }
        this.#bounds.onBreak?.();
        this.#failures += 1;
        await scope.sleep(equalJitterMs(random, this.#failures, PAUSES)).catch(() => {
          throw new Attempts(this.#caller.context, scope, READ).ended("pausing");
        });
      }
    } finally {
      scope.close();
      scope.finish();
    }
  }

  /** Yields the frames of one stream, and returns when another stream should follow. */
  async *#stream(): AsyncGenerator<ChangeGroup, void> {
    const { silenceMs, signal } = this.#bounds;
    const { context } = this.#caller;
    const scope = this.#caller.openScope({ timeoutMs: silenceMs, signal });
    const attempts = new Attempts(context, scope, READ, { maxAttempts: TRIES });
    let frames: AsyncIterator<WatchResponse> | undefined;
    let isStarting = false;
    const endTurn = (): void => {
      if (isStarting) this.#startQueue.turns.release();
      isStarting = false;
    };
    try {
      await this.#turn(scope, attempts);
      isStarting = true;
      const route = await attempts.route();
      const { revisions: from, keyspace: keyspaceNumber } = this.#places;
      const request = { ...this.#request, from, keyspaceNumber };
      const repeats = this.#places.repeats();
      let hasLeft = false;
      scope.onSlow = () => {
        hasLeft ||= attempts.isOnUnfitNode;
        if (hasLeft) scope.close();
      };
      frames = route.connection.watch(request, scope.signal)[Symbol.asyncIterator]();
      for (;;) {
        scope.arm();
        let result: IteratorResult<WatchResponse>;
        try {
          result = await scope.race(frames.next());
        } catch (error) {
          if (hasLeft) return;
          if (scope.end?.kind === "timeout") {
            route.link.broke(route.connection, `no response for ${silenceMs} ms on a watch`);
          }
          // Recovering may wait, and the stream is already gone.
          if (scope.end === undefined) this.#bounds.onBreak?.();
          await attempts.recover(error, route);
          return;
        }
        // The reader's time does not count as silence of the server.
        scope.disarm();
        route.link.heard();
        if (result.done === true) return;
        this.#heardAtMs = context.clock.monotonicMs();
        this.#startQueue.heardAtMs = this.#heardAtMs;
        endTurn();
        this.#failures = 0;
        const { changes, progress, compacted, keyspaceNumber: keyspace, clusterId } = result.value;
        if (compacted !== undefined) throw compactedError(compacted.oldest);
        this.#places.cluster ??= clusterId;
        const { cluster } = this.#places;
        if (clusterId !== undefined && clusterId !== cluster) throw compactedError(progress);
        const fresh = changes.filter((change) => !repeats.has(change));
        for (const change of fresh) {
          this.#places.begin(change);
          this.#places.finish(change);
        }
        this.#places.reach(progress);
        if (!isDefault(request.keyspace)) this.#places.keyspace ??= keyspace;
        if (fresh.length === 0 && changes.length > 0) continue;
        yield { changes: fresh, progress, keyspace: this.#places.keyspace, cluster };
        this.#heardAtMs = context.clock.monotonicMs();
      }
    } finally {
      endTurn();
      // Closing the scope cancels the stream.
      scope.close();
      scope.finish();
      frames?.return?.().catch(nothing);
    }
  }

  /** Waits for this watch's turn to open a stream. */
  async #turn(scope: CallScope, attempts: Attempts): Promise<void> {
    if (this.#startQueue.turns.tryAcquire()) return;
    try {
      await this.#startQueue.turns.wait(scope.signal);
    } catch {
      throw attempts.ended("queued");
    } finally {
      // Nodes that answer the others are not silent.
      this.#heardAtMs = Math.max(this.#heardAtMs, this.#startQueue.heardAtMs);
    }
  }
}

/** The default keyspace is never dropped. */
export function isDefault(keyspace: string): boolean {
  return keyspace === "" || keyspace === "default";
}

function compactedError(oldest: readonly ShardRevision[]): ClientError {
  const shards = oldest.map(({ shard }) => shard).join(", ");
  const problem = `the history at the watch position has been compacted (shard ${shards})`;
  return notApplied(
    "CLIENT_COMPACTED",
    `${problem}: read the current state and start a new watch`,
    {
      metadata: { oldest: JSON.stringify(oldest, ["shard", "revision"]) },
    },
  );
}
