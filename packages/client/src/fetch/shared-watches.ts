/**
 * Carries all watches of a client on one request, since a browser opens only six connections to a
 * server without HTTP/2. A request cannot be added to once it is sent. So when the set of watches
 * changes, the request is replaced by one that starts each watch at its reader's position.
 *
 * There is no flow control either. A watch whose reader falls behind is left out until that has
 * caught up, so its queue stays bounded and it holds up nobody else.
 */

import { captureContext, type InContext, onAbort, throwIfAborted } from "@titan/platform";
import {
  type WatchManyRequest,
  type WatchManyResponse,
  type WatchRequest,
  WatchResponse,
} from "@titan/proto";
import { nothing } from "../model/call-scope.js";
import { traceparentOf } from "../model/interceptors.js";
import { type Clock, RpcFailure } from "../model/ports.js";
import { connectionLost } from "../transport/failure-mapping.js";
import { ANSWER_TOO_LARGE } from "../transport/grpc-internals.js";
import type { BearerToken } from "./bearer-token.js";
import { innerFailure } from "./failures.js";

interface SharedWatchesDeps {
  readonly clock: Clock;
  readonly token: BearerToken;
  open(request: WatchManyRequest, signal: AbortSignal): AsyncIterable<WatchManyResponse>;
}

/** A watch queues this much, and one frame more. */
const QUEUE_BYTES = 1024 * 1024;
/** A request is not replaced before all its watches have begun, unless that takes this long. */
const BEGIN_MS = 1_000;
const RECHECK_MS = 10;
/** A watch that has ended stays open on the server this long, since another often follows. */
const LINGER_MS = 1_000;

class Watch {
  queue: Uint8Array[] = [];
  queuedBytes = 0;
  /** Whether it is left out until its queue is empty. */
  isBehind = false;
  /** What follows the queued frames, once there will be no more. */
  afterwards: (() => Promise<void>) | undefined;
  wake: () => void = nothing;

  constructor(
    readonly restart: () => WatchRequest,
    readonly signal: AbortSignal,
  ) {}
}

interface Stream {
  readonly end: AbortController;
  readonly openedAtMs: number;
  /** The watches that take its frames, by id. */
  readonly watches: Map<number, Watch>;
  readonly unheard: Set<Watch>;
}

export class SharedWatches {
  /** False once a frame has been too large, after which each watch needs a request of its own. */
  isUsable = true;
  readonly #deps: SharedWatchesDeps;
  readonly #watches = new Set<Watch>();
  /** The request belongs to the client, and not to the watch whose start or end has replaced it. */
  readonly #inClientContext: InContext = captureContext();
  #stream: Stream | undefined;
  #timer: { readonly atMs: number; readonly cancel: () => void } | undefined;

  constructor(deps: SharedWatchesDeps) {
    this.#deps = deps;
  }

  /** The iteration ends without an error if the watch should be resumed. */
  async *watch(restart: () => WatchRequest, signal: AbortSignal): AsyncGenerator<WatchResponse> {
    const watch = new Watch(restart, signal);
    this.#watches.add(watch);
    this.#replaceIn(0);
    // The reader may never ask for the next frame, so the signal has to end the watch too.
    const unlisten = onAbort(signal, () => this.#remove(watch));
    try {
      for (;;) {
        throwIfAborted(signal);
        const frame = watch.queue.shift();
        if (frame !== undefined) {
          watch.queuedBytes -= frame.length;
          yield WatchResponse.decode(frame);
          continue;
        }
        if (watch.afterwards !== undefined) return await watch.afterwards();
        if (watch.isBehind) this.#replaceIn(0);
        watch.isBehind = false;
        await new Promise<void>((resolve) => {
          watch.wake = resolve;
        });
      }
    } finally {
      unlisten();
      this.#remove(watch);
    }
  }

  #remove(watch: Watch): void {
    watch.wake();
    if (!this.#watches.delete(watch)) return;
    this.#stream?.unheard.delete(watch);
    if (this.#watches.size > 0) {
      if (watch.afterwards === undefined) this.#replaceIn(LINGER_MS);
      return;
    }
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#stream?.end.abort();
    this.#stream = undefined;
  }

  #end(watch: Watch, afterwards: () => Promise<void> = () => Promise.resolve()): void {
    watch.afterwards = afterwards;
    this.#remove(watch);
  }

  /**
   * Schedules the replacement of the request. Even without a delay it uses a timer, so that each
   * reader first advances its position past the frames that it has taken.
   */
  #replaceIn(delayMs: number): void {
    const { clock } = this.#deps;
    const atMs = clock.monotonicMs() + delayMs;
    if (this.#timer !== undefined && this.#timer.atMs <= atMs) return;
    this.#timer?.cancel();
    const replace = (): void => this.#inClientContext(() => this.#replace());
    this.#timer = { atMs, cancel: clock.schedule(delayMs, replace) };
  }

  #replace(): void {
    this.#timer = undefined;
    const nowMs = this.#deps.clock.monotonicMs();
    const old = this.#stream;
    if (old !== undefined && old.unheard.size > 0 && nowMs - old.openedAtMs < BEGIN_MS) {
      return this.#replaceIn(RECHECK_MS);
    }
    old?.end.abort();
    this.#stream = undefined;
    const due = [...this.#watches].filter(({ isBehind }) => !isBehind);
    if (due.length === 0) return;
    const starts = due.map((watch, at) => {
      watch.queue = [];
      watch.queuedBytes = 0;
      const request = watch.restart();
      return { id: at + 1, request, creditBytes: 0, traceparent: traceparentOf(request) };
    });
    const watches = new Map(due.map((watch, at) => [at + 1, watch]));
    this.#stream = {
      end: new AbortController(),
      openedAtMs: nowMs,
      watches,
      unheard: new Set(due),
    };
    void this.#read(this.#stream, { starts, cancels: [], credits: [] });
  }

  async #read(stream: Stream, request: WatchManyRequest): Promise<void> {
    const { signal } = stream.end;
    const sent = this.#deps.token.authorization;
    try {
      for await (const response of this.#deps.open(request, signal)) {
        throwIfAborted(signal);
        this.#deliver(stream, response, sent);
      }
      throw connectionLost("the server ended the stream");
    } catch (error) {
      if (signal.aborted) return;
      this.#stream = undefined;
      // Only the watch whose frame is too large should fail.
      const needsOwn = error instanceof RpcFailure && ANSWER_TOO_LARGE.test(error.message);
      if (needsOwn) this.isUsable = false;
      const fail = async (): Promise<void> => {
        throw error;
      };
      for (const watch of stream.watches.values()) this.#end(watch, needsOwn ? undefined : fail);
    }
  }

  #deliver(stream: Stream, response: WatchManyResponse, sent: string | undefined): void {
    for (const { id, frame } of response.deliveries) {
      const [watch, bytes] = [stream.watches.get(id), response.frames[frame]];
      if (bytes === undefined)
        throw connectionLost("the server referred to a frame that it has not sent");
      if (watch === undefined || !this.#watches.has(watch)) continue;
      stream.unheard.delete(watch);
      if (watch.queuedBytes >= QUEUE_BYTES) {
        watch.isBehind = true;
        stream.watches.delete(id);
        this.#replaceIn(0);
        continue;
      }
      // Each watch gets a copy, since readers may change their bytes.
      watch.queue.push(bytes.slice());
      watch.queuedBytes += bytes.length;
      watch.wake();
    }
    for (const { id, failure } of response.ends) {
      const watch = stream.watches.get(id);
      if (watch === undefined) continue;
      stream.watches.delete(id);
      const { token } = this.#deps;
      this.#end(watch, failure && (() => token.fail(innerFailure(failure), sent, watch.signal)));
    }
  }
}
