/**
 * WatchService multiplexes many watches on one stream. They are served round-robin, one frame each,
 * and those without flow-control credit are skipped. Unsent changes stay with their watches, so the
 * stream itself queues no frames.
 */

import { yieldToEventLoop } from "@titan/platform";
import type { WatchEnd, WatchManyRequest, WatchManyResponse, WatchStart } from "@titan/proto";
import { PUBLIC_CALL } from "../../calls/rpc/call-definition.js";
import {
  type Caller,
  type Calls,
  checkForm,
  type ServiceHandlers,
  type StreamOutlet,
} from "../../calls/rpc/calls.js";
import type { Shards } from "../../calls/rpc/kv-calls.js";
import {
  MultiplexedWatch,
  type WatchCarrier,
  type WatchDeps,
} from "../../calls/rpc/multiplexed-watch.js";
import type { RpcErrors } from "../../calls/rpc/rpc-error.js";
import { FrameEncoder, WatchFrames } from "../../calls/rpc/watch-frames.js";
import { invalidField } from "../../model/kv/kv-error.js";
import { toCallFailure } from "./grpc-status.js";

/** A response takes no further frame once it has this many bytes. */
const RESPONSE_BYTES = 128 * 1024;
const MAX_DELIVERIES = 4096;
/** The estimated sizes of a delivery, which assigns a frame to a watch, and of a watch's end notice. */
const DELIVERY_BYTES = 16;
const END_BYTES = 512;
/** Reading of requests pauses while this many watches are starting, or `MAX_ENDS` ends are unsent. */
const MAX_STARTING = 64;
const MAX_ENDS = 256;
const CANCELLED = new DOMException("the client has cancelled the watch", "AbortError");

interface WatchServiceDeps extends Omit<WatchDeps, "open"> {
  readonly calls: Calls;
  readonly errors: Pick<RpcErrors, "describe">;
}

/** @param frameBytes a frame takes no further change once it has this size */
export function createWatchService(
  shards: () => Shards,
  given: WatchServiceDeps,
  frameBytes: number,
): ServiceHandlers<"watch"> {
  const deps: WatchStreamDeps = {
    ...given,
    encoder: new FrameEncoder(() => shards().clusterClock.nowMs()),
    open: (request, memory) => new WatchFrames(shards(), request, frameBytes, memory),
  };
  return {
    // Each watch of the stream is authorized separately.
    watchMany: deps.calls.duplex(PUBLIC_CALL, (requests, signal, caller, { outlet }) =>
      new WatchStream(deps, caller, outlet).serve(requests, signal),
    ),
  };
}

interface WatchStreamDeps extends WatchServiceDeps, Pick<WatchDeps, "open"> {
  readonly encoder: FrameEncoder;
}

class WatchStream implements WatchCarrier {
  readonly caller: Caller;
  readonly #deps: WatchStreamDeps;
  readonly #outlet: StreamOutlet | undefined;
  readonly #watches = new Map<number, MultiplexedWatch>();
  /** The watches that may have a frame, in the order of their turns. */
  #queue: MultiplexedWatch[] = [];
  #ends: WatchEnd[] = [];
  #starting = 0;
  #isReadToEnd = false;
  #isClosed = false;
  #failure: { readonly error: unknown } | undefined;
  #wake: () => void = () => undefined;
  #onRoom: () => void = () => undefined;

  constructor(deps: WatchStreamDeps, caller: Caller, outlet: StreamOutlet | undefined) {
    this.#deps = deps;
    this.caller = caller;
    this.#outlet = outlet;
  }

  /** Serves the stream. It throws when the node stops, so that the client resumes on another node. */
  async *serve(
    requests: AsyncIterable<WatchManyRequest>,
    signal: AbortSignal,
  ): AsyncGenerator<WatchManyResponse, void, undefined> {
    const { stopping } = this.#deps.calls;
    // Close from a listener, because this generator stays suspended while the client does not read.
    const close = (): void => this.#close(signal.aborted ? CANCELLED : stopping.reason);
    for (const one of [signal, stopping]) one.addEventListener("abort", close);
    this.#read(requests).catch((error: unknown) => this.#close(signal.aborted ? CANCELLED : error));
    try {
      for (;;) {
        for (const one of [signal, stopping]) one.throwIfAborted();
        if (this.#failure !== undefined) throw this.#failure.error;
        if (this.#queue.length > 0 || this.#ends.length > 0) yield* this.#respond();
        else if (this.#isReadToEnd && this.#watches.size === 0) return;
        else await this.#sleep();
      }
    } finally {
      this.#close(CANCELLED);
      for (const one of [signal, stopping]) one.removeEventListener("abort", close);
    }
  }

  onNews(watch: MultiplexedWatch): void {
    if (watch.isQueued) return;
    watch.isQueued = true;
    if (this.#queue.push(watch) === 1) this.#wake();
  }

  onEnd({ id }: MultiplexedWatch, error: unknown): void {
    this.#watches.delete(id);
    if (error !== CANCELLED && !this.#isClosed) {
      const failure = error === undefined ? undefined : this.#deps.errors.describe(error, "read");
      this.#ends.push({ id, failure: failure && toCallFailure(failure) });
    }
    this.#wake();
  }

  async #read(requests: AsyncIterable<WatchManyRequest>): Promise<void> {
    for await (const request of requests) {
      checkForm(request);
      for (const { id } of request.cancels) this.#watches.get(id)?.end(CANCELLED);
      for (const start of request.starts) {
        while (this.#isFull && !this.#isClosed) {
          await new Promise<void>((resolve) => {
            this.#onRoom = resolve;
          });
        }
        if (this.#isClosed) return;
        this.#begin(start);
      }
      for (const { id, bytes } of request.credits) this.#watches.get(id)?.addCredit(bytes);
    }
    this.#isReadToEnd = true;
    this.#wake();
  }

  get #isFull(): boolean {
    // A client that does not read leaves its cancelled watches in the queue.
    const isClogged = this.#queue.length - this.#watches.size >= MAX_ENDS;
    return isClogged || this.#starting >= MAX_STARTING || this.#ends.length >= MAX_ENDS;
  }

  #begin(start: WatchStart): void {
    if (this.#watches.has(start.id))
      throw invalidField("starts.id", "is already used by an open watch");
    const watch = new MultiplexedWatch(this.#deps, this, start);
    this.#watches.set(start.id, watch);
    this.#starting += 1;
    void watch.begin().then(() => {
      this.#starting -= 1;
      this.#onRoom();
    });
  }

  async *#respond(): AsyncGenerator<WatchManyResponse, void, undefined> {
    const { frames, deliveries, bytes } = this.#takeFrames();
    const ends = this.#ends.splice(0, MAX_ENDS);
    this.#onRoom();
    if (deliveries.length === 0 && ends.length === 0) return;
    this.#outlet?.sending(bytes + END_BYTES * ends.length);
    yield { frames, deliveries, ends };
    await this.#outlet?.drained(RESPONSE_BYTES);
    // Watches that always have more must not keep the node from other work.
    if (this.#queue.length > 0) await yieldToEventLoop();
  }

  #takeFrames() {
    const { encoder } = this.#deps;
    const queue = this.#queue;
    const indexes = new Map<Uint8Array, number>();
    const deliveries: WatchManyResponse["deliveries"] = [];
    let bytes = 0;
    let turn = 0;
    for (; turn < queue.length && deliveries.length < MAX_DELIVERIES; turn += 1) {
      const watch = queue[turn] as MultiplexedWatch;
      watch.isQueued = false;
      const frame = watch.peek();
      if (frame === undefined) continue;
      let encoded = encoder.find(frame);
      let index = encoded && indexes.get(encoded);
      if (encoded === undefined || index === undefined) {
        if (bytes >= RESPONSE_BYTES) {
          watch.isQueued = true;
          break;
        }
        encoded ??= encoder.encode(frame);
        index = indexes.size;
        indexes.set(encoded, index);
        bytes += encoded.length;
      }
      deliveries.push({ id: watch.id, frame: index });
      bytes += DELIVERY_BYTES;
      watch.sent(encoded.length);
      this.onNews(watch);
    }
    this.#queue = queue.slice(turn);
    return { frames: [...indexes.keys()], deliveries, bytes };
  }

  /**
   * Waits for a wake-up, and then for the rest of the event loop iteration, so that its changes
   * share a response.
   */
  async #sleep(): Promise<void> {
    await new Promise<void>((resolve) => {
      this.#wake = resolve;
    });
    this.#wake = () => undefined;
    await yieldToEventLoop();
  }

  #close(error: unknown): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#failure = { error };
    for (const watch of this.#watches.values()) watch.end(error);
    this.#wake();
    this.#onRoom();
  }
}
