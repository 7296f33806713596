/** The gRPC server: which services, which bounds, where it listens, how it stops. */

import { subscribe, unsubscribe } from "node:diagnostics_channel";
import type { Http2Stream } from "node:http2";
import { isIP, type Socket } from "node:net";
import { type ServerInterceptor, setLogger } from "@grpc/grpc-js";
import { allowPingsWhileDraining, reasonOf } from "@titan/platform";
import { HealthDefinition, type Methods, SERVICES, ServerReflectionDefinition } from "@titan/proto";
import { createServer, type ServiceImplementation } from "nice-grpc";
import type { Logger } from "../../model/logger.js";
import type { MemoryBudget } from "../../model/memory-budget.js";
import { NodeError } from "../../model/node-error.js";
import { hostOf, splitAddress } from "../../model/settings/host-port.js";
import { maxMessageBytes, type Settings } from "../../model/settings/settings.js";
import type { NodeTls } from "../tls/node-tls.js";
import { tellTimeLeft } from "./call-deadline.js";
import { type MethodName, type Unary, withMalformedRequests } from "./calls.js";
import { answerDirectly } from "./direct-unary.js";
import type { HealthState } from "./health-service.js";
import { OUTLET_HEADER, Outlets } from "./outlet.js";
import { reflectionService } from "./reflection-service.js";
import { boundUploads, explainOversizedRequests } from "./request-bounds.js";
import { SecureGrpcPort } from "./secure-grpc-port.js";

/** A handler for each method of the contract. All must be made by `Calls`, which checks access. */
export type ContractHandlers = ServiceImplementation<{
  name: string;
  fullName: string;
  methods: Methods;
}>;

export interface GrpcServer {
  /** `HOST:PORT` with the actual port. */
  readonly address: string;
  /**
   * Refuses new connections, and cuts off the calls that are left after `timeoutMs`.
   * @returns whether all calls ended by themselves
   */
  close(timeoutMs: number): Promise<boolean>;
}

/** A peer that answers no ping for this long is gone, and its calls are freed. */
const KEEPALIVE_INTERVAL_MS = 30_000;
const KEEPALIVE_TIMEOUT_MS = 10_000;

/** The methods with values in their answers, except those that `answerDirectly` serves. */
const WITH_OUTLETS: ReadonlySet<string> = new Set<MethodName>([
  "scan",
  "watch",
  "pipeline",
  "readPin",
]);

/** grpc-js exposes a connection's session only through an internal field of its calls. */
const keepAliveWhileDraining: ServerInterceptor = (_method, call) => {
  allowPingsWhileDraining((call as { readonly stream?: Http2Stream }).stream?.session);
  return call as ReturnType<ServerInterceptor>;
};

export async function listenGrpc(
  address: string,
  handlers: ContractHandlers,
  health: HealthState,
  settings: Settings,
  { uploads, tls }: { readonly uploads: MemoryBudget; readonly tls: NodeTls | undefined },
): Promise<GrpcServer> {
  const messageBytes = maxMessageBytes(settings);
  const secure = tls && new SecureGrpcPort(tls);
  const outlets = new Outlets();
  const server = createServer({
    interceptors: [
      keepAliveWhileDraining,
      await explainOversizedRequests(messageBytes),
      await boundUploads(uploads, settings.requestTimeout),
      outlets.interceptor(pathsOf(WITH_OUTLETS)),
      tellTimeLeft(Date.now),
      answerDirectly(handlers),
      ...(secure === undefined ? [] : [secure.interceptor]),
    ],
    "grpc.max_receive_message_length": messageBytes,
    "grpc.max_send_message_length": -1,
    "grpc.max_concurrent_streams": settings.maxStreamsPerConnection,
    "grpc.keepalive_time_ms": KEEPALIVE_INTERVAL_MS,
    "grpc.keepalive_timeout_ms": KEEPALIVE_TIMEOUT_MS,
    // Channelz would keep statistics for each call and message, which nobody reads.
    "grpc.enable_channelz": 0,
  });
  addServices(server, handlers, outlets);
  server.add(HealthDefinition, health.service());
  server.add(ServerReflectionDefinition, reflectionService);
  const sockets = new ServerSockets(address);
  let port: number;
  try {
    port = await (secure?.listen(server, address) ?? server.listen(address));
  } catch (error) {
    sockets.destroy();
    await secure?.close();
    throw cannotListen(address, error);
  }
  sockets.listensAt(port);
  return {
    address: `${address.slice(0, address.lastIndexOf(":"))}:${port}`,
    close: async (timeoutMs) => {
      const isDrained = await stop(server, secure, timeoutMs);
      sockets.destroy();
      return isDrained;
    },
  };
}

function cannotListen(address: string, cause: unknown): NodeError {
  const message = reasonOf(cause);
  // grpc-js wraps the system's message: "No address added … errors: [listen …]".
  const why = /errors: \[(.+)\]$/.exec(message)?.[1] ?? message;
  const advice = why.includes("EADDRINUSE")
    ? "another server is using the address: stop it, or choose another address with --grpc-addr"
    : "choose an address of this machine with --grpc-addr";
  return new NodeError("NODE_ADDRESS", `cannot listen on ${address}: ${why}; ${advice}`, { cause });
}

async function stop(
  server: ReturnType<typeof createServer>,
  secure: SecureGrpcPort | undefined,
  timeoutMs: number,
): Promise<boolean> {
  let timer: NodeJS.Timeout | undefined;
  const timeout = new Promise<false>((resolve) => {
    timer = setTimeout(() => resolve(false), timeoutMs);
  });
  const drained = Promise.all([secure?.close(), server.shutdown()]);
  const isDrained = await Promise.race([drained.then(() => true as const), timeout]);
  clearTimeout(timer);
  if (!isDrained) server.forceShutdown();
  return isDrained;
}

function pathsOf(names: ReadonlySet<string>): Set<string> {
  const paths = Object.values(SERVICES).flatMap(({ fullName, methods }) =>
    Object.entries<{ readonly name: string }>(methods)
      .filter(([method]) => names.has(method))
      .map(([, { name }]) => `/${fullName}/${name}`),
  );
  return new Set(paths);
}

/** Adds all services, and puts the name of the method into each call's context for `Calls`. */
function addServices(
  server: ReturnType<typeof createServer>,
  handlers: ContractHandlers,
  outlets: Outlets,
): void {
  for (const definition of Object.values(SERVICES)) {
    const named = Object.keys(definition.methods).map((method) => {
      const handle = handlers[method as MethodName] as Unary<unknown, unknown>;
      const hasOutlet = WITH_OUTLETS.has(method);
      const withName: typeof handle = (request, context) => {
        const outlet = hasOutlet ? outlets.find(context.metadata.get(OUTLET_HEADER)) : undefined;
        return handle(request, Object.assign(context, { method, outlet }));
      };
      return [method, withName] as const;
    });
    server.add(withMalformedRequests(definition), Object.fromEntries(named) as never);
  }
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
 * Tracks the connections to one address through Node's diagnostics channel. grpc-js can cut its
 * connections off only with channelz on, which costs every call something.
 */
class ServerSockets {
  readonly #sockets = new Set<Socket>();
  readonly #host: string | undefined;
  #port: number;

  /** It must be made before the server listens, so that it sees every connection. */
  constructor(address: string) {
    const plain = hostOf(address);
    // A name may stand for several addresses.
    this.#host = isIP(plain) > 0 && !ALL_ADDRESSES.has(plain) ? plain : undefined;
    this.#port = splitAddress(address).port;
    subscribe(ACCEPTED, this.#onAccepted);
  }

  /** Where the server listens, if the system chose the port. */
  listensAt(port: number): void {
    this.#port = port;
  }

  /** Cuts all connections off, and looks for no more. Idempotent. */
  destroy(): void {
    unsubscribe(ACCEPTED, this.#onAccepted);
    for (const socket of this.#sockets) socket.destroy();
  }

  readonly #onAccepted = (message: unknown): void => {
    const { socket } = message as { readonly socket: Socket };
    const isOurs =
      socket.localPort === this.#port &&
      (this.#host === undefined || socket.localAddress === this.#host);
    if (!isOurs) return;
    this.#sockets.add(socket);
    socket.once("close", () => this.#sockets.delete(socket));
  };
}
