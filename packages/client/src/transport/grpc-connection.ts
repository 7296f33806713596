/** Makes calls on a gRPC channel that is up, and on the direct connection beside it. */

import "../../static/preload-grpc.cjs";
import { onAbort } from "@titan/platform";
import { OFFER_HEADER } from "@titan/platform/direct-frames";
import { closeChannel } from "@titan/platform/grpc-channel";
import {
  CALLS,
  type Methods,
  type PipelineRequest,
  type ScanRequest,
  type ScanResponse,
  SERVICES,
  type WatchRequest,
  type WatchResponse,
} from "@titan/proto";
import { type Channel, type Client, createClient } from "nice-grpc";
import { type CallOptions, Metadata } from "nice-grpc-common";
import type { UnaryCalls } from "../gen/unary-calls.js";
import { type CallEnd, CallScope, type FinishTry, signalOf, wholeMs } from "../model/call-scope.js";
import { setDetacher } from "../model/detached-requests.js";
import { traceparentOf } from "../model/interceptors.js";
import type { Connection } from "../model/ports.js";
import type { PipelinedCall } from "../model/request-size.js";
import { type ConnectionCredentials, isUnauthenticated } from "./credentials.js";
import { type DialerOptions, DirectDialer } from "./direct-dialer.js";
import { connectionLost } from "./failure-mapping.js";
import { toRpcFailure } from "./grpc-failure.js";
import { ProcessHold } from "./grpc-internals.js";
import { AnswerTooLarge, type Pipeline, suitsPipeline } from "./pipeline.js";
import { StreamPipeline } from "./stream-pipeline.js";
import { WatchStream } from "./watch-stream.js";

type ConnectionOptions = DialerOptions & { readonly pipelining: boolean };

/** The connectivity state of a channel that is up (gRPC core, connectivity-semantics-and-api.md). */
export const READY = 2;

/**
 * Limits on the calls and stream resets of one connection. At `worn` a replacement is opened, and
 * at `max` the connection takes no more calls.
 *
 * Proxies close a connection after many calls (nginx: 1,000), which leaves the outcome of the last
 * ones unknown. Servers treat many resets as an attack, and drop the connection (CVE-2023-44487;
 * Node: 1,000 at once).
 */
const WEAR = { calls: { worn: 700, max: 950 }, resets: { worn: 400, max: 600 } } as const;

export function isReady(channel: Channel): boolean {
  return (channel.getConnectivityState(false) as number) === READY;
}

/** Eight digits are all that the protocol takes: more than a day, in milliseconds. */
const MAX_TIMEOUT_MS = 99_999_999;

/** Formats the `grpc-timeout` header. It only informs the server; the signal ends the call. */
function toGrpcTimeout(timeLeftMs: number): string {
  return `${Math.min(MAX_TIMEOUT_MS, wholeMs(timeLeftMs))}m`;
}

type Rpc = Client<{ name: string; fullName: string; methods: Methods }>;

export class GrpcConnection implements Connection {
  readonly #channel: Channel;
  readonly #options: ConnectionOptions;
  readonly #credentials: ConnectionCredentials;
  readonly #hold: ProcessHold;
  readonly takesScopes = true;
  readonly #rpc: Rpc;
  #closed = false;
  #isChannelClosed = false;
  readonly #direct: DirectDialer;
  /** The pipeline on gRPC. */
  #pipeline: Pipeline | undefined;
  /** The token with which the pipeline was opened. */
  #pipelineAuthorization: string | undefined;
  #isServerStopping = false;
  /** The stream that takes new watches, and the token with which it was opened. */
  #watches:
    | { readonly stream: WatchStream; readonly authorization: string | undefined }
    | undefined;
  /** How many calls and streams there have been, and how many this side has reset. */
  #calls = 0;
  #resets = 0;
  /** Calls and streams in flight. */
  #inFlight = 0;
  /** How many calls have an answer that has begun to arrive. */
  #answering = 0;

  constructor(channel: Channel, options: ConnectionOptions, credentials: ConnectionCredentials) {
    this.#channel = channel;
    this.#options = options;
    this.#credentials = credentials;
    this.#hold = new ProcessHold(channel);
    // A call that leaves the pipeline with the last answer still needs the channel.
    this.#direct = new DirectDialer(options, () => queueMicrotask(() => this.#closeIfDone()));
    const clients = Object.values(SERVICES).map((service) => createClient(service, channel));
    this.#rpc = Object.assign({}, ...clients) as Rpc;
  }

  call<M extends keyof UnaryCalls>(
    method: M,
    request: UnaryCalls[M][0],
    end: CallEnd,
    timeLeftMs: number,
  ): Promise<UnaryCalls[M][1]> {
    if (!(end instanceof CallScope)) setDetacher(end, this.#detachCalls);
    const isPipelined = method === "take" || CALLS[method].isPipelined;
    const isUnary = !this.#options.pipelining || !isPipelined;
    if (isUnary) return this.#callUnary(method, request, signalOf(end), timeLeftMs);
    const call = { $case: method, value: request } as PipelinedCall;
    if (!suitsPipeline(call)) return this.#callUnary(method, request, signalOf(end), timeLeftMs);
    const { authorization } = this.#credentials;
    return this.#currentPipeline(authorization).call(call, end, timeLeftMs, (error) =>
      this.#recover(error, call, authorization, end, timeLeftMs),
    ) as Promise<UnaryCalls[M][1]>;
  }

  readonly #detachCalls = (): void => {
    this.#hold.detachCalls();
    this.#direct.detach();
  };

  beginPut(
    value: UnaryCalls["put"][0],
    timeLeftMs: number,
    onEnd: (finishTry?: FinishTry) => void,
  ) {
    const call = { $case: "put", value } as const;
    if (!this.#options.pipelining || !suitsPipeline(call)) return undefined;
    const { authorization } = this.#credentials;
    return this.#currentPipeline(authorization).begin(
      call,
      timeLeftMs,
      () => onEnd(),
      (error) => onEnd((end) => this.#recover(error, call, authorization, end, timeLeftMs)),
    );
  }

  /** Ends a try that has failed in a pipeline, or continues it as a unary call. A scan's page is
   * then undefined. */
  async #recover(
    error: unknown,
    { $case, value }: PipelinedCall,
    authorization: string | undefined,
    end: CallEnd,
    timeLeftMs: number,
  ): Promise<unknown> {
    if (isUnauthenticated(error))
      return this.#credentials.fail(error, authorization, signalOf(end));
    if (!(error instanceof AnswerTooLarge)) throw error;
    if ($case === "scan") return undefined;
    return this.#callUnary($case, value, signalOf(end), timeLeftMs);
  }

  scanPage(
    request: ScanRequest,
    end: CallEnd,
    timeLeftMs: number,
  ): Promise<ScanResponse | undefined> {
    const call = { $case: "scan", value: request } as const;
    if (!this.#options.pipelining || !suitsPipeline(call)) return Promise.resolve(undefined);
    const { authorization } = this.#credentials;
    return this.#currentPipeline(authorization).call(call, end, timeLeftMs, (error) =>
      this.#recover(error, call, authorization, end, timeLeftMs),
    ) as Promise<ScanResponse | undefined>;
  }

  #currentPipeline(authorization: string | undefined): Pipeline {
    const direct = this.#direct.pipelineFor(authorization);
    if (direct !== undefined) return direct;
    if (authorization !== this.#pipelineAuthorization) this.#pipeline?.close();
    this.#pipelineAuthorization = authorization;
    if (this.#pipeline === undefined || this.#pipeline.isOver) {
      this.#pipeline = new StreamPipeline(
        (requests, signal) =>
          this.#frames(requests, (call) => this.#openPipeline(requests, call), signal, "pipeline"),
        { ...this.#options, onHeard: () => this.#direct.heardElsewhere() },
      );
    }
    return this.#pipeline;
  }

  #openPipeline(requests: AsyncIterable<PipelineRequest>, options: CallOptions) {
    const onHeader = (header: Metadata): void => {
      options.onHeader?.(header);
      if (!this.#closed) this.#direct.offer = header.get(OFFER_HEADER);
    };
    return this.#rpc.pipeline(requests, { ...options, onHeader });
  }

  async #callUnary<M extends keyof UnaryCalls>(
    method: M,
    request: UnaryCalls[M][0],
    signal: AbortSignal,
    timeLeftMs: number,
  ): Promise<UnaryCalls[M][1]> {
    let isAnswering = false;
    const { options, fail } = this.#prepare(request, signal, () => {
      if (!isAnswering) this.#answering += 1;
      isAnswering = true;
      this.#direct.heardElsewhere();
    });
    options.metadata.set("grpc-timeout", toGrpcTimeout(timeLeftMs));
    const send = this.#rpc[method] as (request: object, options: CallOptions) => Promise<never>;
    this.#begun();
    try {
      return await send(request, options);
    } catch (error) {
      if (signal.aborted) this.#resets += 1;
      return await fail(error);
    } finally {
      if (isAnswering) this.#answering -= 1;
      this.#ended();
    }
  }

  /**
   * Yields the messages of a server stream. A watch counts as reset from the start, since it can only
   * end that way. Thousands of watches thus spread over several connections, and each connection
   * survives if all its streams are cancelled at once.
   */
  async *#frames<Frame>(
    request: object,
    open: (options: CallOptions) => AsyncIterable<Frame>,
    signal: AbortSignal,
    kind: "pipeline" | "scan" | "watch",
  ): AsyncGenerator<Frame, void> {
    const isEndless = kind === "watch";
    if (isEndless) this.#resets += 1;
    const { options, fail } = this.#prepare(request, signal);
    this.#begun();
    if (kind !== "pipeline") this.#hold.countStream(1);
    let isOver = false;
    const end = (isReset: boolean): void => {
      if (isOver) return;
      isOver = true;
      if (isReset && !isEndless) this.#resets += 1;
      if (kind !== "pipeline") this.#hold.countStream(-1);
      else if (this.#pipeline?.isOver === true) this.#direct.stopConnecting();
      this.#ended();
    };
    // The reader may never ask for the next frame, so the signal has to end the stream too.
    const cancel = onAbort(signal, () => end(true));
    try {
      yield* open(options);
      end(false);
    } catch (error) {
      end(false);
      await fail(error);
    } finally {
      end(true);
      cancel();
    }
  }

  /** Makes the options of a gRPC call, and the function that turns its error into the port's. */
  #prepare(request: object, signal: AbortSignal, onAnswering?: () => void) {
    const metadata = Metadata();
    const traceparent = traceparentOf(request);
    if (traceparent !== undefined) metadata.set("traceparent", traceparent);
    const { authorization } = this.#credentials;
    if (authorization !== undefined) metadata.set("authorization", authorization);
    let trailer: Metadata | undefined;
    const onTrailer = (received: Metadata): void => {
      trailer = received;
    };
    let isBegun = false;
    const onHeader = (): void => {
      isBegun = true;
      onAnswering?.();
    };
    const options: CallOptions & { metadata: Metadata } = { signal, metadata, onHeader, onTrailer };
    const fail = async (error: unknown): Promise<never> =>
      this.#credentials.fail(await toRpcFailure(error, trailer, isBegun), authorization, signal);
    return { options, fail };
  }

  #begun(): void {
    // The unary call for a large answer may begin after the channel has closed with its last call.
    if (this.#isChannelClosed) throw connectionLost("the connection is closed", true);
    this.#calls += 1;
    this.#inFlight += 1;
  }

  #ended(): void {
    this.#inFlight -= 1;
    this.#closeIfDone();
  }

  /** grpc-js drops a closed channel, with its calls in flight, when the next keepalive is due. */
  #closeIfDone(): void {
    if (!this.#closed || this.#isChannelClosed) return;
    if (this.#inFlight > 0 || this.#direct.hasConnections) return;
    this.#isChannelClosed = true;
    closeChannel(this.#channel);
  }

  scan(request: ScanRequest, signal: AbortSignal): AsyncGenerator<ScanResponse, void> {
    return this.#frames(request, (options) => this.#rpc.scan(request, options), signal, "scan");
  }

  watch(request: WatchRequest, signal: AbortSignal): AsyncIterable<WatchResponse> {
    const { authorization } = this.#credentials;
    let stream = this.#watches?.stream;
    if (!this.#options.pipelining || stream?.isUnusable) return this.#watchAlone(request, signal);
    if (!stream?.takesWatches || authorization !== this.#watches?.authorization) {
      stream = new WatchStream({
        clock: this.#options.clock,
        open: (requests, end) =>
          this.#frames(requests, (call) => this.#rpc.watchMany(requests, call), end, "watch"),
        fail: (failure, end) => this.#credentials.fail(failure, authorization, end),
      });
      this.#watches = { stream, authorization };
    }
    return stream.watch(request, signal);
  }

  #watchAlone(request: WatchRequest, signal: AbortSignal): AsyncGenerator<WatchResponse, void> {
    return this.#frames(request, (options) => this.#rpc.watch(request, options), signal, "watch");
  }

  isUp(): boolean {
    // A server that is stopping would refuse further calls.
    this.#isServerStopping ||=
      this.#pipeline?.isServerStopping === true || this.#direct.isServerStopping;
    if (this.#closed || this.#isServerStopping || this.#credentials.isOutdated) return false;
    if (this.#calls >= WEAR.calls.max || this.#resets >= WEAR.resets.max) return false;
    return isReady(this.#channel);
  }

  isAnswering(): boolean {
    return this.#answering > 0;
  }

  isWorn(): boolean {
    return this.#calls >= WEAR.calls.worn || this.#resets >= WEAR.resets.worn;
  }

  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#pipeline?.close();
    this.#direct.close();
    this.#closeIfDone();
  }
}
