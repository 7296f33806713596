/** The gRPC server: which services, which bounds, where it listens, how it stops. */
import { reasonOf } from "@titan/platform";
import { ServerReflectionDefinition } from "@titan/proto";
import { createServer } from "nice-grpc";
import { HealthDefinition } from "nice-grpc-server-health";
import { NodeError } from "./node-error.js";
import { ServerSockets } from "./server-sockets.js";
import { addServices, type ContractServices } from "./services/add-services.js";
import { tellTimeLeft } from "./services/call-deadline.js";
import { boundHalfReceived } from "./services/half-received.js";
import type { HealthState } from "./services/health-service.js";
import { explainOversizedRequests } from "./services/oversized-requests.js";
import { reflectionService } from "./services/reflection-service.js";
import type { NodeTls } from "./tls/node-tls.js";
import { SecureGrpcPort } from "./tls/secure-grpc-port.js";

/** Bounds on connections and messages. */
export interface GrpcLimits {
  readonly messageBytes: number;
  /** Of all requests together that have come in part. */
  readonly halfReceivedBytes: number;
  readonly streamsPerConnection: number;
}

/** What the server serves. */
export interface Services extends ContractServices {
  readonly health: HealthState;
}

/** A server that listens. */
export interface GrpcServer {
  /** `HOST:PORT` with the actual port. */
  readonly address: string;
  /**
   * Takes no new connection, waits for calls under way, and cuts off what is left after `timeoutMs`. No connection is
   * open afterwards.
   * @returns whether all calls ended by themselves
   */
  close(timeoutMs: number): Promise<boolean>;
}

/** A peer that answers no ping for this long is gone, and its calls are freed. */
const KEEPALIVE_INTERVAL_MS = 30_000;
const KEEPALIVE_TIMEOUT_MS = 10_000;

/**
 * Listens on `address` (`HOST:PORT`).
 * @throws NodeError `NODE_ADDRESS`
 */
export async function listenGrpc(
  address: string,
  services: Services,
  limits: GrpcLimits,
  tls?: NodeTls,
): Promise<GrpcServer> {
  const secure = tls && new SecureGrpcPort(tls);
  const server = createServer({
    interceptors: [
      await explainOversizedRequests(limits.messageBytes),
      await boundHalfReceived(limits.halfReceivedBytes),
      tellTimeLeft(Date.now),
      ...(secure === undefined ? [] : [secure.interceptor]),
    ],
    "grpc.max_receive_message_length": limits.messageBytes,
    "grpc.max_send_message_length": -1,
    "grpc.max_concurrent_streams": limits.streamsPerConnection,
    "grpc.keepalive_time_ms": KEEPALIVE_INTERVAL_MS,
    "grpc.keepalive_timeout_ms": KEEPALIVE_TIMEOUT_MS,
    // Statistics for each call and message that nobody reads.
    "grpc.enable_channelz": 0,
  });
  addServices(server, services);
  server.add(HealthDefinition, services.health.service());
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
  // grpc-js wraps the system's words: "No address added out of total 1 resolved errors: [listen …]".
  const why = /errors: \[(.+)\]$/.exec(message)?.[1] ?? message;
  const advice = why.includes("EADDRINUSE")
    ? "another server runs there: stop it, or choose another address with --grpc-addr"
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
