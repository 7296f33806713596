/**
 * Multiplexes the watches of one connection over one stream. The stream is always read, and each
 * watch queues its own frames. The server sends a watch only as many bytes as the watch has
 * allowed, its *credit*. So a slow reader blocks no other, and its queue stays bounded.
 */

import { isError, nextTick, onAbort } from "@titan/platform";
import {
  type WatchManyRequest,
  type WatchManyResponse,
  type WatchRequest,
  WatchResponse,
} from "@titan/proto";
import { nothing } from "../model/call-scope.js";
import { traceparentOf } from "../model/interceptors.js";
import { type Clock, RpcFailure } from "../model/ports.js";
import { connectionLost } from "./failure-mapping.js";
import { ANSWER_TOO_LARGE } from "./grpc-internals.js";
import { failureOf } from "./pipeline.js";
import {
  CREDIT_BYTES,
  SHARED_CREDIT_BYTES,
  type SharedCredit,
  WatchCredit,
} from "./watch-credit.js";

export interface WatchStreamDeps {
  readonly clock: Pick<Clock, "monotonicMs">;
  /** Opens the stream. It fails with {@link RpcFailure}, or with anything once `signal` has fired. */
  open(
    requests: AsyncIterable<WatchManyRequest>,
    signal: AbortSignal,
  ): AsyncIterable<WatchManyResponse>;
  /** Throws the failure of one watch, after renewing credentials that were refused. */
  fail(failure: RpcFailure, signal: AbortSignal): Promise<never>;
}

type Result = IteratorResult<WatchResponse, undefined>;

/**
 * To a proxy the stream is one request, which nginx by default cuts off at 1 MiB. It takes no new
 * watches from `full` on, and ends at `max`, after which its watches resume on another.
 */
const REQUEST_BYTES = { full: 384 * 1024, max: 896 * 1024 } as const;
/** Allowances for the encoded size of a start without its keys, and of any other element. */
const START_BYTES = 192;
const ELEMENT_BYTES = 20;
/** nginx also ends a request whose body pauses for 60 s, so an empty one is sent this often. */
const QUIET_MS = 15_000;
const DONE: Result = { done: true, value: undefined };

/** One stream. It ends with its last watch, and must be replaced once it takes no more. */
export class WatchStream {
  /** Set if the watches of this connection need streams of their own. */
  isUnusable = false;
  readonly #deps: WatchStreamDeps;
  readonly #watches = new Map<number, CarriedWatch>();
  readonly #end = new AbortController();
  readonly #sharedCredit: SharedCredit;
  #lastId = 0;
  #unsent: WatchManyRequest | undefined;
  #requestBytes = 0;
  #sentAtMs = 0;
  #wake: () => void = nothing;

  constructor(deps: WatchStreamDeps) {
    this.#deps = deps;
    this.#sharedCredit = { clock: deps.clock, freeBytes: SHARED_CREDIT_BYTES };
  }

  get takesWatches(): boolean {
    return !this.#end.signal.aborted && this.#requestBytes < REQUEST_BYTES.full;
  }

  /** The iteration ends without an error if the watch should be resumed. */
  watch(request: WatchRequest, signal: AbortSignal): AsyncIterable<WatchResponse> {
    const id = (this.#lastId += 1);
    const watch = new CarriedWatch(signal, new WatchCredit(this.#sharedCredit), {
      credit: (bytes) => this.#send(ELEMENT_BYTES)?.credits.push({ id, bytes }),
      cancel: () => this.#cancel(id),
    });
    if (signal.aborted) return watch;
    if (this.#watches.set(id, watch).size === 1) void this.#read();
    const start = { id, request, creditBytes: CREDIT_BYTES, traceparent: traceparentOf(request) };
    this.#send(bytesOfStart(request))?.starts.push(start);
    return watch;
  }

  #cancel(id: number): void {
    if (!this.#remove(id)) return;
    const starts = this.#unsent?.starts ?? [];
    const at = starts.findIndex((start) => start.id === id);
    if (at >= 0) starts.splice(at, 1);
    else this.#send(ELEMENT_BYTES)?.cancels.push({ id });
  }

  #remove(id: number): boolean {
    if (!this.#watches.delete(id)) return false;
    if (this.#watches.size === 0) this.#close(nothing);
    return true;
  }

  /**
   * @returns this tick's request, to which the caller adds about `bytes`; undefined if the stream
   *   has ended
   */
  #send(bytes: number): WatchManyRequest | undefined {
    this.#requestBytes += bytes;
    if (this.#requestBytes >= REQUEST_BYTES.max) this.#close((watch) => watch.end());
    if (this.#end.signal.aborted) return undefined;
    if (this.#unsent === undefined) nextTick(() => this.#wake());
    return (this.#unsent ??= { cancels: [], starts: [], credits: [] });
  }

  async *#requests(): AsyncGenerator<WatchManyRequest, void> {
    while (!this.#end.signal.aborted) {
      const request = this.#unsent;
      if (request === undefined) {
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
        });
        continue;
      }
      this.#unsent = undefined;
      this.#sentAtMs = this.#deps.clock.monotonicMs();
      yield request;
    }
  }

  async #read(): Promise<void> {
    const deps = this.#deps;
    try {
      for await (const response of deps.open(this.#requests(), this.#end.signal)) {
        this.#deliver(response);
        if (deps.clock.monotonicMs() - this.#sentAtMs >= QUIET_MS) this.#send(ELEMENT_BYTES);
      }
      throw connectionLost("the server ended the stream");
    } catch (error) {
      const failure = error instanceof RpcFailure ? error : undefined;
      // Only the watch whose frame is too large should fail.
      const isTooLarge = ANSWER_TOO_LARGE.test(failure?.message ?? "");
      this.isUnusable = isTooLarge;
      const fail = isTooLarge ? undefined : () => Promise.reject(toError(error));
      this.#close((watch) => watch.end(fail));
    }
  }

  #deliver({ frames, deliveries, ends }: WatchManyResponse): void {
    for (const { id, frame } of deliveries) {
      const bytes = frames[frame];
      if (bytes === undefined)
        throw new Error("the server referred to a frame that it has not sent");
      this.#watches.get(id)?.push(bytes);
    }
    for (const { id, failure } of ends) {
      const watch = this.#watches.get(id);
      watch?.end(failure && (() => this.#deps.fail(failureOf(failure), watch.signal)));
      this.#remove(id);
    }
  }

  #close(settle: (watch: CarriedWatch) => void): void {
    const watches = [...this.#watches.values()];
    this.#watches.clear();
    this.#end.abort();
    this.#wake();
    for (const watch of watches) settle(watch);
  }
}

interface WatchControl {
  credit(bytes: number): void;
  cancel(): void;
}

/** The frames of one watch, for one reader that awaits each before it asks for the next. */
class CarriedWatch implements AsyncIterableIterator<WatchResponse> {
  readonly #credit: WatchCredit;
  readonly #control: WatchControl;
  readonly #unlisten: () => void;
  #queue: Uint8Array[] = [];
  /** What follows the queued frames, once the stream carries no more of them. */
  #afterwards: (() => Promise<Result>) | undefined;
  #reader: ((result: Result | Promise<Result>) => void) | undefined;

  constructor(
    readonly signal: AbortSignal,
    credit: WatchCredit,
    control: WatchControl,
  ) {
    this.#credit = credit;
    this.#control = control;
    // The reader may never ask for the next frame, so the signal has to end the watch too.
    this.#unlisten = onAbort(signal, () =>
      this.#cancel(() => Promise.reject(signal.reason as Error)),
    );
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  next(): Promise<Result> {
    const frame = this.#queue.shift();
    if (frame !== undefined) return Promise.resolve(this.#take(frame));
    if (this.#afterwards !== undefined) return this.#afterwards();
    this.#credit.onWait();
    return new Promise((resolve) => {
      this.#reader = resolve;
    });
  }

  return(): Promise<Result> {
    this.#unlisten();
    this.#cancel();
    return Promise.resolve(DONE);
  }

  /**
   * Copies the frame, since readers may change the bytes that they get. A queued frame stays out of
   * the buffer pool, of which it would keep a whole slab alive.
   */
  push(frame: Uint8Array): void {
    const reader = this.#reader;
    this.#reader = undefined;
    if (reader === undefined) this.#queue.push(new Uint8Array(frame));
    else reader(this.#take(Buffer.from(frame)));
  }

  /** @param afterwards by default the iteration is done */
  end(afterwards: () => Promise<Result> = () => Promise.resolve(DONE)): void {
    this.#credit.release();
    this.#afterwards = afterwards;
    this.#reader?.(afterwards());
    this.#reader = undefined;
  }

  #cancel(afterwards?: () => Promise<Result>): void {
    this.#queue = [];
    this.#control.cancel();
    this.end(afterwards);
  }

  #take(frame: Uint8Array): Result | Promise<never> {
    const bytes = this.#credit.onRead(frame.length);
    if (bytes > 0) this.#control.credit(bytes);
    try {
      return { done: false, value: WatchResponse.decode(frame) };
    } catch (error) {
      return Promise.reject(toError(error));
    }
  }
}

function bytesOfStart({ range, from }: WatchRequest): number {
  const keyBytes = range ? range.prefix.length + range.start.length + range.end.length : 0;
  return START_BYTES + keyBytes + ELEMENT_BYTES * from.length;
}

function toError(thrown: unknown): Error {
  return isError(thrown) ? thrown : new Error(String(thrown));
}
