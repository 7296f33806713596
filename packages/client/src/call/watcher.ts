/**
 * Reads the *frames* (response messages) of a watch. When a stream breaks, it opens a new one at the
 * same position, on any node. It also switches nodes when a server fails or misses its progress
 * interval.
 *
 * Only `MAX_STARTING` streams of a client may be starting at once. A stream holds such a *turn* until
 * its first frame arrives.
 */
import { type BackoffBounds, equalJitterMs } from "@titan/platform";
import type { Change, ShardRevision, WatchRequest, WatchResponse } from "@titan/proto";
import { type CallScope, nothing, takesScopes } from "../model/call-scope.js";
import { type ClientError, isClientError, notApplied } from "../model/errors.js";
import { tracedStream } from "../model/interceptors.js";
import type { Route } from "../routing/endpoint-pool.js";
import { Attempts } from "./attempts.js";
import { CallLimiter } from "./call-limiter.js";
import type { Caller } from "./caller.js";
import type { HistoryPlaces, Repeats } from "./history-places.js";
import { READ } from "./retry-policies.js";

/** A delay shorter than this may be a mere pause of the server, such as a garbage collection. */
const BRIEF_SILENCE_MS = 250;
const DEFAULT_KEYSPACE_NUMBER = 1;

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
  /** The watch switches to another server if its server is silent for this long. */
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
   * Counts a watch or mirror as open until the returned function is called, which must happen only
   * once.
   * @param servesCollection whether the watch serves live queries or a worker. These would wait
   *   silently at the limit, so they count only if the program has set the limit itself. The node
   *   limits them in any case.
   * @throws ClientError `CLIENT_OVERLOADED`
   */
  reserve(servesCollection: boolean = false): () => void {
    if (servesCollection && this.#caller.options.countsAllWatches !== true) return nothing;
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
   * Returns each shard's current revision, which includes every write acknowledged before the call.
   * @param places records the cluster and keyspace, or checks them if it already has them
   * @throws ClientError `CLIENT_COMPACTED` if they differ from the recorded ones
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
  /** The changes that the current stream will send again. */
  #repeats: Repeats;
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
    this.#repeats = places.repeats();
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
        const stream = new WatchAttempt(this.#caller, this.#startQueue, this.#bounds);
        // Each further generator or async function in this loop would add to every event's cost.
        try {
          await this.#open(stream);
          for (;;) {
            let result: IteratorResult<WatchResponse>;
            try {
              result = await stream.next();
            } catch (error) {
              await stream.recover(error);
              break;
            }
            stream.heard();
            if (result.done === true) break;
            const group = this.#groupOf(result.value, this.#repeats);
            if (group === undefined) continue;
            yield group;
            this.#heardAtMs = clock.monotonicMs();
          }
        } catch (error) {
          if (!isTransient(error)) throw error;
          failure = error;
        } finally {
          stream.close();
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

  async #open(stream: WatchAttempt): Promise<void> {
    if (!stream.tryTurn()) {
      try {
        await stream.waitForTurn();
      } finally {
        // Time spent in the queue does not count as silence if other watches received frames meanwhile.
        this.#heardAtMs = Math.max(this.#heardAtMs, this.#startQueue.heardAtMs);
      }
    }
    await stream.open(() => this.#restart());
  }

  /** Makes the request for a stream that begins at the current position. */
  #restart(): WatchRequest {
    const { revisions: from, keyspace: keyspaceNumber } = this.#places;
    this.#repeats = this.#places.repeats();
    return { ...this.#request, from, keyspaceNumber: keyspaceNumber ?? this.#impliedKeyspace() };
  }

  /**
   * A position learns its cluster and its keyspace together, and omits only the default keyspace.
   * A watch of another keyspace states that origin, so that the server refuses the position.
   */
  #impliedKeyspace(): number | undefined {
    const isForeign = this.#places.cluster !== undefined && !isDefault(this.#request.keyspace);
    return isForeign ? DEFAULT_KEYSPACE_NUMBER : undefined;
  }

  /** Moves the position past a frame. @returns undefined if all its changes were delivered before */
  #groupOf(frame: WatchResponse, repeats: Repeats): ChangeGroup | undefined {
    const places = this.#places;
    this.#heardAtMs = this.#caller.context.clock.monotonicMs();
    this.#startQueue.heardAtMs = this.#heardAtMs;
    this.#failures = 0;
    const { changes, progress, compacted, keyspaceNumber, clusterId } = frame;
    if (compacted !== undefined) throw compactedError(compacted.oldest);
    places.cluster ??= clusterId;
    const { cluster } = places;
    if (clusterId !== undefined && clusterId !== cluster) throw compactedError(progress);
    const fresh = repeats.without(changes);
    for (const change of fresh) {
      places.begin(change);
      places.finish(change);
    }
    places.reach(progress);
    if (!isDefault(this.#request.keyspace)) places.keyspace ??= keyspaceNumber;
    if (fresh.length === 0 && changes.length > 0) return undefined;
    return { changes: fresh, progress, keyspace: places.keyspace, cluster };
  }
}

/** One stream of a watch, from its wait for a turn until it is closed. */
class WatchAttempt {
  readonly #turns: CallLimiter;
  readonly #bounds: WatchBounds;
  readonly #scope: CallScope;
  readonly #attempts: Attempts;
  readonly #routes: Caller["context"]["routes"];
  readonly #timeoutMs: number;
  #open: { readonly route: Route; readonly frames: AsyncIterator<WatchResponse> } | undefined;
  #hasTurn = false;
  #hasLeft = false;

  constructor(caller: Caller, { turns }: StartQueue, bounds: WatchBounds) {
    this.#turns = turns;
    this.#routes = caller.context.routes;
    this.#timeoutMs = caller.options.timeoutMs;
    this.#bounds = bounds;
    this.#scope = caller.openScope({ timeoutMs: bounds.silenceMs, signal: bounds.signal });
    this.#attempts = new Attempts(caller.context, this.#scope, READ, { maxAttempts: TRIES });
  }

  tryTurn(): boolean {
    this.#hasTurn = this.#turns.tryAcquire();
    return this.#hasTurn;
  }

  async waitForTurn(): Promise<void> {
    try {
      await this.#turns.wait(this.#scope.signal);
    } catch {
      throw this.#attempts.ended("queued");
    }
    this.#hasTurn = true;
  }

  async open(restart: () => WatchRequest): Promise<void> {
    const scope = this.#scope;
    const route = await this.#attempts.route();
    scope.onSlow = () => {
      this.#hasLeft ||= this.#attempts.isOnUnfitNode;
      if (this.#hasLeft) scope.close();
    };
    const frames = route.connection.watch(restart(), scope.signal, restart)[Symbol.asyncIterator]();
    this.#open = { route, frames };
  }

  /** Waits for the next frame. The caller must then call `heard`, or `recover` if this fails. */
  next(): Promise<IteratorResult<WatchResponse>> {
    const { route, frames } = this.#opened;
    const scope = this.#scope;
    if (scope.end !== undefined) return Promise.reject(scope.end);
    scope.arm();
    // This package's own connections fail as soon as the signal fires.
    return takesScopes(route.connection) ? frames.next() : scope.race(frames.next());
  }

  heard(): void {
    // The reader's time does not count as silence of the server.
    this.#scope.disarm();
    const { link } = this.#opened.route;
    link.heard();
    // A node that is cut off still sends progress, so only the polls of an active client notice it.
    if (!link.isBalanced) this.#routes.touch();
    this.#endTurn();
  }

  /** Resolves when another stream should follow. */
  async recover(error: unknown): Promise<void> {
    if (this.#hasLeft) return;
    const { route } = this.#opened;
    const { end } = this.#scope;
    // The first frame should arrive at once, and later ones only after the progress interval.
    const lateMs = this.#hasTurn ? this.#bounds.silenceMs : this.#timeoutMs;
    if (end?.kind === "timeout" && lateMs >= BRIEF_SILENCE_MS) {
      route.link.broke(route.connection, `no response for ${this.#bounds.silenceMs} ms on a watch`);
    }
    // Report the break now, since the stream is already gone and recovering may take a while.
    if (end === undefined) this.#bounds.onBreak?.();
    await this.#attempts.recover(error, route);
  }

  close(): void {
    this.#endTurn();
    // Closing the scope cancels the stream.
    this.#scope.close();
    this.#scope.finish();
    this.#open?.frames.return?.().catch(nothing);
  }

  get #opened() {
    if (this.#open === undefined) throw new Error("assertion: a stream is opened first");
    return this.#open;
  }

  #endTurn(): void {
    if (this.#hasTurn) this.#turns.release();
    this.#hasTurn = false;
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
