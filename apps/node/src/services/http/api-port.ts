/**
 * The listener at `--api-addr`, which speaks HTTP/1.1. It does what its protocols have in common:
 * TLS, the checks of Host and Origin, CORS, the limits on connections, and draining.
 */

import {
  createServer,
  type IncomingMessage,
  type Server,
  type ServerResponse,
  STATUS_CODES,
} from "node:http";
import type { Socket } from "node:net";
import type { Clock } from "@titan/platform";
import { invalidField, KvError } from "../../model/kv/kv-error.js";
import type { Logger } from "../../model/logger.js";
import { SMALL_BYTES } from "../../model/memory-budget.js";
import { callPlanOf, memoryPlanOf } from "../../model/settings/memory-settings.js";
import { listenHttp } from "../monitoring/http-port.js";
import { CallBatch } from "../rpc/call-batch.js";
import type { ConnectionVerdict } from "../tls/connections.js";
import type { NodeTls } from "../tls/node-tls.js";
import { ApiConnection, CHECK_MS, IDLE_MS } from "./api-connection.js";
import { ApiOrigins, preflightHeaders } from "./api-origins.js";
import { Exchange, type ExchangeDeps } from "./exchange.js";
import {
  errorBodyOf,
  HttpError,
  type HttpFailure,
  httpFailure,
  statusCodeOf,
} from "./http-failure.js";

export interface ApiProtocol {
  accepts(request: IncomingMessage): boolean;
  /** Serves a request that has passed the port's checks. What it throws goes to `refuse`. */
  serve(exchange: Exchange): Promise<void> | void;
  /** Tells the client of a failure, possibly after the response has begun. @default as JSON */
  refuse?(exchange: Exchange, failure: HttpFailure): void;
}

export interface ApiPortDeps extends ExchangeDeps {
  readonly tls: NodeTls | undefined;
  readonly clock: Pick<Clock, "schedule">;
  readonly logger: Logger;
  /** The node's own host names. */
  readonly names: readonly string[];
}

/** Each watch needs a connection. This many more are left for other requests. */
const SPARE_CONNECTIONS = 1024;
/** Room in the request line and headers beside a key, each byte of which may be escaped. */
const HEADER_BYTES = 32 * 1024;
/** A load balancer's probe has no client certificate, and may send any host. */
export const PROBE_PATH = "/readyz";

export class ApiPort {
  /** `HOST:PORT`, with the actual port. */
  address = "";
  readonly #protocols: readonly ApiProtocol[];
  readonly #deps: ApiPortDeps;
  readonly #server: Server;
  readonly #origins: ApiOrigins;
  /** The oldest first. */
  readonly #connections = new Map<Socket, ApiConnection>();
  readonly #batch = new CallBatch();
  readonly #maxConnections: number;
  readonly #maxHeaderBytes: number;
  #cancelCheck: (() => void) | undefined;
  #closed: Promise<void> | undefined;

  constructor(protocols: readonly ApiProtocol[], deps: ApiPortDeps) {
    const { settings, tls } = deps;
    this.#protocols = protocols;
    this.#deps = deps;
    this.#origins = new ApiOrigins(deps.names, settings);
    this.#maxConnections = callPlanOf(memoryPlanOf(settings)).watches + SPARE_CONNECTIONS;
    this.#maxHeaderBytes = HEADER_BYTES + 3 * settings.maxKeyBytes;
    const server = createServer({
      maxHeaderSize: this.#maxHeaderBytes,
      // The limits of `ApiConnection` allow for slow links, and need no timer for each request.
      keepAliveTimeout: 0,
      headersTimeout: 0,
      requestTimeout: 0,
      keepAlive: true,
      keepAliveInitialDelay: IDLE_MS,
    });
    this.#server = server;
    // Node would also close those whose last response is not sent yet.
    server.closeIdleConnections = () => undefined;
    server.on("request", (_request, response) => this.#receive(response, false));
    server.on("checkContinue", (_request, response) => this.#receive(response, true));
    server.on("clientError", (error, socket) => this.#onMalformed(error, socket as Socket));
    if (tls === undefined) server.on("connection", (socket: Socket) => this.#admit(socket));
    else tls.secureHttp(server, (socket, verdict) => this.#admit(socket, verdict));
  }

  /** @throws NodeError `NODE_ADDRESS` */
  async listen(address: string): Promise<void> {
    this.address = await listenHttp(this.#server, address, "--api-addr");
    const { logger } = this.#deps;
    this.#server.on("error", (error) => logger.warn({ error }, "an API connection was lost"));
  }

  /**
   * Refuses new connections, and cuts off the requests that are left after `timeoutMs`.
   * @returns whether all requests ended by themselves
   */
  async close(timeoutMs: number): Promise<boolean> {
    this.#closed ??= new Promise((resolve) => this.#server.close(() => resolve()));
    let isDrained = true;
    for (const connection of this.#connections.values()) connection.drain();
    const timer = setTimeout(() => {
      for (const { socket, isBusy } of this.#connections.values()) {
        isDrained &&= !isBusy;
        socket.destroy();
      }
    }, timeoutMs);
    await this.#closed;
    clearTimeout(timer);
    this.#cancelCheck?.();
    return isDrained;
  }

  /** @returns what to do once the connection's certificate needs a new check */
  #admit(socket: Socket, verdict?: ConnectionVerdict): (() => void) | undefined {
    const connection = new ApiConnection(socket, verdict?.refusal, this.#enqueue);
    const { peer } = connection;
    const verdicts = this.#deps.tls?.grpcConnections;
    // One remote port can connect to two local addresses. They must not share an identity.
    if (verdicts?.has(peer) === true || !this.#makeRoom()) {
      socket.destroy();
      return undefined;
    }
    this.#connections.set(socket, connection);
    if (verdict !== undefined) verdicts?.set(peer, verdict);
    socket.once("close", () => {
      this.#connections.delete(socket);
      verdicts?.delete(peer);
    });
    this.#cancelCheck ??= this.#deps.clock.schedule(CHECK_MS, () => this.#check());
    return verdict?.certificate === undefined ? undefined : () => connection.drain();
  }

  /** The oldest connection without a whole request makes room, so that none can lock others out. */
  #makeRoom(): boolean {
    if (this.#connections.size < this.#maxConnections) return true;
    for (const { socket, isServing } of this.#connections.values()) {
      if (isServing) continue;
      this.#connections.delete(socket);
      socket.destroy();
      return true;
    }
    return false;
  }

  #check(): void {
    let roomBytes = this.#deps.uploads.fullBytes;
    for (const connection of this.#connections.values()) {
      if (connection.check()) {
        this.#cutOff(
          connection,
          httpFailure("REQUEST_TIMED_OUT", "the headers arrived too slowly"),
        );
      }
      const { heldBytes } = connection;
      if (heldBytes > SMALL_BYTES && (roomBytes -= heldBytes) < 0) connection.socket.destroy();
    }
    const { clock } = this.#deps;
    const isNeeded = this.#connections.size > 0;
    this.#cancelCheck = isNeeded ? clock.schedule(CHECK_MS, () => this.#check()) : undefined;
  }

  #receive(response: ServerResponse, expectsContinue: boolean): void {
    const { socket } = response.req;
    const connection = this.#connections.get(socket);
    if (connection === undefined) socket.destroy();
    else connection.add(new Exchange(this.#deps, response, connection.peer, expectsContinue));
  }

  /** A chunked body is read at once, since its unread chunks can cost far more than their bytes. */
  readonly #enqueue = (exchange: Exchange, connection: ApiConnection): void => {
    if ("transfer-encoding" in exchange.request.headers) this.#serve(exchange, connection);
    else this.#batch.add({ serve: () => this.#serve(exchange, connection) });
  };

  #serve(exchange: Exchange, connection: ApiConnection): void {
    if (exchange.isGone) return;
    const { request } = exchange;
    const protocol = this.#protocols.find((one) => one.accepts(request));
    try {
      if (request.url !== PROBE_PATH) this.#checkClient(exchange, connection);
      const preflight = preflightHeaders(exchange);
      if (preflight !== undefined) return exchange.send(204, preflight);
      if (protocol === undefined) throw new HttpError("PATH_UNKNOWN", "nothing is served here");
      void protocol.serve(exchange)?.catch((error: unknown) => refuse(protocol, exchange, error));
    } catch (error) {
      refuse(protocol, exchange, error);
    }
  }

  #checkClient(exchange: Exchange, connection: ApiConnection): void {
    const { refusal, peer } = connection;
    const message = this.#origins.judge(exchange, connection);
    if (refusal !== undefined) {
      this.#deps.tls?.noteRefusal(refusal, peer);
      exchange.response.shouldKeepAlive = false;
      throw new KvError({ code: "UNAUTHENTICATED", message: refusal, metadata: { layer: "tls" } });
    }
    if (message !== undefined) throw new KvError({ code: "PERMISSION_DENIED", message });
  }

  #onMalformed(error: NodeJS.ErrnoException, socket: Socket): void {
    const connection = this.#connections.get(socket);
    if (connection === undefined || error.code?.startsWith("HPE_") !== true) {
      socket.destroy();
    } else if (connection.isServing) {
      // The request before it may be applied, so its client must get that answer and no other.
      connection.drain();
    } else if (error.code === "HPE_HEADER_OVERFLOW") {
      const message = `the URL and headers exceed ${this.#maxHeaderBytes} bytes`;
      this.#cutOff(connection, httpFailure("HEADERS_TOO_LARGE", message));
    } else {
      const problem = `expected HTTP/1.1, with special characters percent-encoded (${error.code})`;
      this.#cutOff(connection, this.#deps.describe(invalidField("request", problem)));
    }
  }

  /** Answers where Node has made no response object, and closes the connection. */
  #cutOff({ socket, isResponding }: ApiConnection, failure: HttpFailure): void {
    if (socket.writable && !isResponding) {
      const status = statusCodeOf(failure);
      const body = `${JSON.stringify(errorBodyOf(failure))}\n`;
      socket.write(
        `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\ncontent-type: application/json\r\n` +
          `content-length: ${Buffer.byteLength(body)}\r\nconnection: close\r\n\r\n${body}`,
      );
    }
    socket.destroy();
  }
}

function refuse(protocol: ApiProtocol | undefined, exchange: Exchange, error: unknown): void {
  if (exchange.isGone) return;
  const failure = exchange.failureOf(error);
  if (protocol?.refuse !== undefined) protocol.refuse(exchange, failure);
  else exchange.sendFailure(failure, error instanceof HttpError ? error.headers : []);
}
