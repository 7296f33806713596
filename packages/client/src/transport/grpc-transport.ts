/**
 * The real transport: it dials gRPC over HTTP/2 through nice-grpc.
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
import { throwIfAborted, unlessAborted } from "@titan/platform";
import { closeChannel, endHandshakesOnClose, stopConnecting } from "@titan/platform/grpc-channel";
import { grpcTarget } from "@titan/platform/grpc-target";
import { hostLookups } from "@titan/platform/host-lookups";
import { connectionProblem, explainHandshake } from "@titan/platform/tls";
import { SERVICES } from "@titan/proto";
import { type Channel, ChannelCredentials, createChannel, createClient } from "nice-grpc";
import { ClientError as GrpcError } from "nice-grpc-common";
import type { ResolvedCredentials } from "../model/credential-options.js";
import {
  type Clock,
  type Connection,
  type Endpoint,
  HandshakeFailure,
  type OnLeader,
  type Transport,
} from "../model/ports.js";
import { ConnectionCredentials, Credentials } from "./credentials.js";
import { DirectHistory } from "./direct-dialer.js";
import { GrpcConnection, isReady, READY } from "./grpc-connection.js";
import { adaptToLink, keepAliveWhileDraining, remoteAddressOf } from "./grpc-internals.js";
import { Uploads } from "./uploads.js";

export interface GrpcTransportOptions {
  readonly maxMessageBytes: number;
  readonly keepaliveMs: number;
  /** Whether calls on keys share a stream, and watches another. */
  readonly pipelining: boolean;
  readonly credentials?: ResolvedCredentials | undefined;
}

interface DialOptions extends GrpcTransportOptions {
  readonly clock: Clock;
  readonly onLeader: OnLeader;
  readonly windows: ReceiveWindows;
  readonly history: DirectHistory;
}

/** The connectivity state of a channel that has failed to connect. */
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

export function createGrpcTransport(options: GrpcTransportOptions, clock: Clock): Transport {
  const pipelining = options.pipelining && options.maxMessageBytes >= MIN_PIPELINE_MESSAGE_BYTES;
  const windows = new ReceiveWindows({
    clock,
    baseBytes: RECEIVE_WINDOW_BYTES,
    poolBytes: WINDOW_POOL_BYTES,
  });
  const given = { ...options, pipelining, clock, windows, history: new DirectHistory() };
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
  options: DialOptions,
  signal: AbortSignal,
  credentials: Credentials | undefined,
): Promise<Connection> {
  const lookup = endpoint.ips === undefined ? resolveHost(endpoint.host) : undefined;
  const ips = lookup === undefined ? endpoint.ips : await unlessAborted(lookup, signal);
  if (credentials !== undefined) await credentials.prepare(signal);
  const tls = credentials?.tlsTo(endpoint.host);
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
  const ownCredentials = new ConnectionCredentials(credentials);
  try {
    await untilUp(channel, signal);
    stopConnecting(channel);
    if (isReady(channel)) keepAliveWhileDraining(channel);
    adaptToLink(channel, options.windows, uploads, KEEPALIVE_TIMEOUT_MS);
    const direct = {
      target: { host: remoteAddressOf(channel) ?? ips?.[0] ?? endpoint.host, port: endpoint.port },
      tls: tls?.direct,
      keepaliveTimeoutMs: KEEPALIVE_TIMEOUT_MS,
      attempts: options.history.at(endpoint.address),
    };
    return new GrpcConnection(channel, { ...options, ...direct, uploads }, ownCredentials);
  } catch (error) {
    const problem = signal.aborted ? error : await explainRefusal(channel, signal);
    closeChannel(channel);
    throw problem;
  }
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

/** Finds out why a channel has failed to connect, which grpc-js only tells a call. */
async function explainRefusal(channel: Channel, signal: AbortSignal): Promise<Error> {
  try {
    await createClient(SERVICES.cluster, channel).getStatus({}, { signal });
    return new Error("the connection failed");
  } catch (error) {
    if (error instanceof GrpcError) return refusalIn(error);
    return new Error("the connection failed", { cause: error });
  }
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
