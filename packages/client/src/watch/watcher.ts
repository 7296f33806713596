/**
 * Watches: groups of changes out of streams, with the seams hidden.
 *
 * A stream that breaks is followed by one that begins where it ended, on whichever node: nothing is left out and nothing
 * comes twice. A server says something at least once in the progress interval. One that does not, although its connection
 * stands, is left for another.
 */
import type { Change, ShardRevision, WatchRequest, WatchResponse } from "@titan/proto";
import { Attempts } from "../call/attempts.js";
import { type BackoffBounds, equalJitterMs } from "../call/backoff.js";
import { CallLimiter } from "../call/call-limiter.js";
import { type CallScope, nothing } from "../call/call-scope.js";
import { type Caller, READ } from "../call/caller.js";
import { tracedStream } from "../call/interceptors.js";
import { type ClientError, isClientError, notApplied } from "../errors.js";
import type { HistoryPlaces } from "./history-places.js";

/** Changes, in order within each shard, or only how far all has been told. */
export interface ChangeGroup {
  readonly changes: readonly Change[];
  /** Everything up to these revisions has been told, with `changes`. */
  readonly progress: readonly ShardRevision[];
  /** Number of the keyspace, where it has to be known. */
  readonly keyspace: number | undefined;
  /** Id of the cluster, where its servers tell it. */
  readonly cluster: string | undefined;
}

/** What a watch asks for. Each of its streams adds the position to begin at. */
export type WatchSpec = Omit<WatchRequest, "from">;

export interface WatchBounds {
  /** Milliseconds without a word from one server. */
  readonly silenceMs: number;
  /** Milliseconds without a word from any. */
  readonly giveUpAfterMs: number;
  readonly signal: AbortSignal | undefined;
  /** Called when a stream has failed and another one will be tried. */
  readonly onBreak?: (() => void) | undefined;
}

/** Of one stream; then it is seen whether the watch has to give up. */
const TRIES = 10;
/** Between two streams of one watch. */
const PAUSES: BackoffBounds = { baseMs: 20, maxMs: 1_000 };
/** Failures that pass by themselves, or do elsewhere. */
const TRANSIENT = new Set(["CLIENT_UNAVAILABLE", "CLIENT_TIMEOUT", "CLIENT_OVERLOADED"]);

/** Streams of a client that have been opened and not been answered. Thousands at once would only hold each other up. */
const MOST_STARTING = 32;

/** What the watches of a client share while they begin. */
interface StartQueue {
  readonly turns: CallLimiter;
  /** When a node last answered one of them. */
  heardAtMs: number;
}

/** Opens at most so many watches at a time. */
export class Watcher {
  readonly #caller: Caller;
  #open = 0;
  readonly #startQueue: StartQueue = {
    turns: new CallLimiter(MOST_STARTING, Number.POSITIVE_INFINITY),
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
      const message = `${this.#open} watches are open already (maxConcurrentWatches)`;
      throw notApplied("CLIENT_OVERLOADED", message);
    }
    this.#open += 1;
    return () => {
      this.#open -= 1;
    };
  }

  /**
   * What happens from `places` on; goes on until it is left.
   * @param places advanced past each group before it is yielded
   */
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
  /** What the next stream begins behind. */
  readonly #places: HistoryPlaces;
  readonly #bounds: WatchBounds;
  #heardAtMs: number;
  /** Streams in a row that told nothing. */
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
            failure ?? notApplied("CLIENT_UNAVAILABLE", "the servers end the watch again and again")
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

  /** What one stream tells. Returns when another one is to follow. */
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
      frames = route.connection.watch(request, scope.signal)[Symbol.asyncIterator]();
      for (;;) {
        scope.arm();
        let result: IteratorResult<WatchResponse>;
        try {
          result = await scope.race(frames.next());
        } catch (error) {
          if (scope.end?.kind === "timeout") {
            route.link.broke(route.connection, `silent for ${silenceMs} ms on a watch`);
          }
          // Recovering may wait, and the stream is already gone.
          if (scope.end === undefined) this.#bounds.onBreak?.();
          await attempts.recover(error, route);
          return;
        }
        // The time that the reader takes is its own.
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
      // Takes the stream down, wherever it is.
      scope.close();
      scope.finish();
      frames?.return?.().catch(nothing);
    }
  }

  /** Resolves when it may begin. */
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
function isDefault(keyspace: string): boolean {
  return keyspace === "" || keyspace === "default";
}

function compactedError(oldest: readonly ShardRevision[]): ClientError {
  const shards = oldest.map(({ shard }) => shard).join(", ");
  const problem = `the history behind the watch's position is gone (shard ${shards})`;
  return notApplied("CLIENT_COMPACTED", `${problem}: read what there is, and watch from now on`, {
    metadata: { oldest: JSON.stringify(oldest, ["shard", "revision"]) },
  });
}
