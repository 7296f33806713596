/** Creates the gRPC server: registers its services, sets its limits, listens, and shuts it down. */

import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { isIP, type Socket } from "node:net";
import { type ServerInterceptor, setLogger } from "@grpc/grpc-js";
import { type ReceiveWindows, reasonOf } from "@titan/platform";
import { OFFER_HEADER } from "@titan/platform/direct-frames";
import { adaptKeepalive } from "@titan/platform/grpc-keepalive";
import { HealthDefinition, type Methods, SERVICES } from "@titan/proto";
import { type CallContext, createServer, type Server } from "nice-grpc";
import { CallBatch } from "../../calls/rpc/call-batch.js";
import type { ContractHandlers, MethodName, StreamContext } from "../../calls/rpc/calls.js";
import type { ExtraServices } from "../../calls/rpc/extra-services.js";
import { CallError } from "../../calls/rpc/rpc-error.js";
import { clientConnections } from "../../model/client-connections.js";
import { invalidField } from "../../model/kv/kv-error.js";
import type { Logger } from "../../model/logger.js";
import type { MemoryBudget } from "../../model/memory-budget.js";
import { NodeError } from "../../model/node-error.js";
import { hostOf, splitAddress } from "../../model/settings/host-port.js";
import { maxMessageBytes, type Settings } from "../../model/settings/settings.js";
import type { StorePorts } from "../../model/store-ports.js";
import type { NodeTls } from "../../security/tls/node-tls.js";
import { DirectConnections } from "./direct-connections.js";
import { addExtraServices } from "./extra-routes.js";
import { GrpcCall, type GrpcCallDeps, OUTLET_HEADER, type Route } from "./grpc-call.js";
import { GrpcPort } from "./grpc-port.js";
import { toServerError } from "./grpc-status.js";
import type { HealthState } from "./health-service.js";
import { checkInternals } from "./internals.js";
import type { PipelineDeps } from "./pipeline.js";
import { requestBounds } from "./request-bounds.js";
import { SurplusConnections } from "./surplus-connections.js";

type MethodEntry = [MethodName, Methods[MethodName]];
type StreamHandler = (request: unknown, context: StreamContext) => AsyncIterable<unknown>;

export interface GrpcServer {
  /** `HOST:PORT` with the actual port. */
  readonly address: string;
  /** Client connections that are open, the direct ones among them, and those accepted since the start. */
  readonly connections: Readonly<Record<"open" | "direct" | "accepted", number>>;
  /**
   * Refuses new connections, and cuts off the calls that are left after `timeoutMs`.
   * @returns whether all calls ended by themselves
   */
  close(timeoutMs: number): Promise<boolean>;
}

interface ListenDeps {
  readonly uploads: MemoryBudget;
  readonly windows: ReceiveWindows;
  readonly tls: NodeTls | undefined;
  readonly extra: ExtraServices | undefined;
  readonly ports: Pick<StorePorts, "clock" | "random">;
  readonly pipelines: PipelineDeps;
}

/** A peer that answers no ping in time is gone, and its calls are freed. */
const KEEPALIVE_INTERVAL_MS = 30_000;
const KEEPALIVE_TIMEOUT_MS = 10_000;

export async function listenGrpc(
  address: string,
  handlers: ContractHandlers,
  health: HealthState,
  settings: Settings,
  { uploads, windows, tls, extra, ports, pipelines }: ListenDeps,
): Promise<GrpcServer> {
  checkInternals();
  const messageBytes = maxMessageBytes(settings);
  const bounds = await requestBounds(uploads, settings.requestTimeout, messageBytes);
  const keepalive = { idleMs: KEEPALIVE_INTERVAL_MS, timeoutMs: KEEPALIVE_TIMEOUT_MS };
  const directDeps = { ...ports, pipelines, bounds, messageBytes, keepalive };
  const direct = new DirectConnections(directDeps, clientConnections);
  const grpcPort = new GrpcPort(tls, direct, ports.clock);
  const surplus = new SurplusConnections(clientConnections);
  const routes = new Map<string, Route>();
  const deps: GrpcCallDeps = {
    routes,
    bounds,
    windows,
    keepAlive: ({ session }) =>
      session && adaptKeepalive(session, { timeoutMs: KEEPALIVE_TIMEOUT_MS }),
    batch: new CallBatch(),
    outlets: new Map(),
    refusalOf: (path, peer) => grpcPort.refusalOf(path, peer) ?? surplus.refusalOf(path, peer),
  };
  const intercept: ServerInterceptor = (method, call) => new GrpcCall(deps, method, call);
  const server = createServer({
    interceptors: [intercept],
    "grpc.max_receive_message_length": messageBytes,
    "grpc.max_send_message_length": -1,
    "grpc.max_concurrent_streams": settings.maxStreamsPerConnection,
    "grpc.keepalive_time_ms": KEEPALIVE_INTERVAL_MS,
    "grpc.keepalive_timeout_ms": KEEPALIVE_TIMEOUT_MS,
    // Channelz would keep statistics for each call and message, which nobody reads.
    "grpc.enable_channelz": 0,
  });
  for (const service of Object.values(SERVICES)) {
    const methods: Record<string, unknown> = {};
    const streams: Record<string, unknown> = {};
    for (const [method, definition] of Object.entries(service.methods) as MethodEntry[]) {
      const handle = definition.responseStream ? undefined : (handlers[method] as Route["handle"]);
      routes.set(`/${service.fullName}/${definition.name}`, { method, handle });
      methods[method] = { ...definition, requestType: refusingMalformed(definition.requestType) };
      // nice-grpc wants a handler for unary methods too, although `GrpcCall` answers those.
      streams[method] =
        handle ?? streamHandler(method, handlers[method] as StreamHandler, deps, direct);
    }
    server.add({ ...service, methods } as never, streams as never);
  }
  server.add(HealthDefinition, health.service());
  addExtraServices(server, routes, extra);
  const sockets = new ServerSockets(address, surplus, direct);
  let port: number;
  try {
    port = await grpcPort.listen(server, address);
  } catch (error) {
    sockets.destroy();
    await grpcPort.close();
    throw cannotListen(address, error);
  }
  sockets.port = port;
  return {
    address: `${address.slice(0, address.lastIndexOf(":"))}:${port}`,
    connections: sockets,
    close: async (timeoutMs) => {
      const isDrained = await stop(server, grpcPort, timeoutMs);
      sockets.destroy();
      return isDrained;
    },
  };
}

function cannotListen(address: string, cause: unknown): NodeError {
  const why = reasonOf(cause);
  const advice = why.includes("EADDRINUSE")
    ? "another server is using the address: stop it, or choose another address with --grpc-addr"
    : "choose an address of this machine with --grpc-addr";
  return new NodeError("NODE_ADDRESS", `cannot listen on ${address}: ${why}; ${advice}`, { cause });
}

async function stop(server: Server, port: GrpcPort, timeoutMs: number): Promise<boolean> {
  const timeout = Promise.withResolvers<false>();
  const timer = setTimeout(() => timeout.resolve(false), timeoutMs);
  const drained = Promise.all([port.close(), server.shutdown()]);
  const isDrained = await Promise.race([drained.then(() => true as const), timeout.promise]);
  clearTimeout(timer);
  if (!isDrained) server.forceShutdown();
  return isDrained;
}

/**
 * Turns malformed bytes into a request that is refused with `FIELD_INVALID`. gRPC itself would
 * answer with a bare INTERNAL, as if the server had failed.
 */
function refusingMalformed(requestType: { decode(bytes: Uint8Array): unknown }): object {
  const decode = (bytes: Uint8Array): unknown => {
    try {
      return requestType.decode(bytes);
    } catch (error) {
      return invalidField("request", `malformed message: ${reasonOf(error)}`);
    }
  };
  return { ...requestType, decode };
}

function streamHandler(
  method: MethodName,
  handle: StreamHandler,
  { outlets }: GrpcCallDeps,
  direct: DirectConnections,
) {
  return async function* stream(request: unknown, context: CallContext) {
    const outlet = outlets.get(context.metadata.get(OUTLET_HEADER) ?? "");
    const offer = method === "pipeline" ? direct.offerTo(context.peer) : undefined;
    if (offer !== undefined) context.header.set(OFFER_HEADER, offer);
    try {
      yield* handle(request, { ...context, method, outlet });
    } catch (error) {
      throw error instanceof CallError
        ? await toServerError(error.failure, context.trailer)
        : error;
    }
  };
}

/**
 * Sends what grpc-js would print to stderr to the log, for the whole process. Its errors also reach
 * the caller, so they are logged at the debug level.
 */
export function logGrpcTo(logger: Logger): void {
  const say = (...words: unknown[]): void => logger.debug({ grpc: words.join(" ") }, "gRPC");
  setLogger({ error: say, info: say, debug: say });
}

const ACCEPTED = "net.server.socket";
const ALL_ADDRESSES: ReadonlySet<string> = new Set(["0.0.0.0", "::"]);

/**
 * Tracks the connections to one address through Node's diagnostics channel, so that they can be
 * closed. grpc-js can close them itself only with channelz enabled, which slows every call.
 */
class ServerSockets {
  accepted = 0;
  readonly #sockets = new Set<Socket>();
  readonly #surplus: SurplusConnections;
  readonly #direct: DirectConnections;
  readonly #host: string | undefined;
  /** The server's port. If the operating system chooses the port, this is set after listening. */
  port: number;

  /** It must be made before the server listens, so that it sees every connection. */
  constructor(address: string, surplus: SurplusConnections, direct: DirectConnections) {
    this.#direct = direct;
    this.#surplus = surplus;
    const plain = hostOf(address);
    // A name may stand for several addresses.
    this.#host = isIP(plain) > 0 && !ALL_ADDRESSES.has(plain) ? plain : undefined;
    this.port = splitAddress(address).port;
    subscribe(ACCEPTED, this.#onAccepted);
  }

  get open(): number {
    return this.#sockets.size;
  }

  get direct(): number {
    return this.#direct.size;
  }

  /** Destroys all connections and stops tracking new ones. It is idempotent. */
  destroy(): void {
    unsubscribe(ACCEPTED, this.#onAccepted);
    for (const socket of this.#sockets) socket.destroy();
  }

  readonly #onAccepted = (message: unknown): void => {
    const { socket } = message as { readonly socket: Socket };
    const isOurs =
      socket.localPort === this.port &&
      (this.#host === undefined || socket.localAddress === this.#host);
    if (!isOurs || socket.destroyed) return;
    this.#surplus.admit(socket);
    this.accepted += 1;
    this.#sockets.add(socket);
    socket.once("close", () => this.#sockets.delete(socket));
  };
}
