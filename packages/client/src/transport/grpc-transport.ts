/**
 * The real transport: gRPC over HTTP/2 through nice-grpc.
 *
 * grpc-js reconnects with its own back-off, which neither tests nor the pool could control. So a
 * channel here connects once, and is thrown away when it goes down. Calls are sent only on channels
 * that are up, which tells a refused connection from a lost answer.
 */
import { ReceiveWindows } from "@titan/platform";
import "../../static/preload-grpc.cjs";
import { isIP } from "node:net";
import timers from "node:timers";
import { experimental } from "@grpc/grpc-js";
import { onAbort, throwIfAborted, unlessAborted } from "@titan/platform";
import { closeChannel, endHandshakesOnClose, stopConnecting } from "@titan/platform/grpc-channel";
import { grpcTarget } from "@titan/platform/grpc-target";
import { hostLookups } from "@titan/platform/host-lookups";
import { connectionProblem, explainHandshake } from "@titan/platform/tls";
import {
  CALLS,
  type Methods,
  type ScanRequest,
  type ScanResponse,
  SERVICES,
  type WatchRequest,
  type WatchResponse,
} from "@titan/proto";
import {
  type Channel,
  ChannelCredentials,
  type Client,
  createChannel,
  createClient,
} from "nice-grpc";
import { type CallOptions, ClientError as GrpcError, Metadata } from "nice-grpc-common";
import type { UnaryCalls } from "../gen/unary-calls.js";
import { type CallEnd, CallScope, type FinishTry, signalOf, wholeMs } from "../model/call-scope.js";
import type { ResolvedCredentials } from "../model/credential-options.js";
import { setDetacher } from "../model/detached-requests.js";
import { traceparentOf } from "../model/interceptors.js";
import {
  type Clock,
  type Connection,
  type Endpoint,
  HandshakeFailure,
  type Transport,
} from "../model/ports.js";
import type { PipelinedCall } from "../model/request-size.js";
import { ConnectionCredentials, Credentials, isUnauthenticated } from "./credentials.js";
import { connectionLost } from "./failure-mapping.js";
import { toRpcFailure } from "./grpc-failure.js";
import { adaptToLink, keepAliveWhileDraining, ProcessHold } from "./grpc-internals.js";
import { AnswerTooLarge, Pipeline, type PipelineDeps, suitsPipeline } from "./pipeline.js";
import { Uploads } from "./uploads.js";
import { WatchStream } from "./watch-stream.js";

export interface GrpcTransportOptions {
  readonly maxMessageBytes: number;
  readonly keepaliveMs: number;
  /** Whether calls on keys share a stream, and watches another. */
  readonly pipelining: boolean;
  readonly credentials?: ResolvedCredentials | undefined;
}

type ConnectionOptions = GrpcTransportOptions & PipelineDeps & { readonly windows: ReceiveWindows };

/** Connectivity states of a channel (gRPC core, connectivity-semantics-and-api.md). */
const READY = 2;
const TRANSIENT_FAILURE = 3;

/** This back-off keeps grpc-js from reconnecting by itself until `stopConnecting` ends it. */
const NEVER_RECONNECT_MS = 3_600_000;
/**
 * HTTP/2's default of 64 KiB is less than one page of a scan, so that server and client would take
 * turns. With several pages, the server reads the next ones while the client decodes.
 */
const RECEIVE_WINDOW_BYTES = 512 * 1024;
/**
 * The memory that a client's connections share for widening their receive windows during large
 * transfers.
 */
const WINDOW_POOL_BYTES = 48 * 1024 * 1024;

/** With a lower limit, one large frame of answers could break the stream for all its calls. */
const MIN_PIPELINE_MESSAGE_BYTES = 8 * 1024 * 1024;

/** Milliseconds that an answer to a keepalive probe may take, if no upload is ahead of it. */
const KEEPALIVE_TIMEOUT_MS = 5_000;

/**
 * Limits on the calls and stream resets of one connection. At `worn` a replacement is opened, and
 * at `max` the connection takes no more calls.
 *
 * Proxies close a connection after many calls (nginx: 1,000), which leaves the outcome of the last
 * ones unknown. Servers treat many resets as an attack, and drop the connection (CVE-2023-44487;
 * Node: 1,000 at once).
 */
const WEAR = { calls: { worn: 700, max: 950 }, resets: { worn: 400, max: 600 } } as const;

export function createGrpcTransport(options: GrpcTransportOptions, clock: Clock): Transport {
  const pipelining = options.pipelining && options.maxMessageBytes >= MIN_PIPELINE_MESSAGE_BYTES;
  const windows = new ReceiveWindows({
    clock,
    baseBytes: RECEIVE_WINDOW_BYTES,
    poolBytes: WINDOW_POOL_BYTES,
  });
  const given = { ...options, pipelining, clock, windows };
  const credentials = options.credentials && new Credentials(options.credentials);
  // grpc-js needs `setImmediate`, which test environments with a DOM lack.
  globalThis.setImmediate ??= timers.setImmediate;
  return {
    connect: (endpoint, signal, onLeader) =>
      openConnection(endpoint, { ...given, onLeader }, signal, credentials),
    resolveHost,
    withoutToken: () => {
      const tls = options.credentials?.tls;
      const anonymous = tls && { tls, token: undefined, tokenFile: undefined };
      return createGrpcTransport({ ...options, credentials: anonymous }, clock);
    },
  };
}

function resolveHost(host: string): Promise<readonly string[]> | undefined {
  // With this variable, grpc-js asks the name servers itself instead of the system's resolver.
  if (isIP(host) !== 0 || process.env["GRPC_NODE_USE_ALTERNATIVE_RESOLVER"] === "true") {
    return undefined;
  }
  return hostLookups().resolve(host);
}

async function openConnection(
  endpoint: Endpoint,
  options: ConnectionOptions,
  signal: AbortSignal,
  credentials: Credentials | undefined,
): Promise<Connection> {
  const lookup = endpoint.ips === undefined ? resolveHost(endpoint.host) : undefined;
  const ips = lookup === undefined ? endpoint.ips : await unlessAborted(lookup, signal);
  if (credentials !== undefined) await credentials.prepare(signal);
  const tls = credentials?.channelTo(endpoint.host);
  const security =
    tls === undefined ? ChannelCredentials.createInsecure() : endHandshakesOnClose(tls.credentials);
  const channel = createChannel(grpcTarget(experimental, endpoint.address, ips), security, {
    ...tls?.options,
    "grpc.max_send_message_length": options.maxMessageBytes,
    "grpc.max_receive_message_length": options.maxMessageBytes,
    "grpc-node.flow_control_window": RECEIVE_WINDOW_BYTES,
    "grpc.keepalive_time_ms": options.keepaliveMs,
    "grpc.keepalive_timeout_ms": KEEPALIVE_TIMEOUT_MS,
    "grpc.keepalive_permit_without_calls": 1,
    "grpc.initial_reconnect_backoff_ms": NEVER_RECONNECT_MS,
    "grpc.max_reconnect_backoff_ms": NEVER_RECONNECT_MS,
    // Subchannels are shared by all channels of a process otherwise, and their back-off with them.
    "grpc.use_local_subchannel_pool": 1,
    // Without a service config, gRPC resends only what the server certainly never saw.
    "grpc.service_config_disable_resolution": 1,
    // Nodes are on an internal network, for which `http_proxy` is not meant.
    "grpc.enable_http_proxy": 0,
  });
  const uploads = new Uploads();
  const deps = { ...options, uploads };
  const connection = new GrpcConnection(channel, deps, new ConnectionCredentials(credentials));
  try {
    await untilUp(channel, signal);
    stopConnecting(channel);
    if (isReady(channel)) keepAliveWhileDraining(channel);
    adaptToLink(channel, options.windows, uploads, KEEPALIVE_TIMEOUT_MS);
    return connection;
  } catch (error) {
    const problem = signal.aborted ? error : await connection.explainRefusal(signal);
    connection.close();
    throw problem;
  }
}

function isReady(channel: Channel): boolean {
  return (channel.getConnectivityState(false) as number) === READY;
}

/** Resolves when the channel is ready; rejects when it failed or `signal` fired. */
function untilUp(channel: Channel, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const stop = (): void => reject(signal.reason as Error);
    const check = (): void => {
      if (signal.aborted) return;
      const state = channel.getConnectivityState(true);
      const number: number = state;
      if (number === READY || number === TRANSIENT_FAILURE) {
        signal.removeEventListener("abort", stop);
        if (number === READY) resolve();
        else reject(new Error("refused"));
        return;
      }
      channel.watchConnectivityState(state, Number.POSITIVE_INFINITY, check);
    };
    throwIfAborted(signal);
    signal.addEventListener("abort", stop, { once: true });
    check();
  });
}

/** Extracts why a channel could not connect from the long message of a call on it. */
function refusalIn(cause: GrpcError): Error {
  const reason = connectionProblem(cause.details);
  if (reason === "Protocol error") return new Error("the endpoint is not a gRPC server", { cause });
  const advice = explainHandshake(reason);
  return advice === undefined
    ? new Error(reason, { cause })
    : new HandshakeFailure(advice, { cause });
}

/** Eight digits are all that the protocol takes: more than a day, in milliseconds. */
const MAX_TIMEOUT_MS = 99_999_999;

/** Formats the `grpc-timeout` header. It only informs the server; the signal ends the call. */
function toGrpcTimeout(timeLeftMs: number): string {
  return `${Math.min(MAX_TIMEOUT_MS, wholeMs(timeLeftMs))}m`;
}

type Rpc = Client<{ name: string; fullName: string; methods: Methods }>;

class GrpcConnection implements Connection {
  readonly #channel: Channel;
  readonly #options: ConnectionOptions;
  readonly #credentials: ConnectionCredentials;
  readonly #hold: ProcessHold;
  readonly takesScopes = true;
  readonly #rpc: Rpc;
  #closed = false;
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
    const clients = Object.values(SERVICES).map((service) => createClient(service, channel));
    this.#rpc = Object.assign({}, ...clients) as Rpc;
  }

  call<M extends keyof UnaryCalls>(
    method: M,
    request: UnaryCalls[M][0],
    end: CallEnd,
    timeLeftMs: number,
  ): Promise<UnaryCalls[M][1]> {
    if (!(end instanceof CallScope)) setDetacher(end, this.#hold.detachCalls);
    const isPipelined = method === "take" || CALLS[method].isPipelined;
    const isUnary = !this.#options.pipelining || !isPipelined;
    if (isUnary) return this.#callUnary(method, request, signalOf(end), timeLeftMs);
    const call = { $case: method, value: request } as PipelinedCall;
    if (!suitsPipeline(call)) return this.#callUnary(method, request, signalOf(end), timeLeftMs);
    const { authorization } = this.#credentials;
    return this.#currentPipeline(authorization)
      .call(call, end, timeLeftMs)
      .catch((error: unknown) =>
        this.#recover(error, call, authorization, end, timeLeftMs),
      ) as Promise<UnaryCalls[M][1]>;
  }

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

  /** Ends a try that has failed in a pipeline, or continues it as a unary call. */
  #recover(
    error: unknown,
    { $case, value }: PipelinedCall,
    authorization: string | undefined,
    end: CallEnd,
    timeLeftMs: number,
  ): Promise<unknown> {
    if (isUnauthenticated(error))
      return this.#credentials.fail(error, authorization, signalOf(end));
    if (!(error instanceof AnswerTooLarge)) throw error;
    return this.#callUnary($case as keyof UnaryCalls, value, signalOf(end), timeLeftMs);
  }

  scanPage(
    request: ScanRequest,
    end: CallEnd,
    timeLeftMs: number,
  ): Promise<ScanResponse | undefined> {
    const call = { $case: "scan", value: request } as const;
    if (!this.#options.pipelining || !suitsPipeline(call)) return Promise.resolve(undefined);
    const { authorization } = this.#credentials;
    return this.#currentPipeline(authorization)
      .call(call, end, timeLeftMs)
      .catch((error: unknown) => {
        if (isUnauthenticated(error))
          return this.#credentials.fail(error, authorization, signalOf(end));
        if (!(error instanceof AnswerTooLarge)) throw error;
        return undefined;
      }) as Promise<ScanResponse | undefined>;
  }

  #currentPipeline(authorization: string | undefined): Pipeline {
    if (authorization !== this.#pipelineAuthorization) this.#pipeline?.close();
    this.#pipelineAuthorization = authorization;
    if (this.#pipeline === undefined || this.#pipeline.isOver) {
      this.#pipeline = new Pipeline(
        (requests, signal) =>
          this.#frames(requests, (call) => this.#rpc.pipeline(requests, call), signal, "pipeline"),
        this.#options,
      );
    }
    return this.#pipeline;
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
    if (this.#closed && this.#inFlight === 0)
      throw connectionLost("the connection is closed", true);
    this.#calls += 1;
    this.#inFlight += 1;
  }

  #ended(): void {
    this.#inFlight -= 1;
    if (this.#closed && this.#inFlight === 0) closeChannel(this.#channel);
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
    this.#isServerStopping ||= this.#pipeline?.isServerStopping === true;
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
    // Close the channel only when it is idle. grpc-js drops a closed channel, with its calls in
    // flight, when the next keepalive is due.
    if (this.#inFlight === 0) closeChannel(this.#channel);
  }

  /** Finds out why the channel failed to connect, which grpc-js only tells a call. */
  async explainRefusal(signal: AbortSignal): Promise<Error> {
    try {
      await this.#rpc.getStatus({}, { signal });
      return new Error("the connection failed");
    } catch (error) {
      if (error instanceof GrpcError) return refusalIn(error);
      return new Error("the connection failed", { cause: error });
    }
  }
}
