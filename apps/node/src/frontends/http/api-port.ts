/**
 * The listener at `--api-addr`, which speaks HTTP/1.1, and with TLS also HTTP/2. It does what its
 * protocols have in common: TLS, the checks of Host and Origin, CORS, the limits on connections, and
 * draining.
 */

import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { createServer as createHttp2Server, type Http2Server } from "node:http2";
import { createServer as createListener, type Server, type Socket } from "node:net";
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import type { TLSSocket } from "node:tls";
import type { Clock, ReceiveWindows } from "@titan/platform";
import { CallBatch } from "../../calls/rpc/call-batch.js";
import { HttpError, type HttpFailure } from "../../http-server/http-failure.js";
import { closeInStages, HttpListener } from "../../http-server/listener.js";
import { HTTP2_WINDOW_BYTES } from "../../model/http2-window.js";
import { KvError } from "../../model/kv/kv-error.js";
import type { Logger } from "../../model/logger.js";
import { SMALL_BYTES } from "../../model/memory-budget.js";
import { answerHalfClosed } from "../../model/node-internals.js";
import { callPlanOf, memoryPlanOf } from "../../model/settings/memory-settings.js";
import type { ConnectionVerdict } from "../../security/tls/connections.js";
import type { NodeTls } from "../../security/tls/node-tls.js";
import {
  type ApiConnection,
  CHECK_MS,
  type ConnectionDeps,
  IDLE_MS,
  MAX_HEADERS,
} from "./api-connection.js";
import { ApiOrigins, preflightHeaders } from "./api-origins.js";
import type { Exchange, ExchangeDeps, RequestHead } from "./exchange.js";
import { Http1Connection } from "./http1-connection.js";
import { Http2Connection, Http2Streams } from "./http2-connection.js";

export interface ApiProtocol {
  accepts(request: RequestHead): boolean;
  /** Serves a request that has passed the port's checks. What it throws goes to `refuse`. */
  serve(exchange: Exchange): Promise<void> | void;
  /** Tells the client of a failure, possibly after the response has begun. @default as JSON */
  refuse?(exchange: Exchange, failure: HttpFailure): void;
}

export interface ApiPortDeps extends ExchangeDeps {
  readonly tls: NodeTls | undefined;
  readonly clock: Pick<Clock, "schedule">;
  readonly logger: Logger;
  readonly windows?: ReceiveWindows;
  /** The node's own host names. */
  readonly names: readonly string[];
}

/** Each watch needs a connection or a stream. This many more are left for other requests. */
const SPARE_CONNECTIONS = 1024;
/** Room in the request line and headers beside a key, each byte of which may be escaped. */
const HEADER_BYTES = 32 * 1024;
/** Node's default length of the queue of connections that are not accepted yet. */
const BACKLOG = 512;
const TCP_OPTIONS = { noDelay: true, keepAlive: true, keepAliveInitialDelay: IDLE_MS };
/**
 * Requests for this path skip the client checks, because a load balancer's probe has no client
 * certificate and may send any host.
 */
export const PROBE_PATH = "/readyz";

export class ApiPort {
  /** `HOST:PORT`, with the actual port. */
  address = "";
  readonly #protocols: readonly ApiProtocol[];
  readonly #deps: ApiPortDeps & ConnectionDeps;
  readonly #listener: HttpListener<ApiConnection>;
  readonly #http1: Server;
  #http2: Http2Server | undefined;
  readonly #streams: Http2Streams;
  readonly #gate: ReturnType<NodeTls["gate"]> | undefined;
  readonly #origins: ApiOrigins;
  readonly #batch = new CallBatch();
  #cancelCheck: (() => void) | undefined;
  #isDraining = false;
  #closed: Promise<void> | undefined;

  constructor(protocols: readonly ApiProtocol[], deps: ApiPortDeps) {
    const { settings, tls, logger } = deps;
    this.#protocols = protocols;
    const maxHeaderBytes = HEADER_BYTES + 3 * settings.maxKeyBytes;
    this.#deps = { ...deps, maxHeaderBytes, serve: this.#enqueue };
    this.#origins = new ApiOrigins(deps.names, settings);
    const maxConnections = callPlanOf(memoryPlanOf(settings)).watches + SPARE_CONNECTIONS;
    this.#streams = new Http2Streams(maxConnections, deps.uploads.fullBytes);
    this.#http1 = this.#createHttp1();
    const alpn = settings.apiHttp2 ? "any-http" : "http/1.1";
    this.#gate = tls?.gate(alpn, (socket, verdict) => this.#admit(socket, verdict));
    const accept = this.#gate?.accept ?? ((socket: Socket) => this.#admit(socket));
    // Use a separate TCP listener. When the HTTP servers of Bun and Deno listen themselves, they
    // cannot close a connection in stages.
    const server = createListener(TCP_OPTIONS);
    const options = { flag: "--api-addr", label: "an API connection", maxConnections, logger };
    this.#listener = new HttpListener(server.on("connection", accept), options);
  }

  /** @throws NodeError `NODE_ADDRESS` */
  async listen(address: string): Promise<void> {
    this.address = await this.#listener.listen(address);
  }

  /**
   * Refuses new connections, and asks clients to leave. Requests that are on their way are served.
   * Resolves when idle connections have had time to close, or after `timeoutMs`.
   */
  async drain(timeoutMs: number): Promise<void> {
    let timer: NodeJS.Timeout | undefined;
    const waitMs = Math.min(timeoutMs, 2 * CHECK_MS);
    await Promise.race([this.#stop(), new Promise((done) => (timer = setTimeout(done, waitMs)))]);
    clearTimeout(timer);
  }

  /**
   * Drains, and cuts off the requests that are left after `timeoutMs`.
   * @returns whether all requests ended by themselves
   */
  async close(timeoutMs: number): Promise<boolean> {
    const closed = this.#stop();
    this.#drainConnections();
    let isDrained = true;
    this.#gate?.close();
    const timer = setTimeout(() => {
      this.#listener.server.on("connection", (socket) => socket.destroy());
      this.#gate?.close();
      for (const { socket, isBusy } of this.#listener.connections.values()) {
        isDrained &&= !isBusy;
        socket.destroy();
      }
    }, timeoutMs);
    await closed;
    clearTimeout(timer);
    this.#cancelCheck?.();
    return isDrained;
  }

  #drainConnections(): void {
    this.#isDraining = true;
    for (const connection of this.#listener.connections.values()) connection.drain();
  }

  #stop(): Promise<void> {
    return (this.#closed ??= this.#closeListener());
  }

  /**
   * Accepts the queued connections before closing the listener, because the system would reset
   * them. Node accepts one per event loop iteration.
   */
  async #closeListener(): Promise<void> {
    let quietTurns = 0;
    this.#listener.server.on("connection", () => (quietTurns = 0));
    for (let turn = 0; turn < BACKLOG && quietTurns < 2; turn += 1, quietTurns += 1)
      await yieldToEventLoop();
    const closed = new Promise((resolve) => this.#listener.server.close(resolve));
    // Drain only now. Clients that were told to leave earlier would reconnect just as the listener
    // closes.
    this.#drainConnections();
    await closed;
  }

  #createHttp1(): Server {
    const server = createServer({
      maxHeaderSize: this.#deps.maxHeaderBytes,
      // Disable Node's timeouts. Those of `ApiConnection` allow for slow links, and need no timer
      // for each request.
      keepAliveTimeout: 0,
      headersTimeout: 0,
      requestTimeout: 0,
      // Node would reject a missing Host header without telling the client why.
      requireHostHeader: false,
    });
    answerHalfClosed(server);
    // Node silently drops headers beyond its limit, even a precondition. Allowing one extra header
    // lets us detect that a request has too many.
    server.maxHeadersCount = MAX_HEADERS + 1;
    // Node's implementation would also close connections whose last response is not sent yet.
    server.closeIdleConnections = () => undefined;
    for (const event of ["request", "checkContinue", "checkExpectation"]) {
      server.on(event, ({ socket }: IncomingMessage, response: ServerResponse) => {
        const connection = this.#listener.connections.get(socket);
        if (connection instanceof Http1Connection) connection.add(response);
        else socket.destroy();
      });
    }
    return server.on("clientError", ({ code = "" }: NodeJS.ErrnoException, socket) => {
      const connection =
        code.startsWith("HPE_") && this.#listener.connections.get(socket as Socket);
      if (connection instanceof Http1Connection) connection.refuseMalformed(code);
      else socket.destroy();
    });
  }

  #startHttp2(connection: Http2Connection): void {
    const { settings, maxHeaderBytes } = this.#deps;
    this.#http2 ??= createHttp2Server({
      // This limit, in megabytes, is effectively off. It would count unsent responses, which the
      // memory budgets already bound.
      maxSessionMemory: 2 ** 20,
      maxHeaderListPairs: MAX_HEADERS,
      settings: {
        initialWindowSize: HTTP2_WINDOW_BYTES,
        maxConcurrentStreams: settings.maxStreamsPerConnection,
        // Beyond this, Node resets the stream without a reason.
        maxHeaderListSize: maxHeaderBytes + HEADER_BYTES,
      },
    });
    this.#http2.once("session", (session) => {
      session.on("stream", (stream) => this.#deps.windows?.add(stream));
      connection.attach(session);
    });
    this.#http2.emit("connection", connection.socket);
  }

  /**
   * @returns a function that drains the connection when its client certificate must be checked
   *   again
   */
  #admit(socket: Socket, verdict?: ConnectionVerdict): (() => void) | undefined {
    const connection =
      (socket as TLSSocket).alpnProtocol === "h2"
        ? new Http2Connection(socket, verdict?.refusal, this.#deps, this.#streams)
        : new Http1Connection(socket, verdict?.refusal, this.#deps);
    const { peer } = connection;
    const verdicts = this.#deps.tls?.grpcConnections;
    // One remote port can connect to two local addresses. They must not share an identity.
    if (verdicts?.has(peer) === true || !this.#listener.admit(connection)) {
      socket.destroy();
      return undefined;
    }
    if (verdict !== undefined) verdicts?.set(peer, verdict);
    socket.once("close", () => verdicts?.delete(peer));
    if (connection instanceof Http2Connection) this.#startHttp2(connection);
    else {
      closeInStages(socket);
      socket.allowHalfOpen = true;
      // The HTTP server must see the end first, so that it can refuse an incomplete request.
      socket.once("end", () => process.nextTick(() => connection.onInputEnd()));
      this.#http1.emit("connection", socket.resume());
    }
    if (this.#isDraining) connection.drain();
    this.#cancelCheck ??= this.#deps.clock.schedule(CHECK_MS, () => this.#check());
    return verdict?.certificate === undefined ? undefined : () => connection.drain();
  }

  #check(): void {
    let roomBytes = this.#deps.uploads.fullBytes;
    for (const connection of this.#listener.connections.values()) {
      connection.check();
      const { bufferedBytes } = connection;
      if (bufferedBytes > SMALL_BYTES && (roomBytes -= bufferedBytes) < 0)
        connection.socket.destroy();
    }
    const { clock } = this.#deps;
    const isNeeded = this.#listener.connections.size > 0;
    this.#cancelCheck = isNeeded ? clock.schedule(CHECK_MS, () => this.#check()) : undefined;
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
      if (!/\b100-continue\b/i.test(exchange.expectation ?? "100-continue")) {
        throw new HttpError("EXPECTATION_FAILED", "Expect supports only 100-continue");
      }
      if (protocol === undefined) throw new HttpError("PATH_UNKNOWN", "nothing is served here");
      void protocol.serve(exchange)?.catch((error: unknown) => refuse(protocol, exchange, error));
    } catch (error) {
      refuse(protocol, exchange, error);
    }
  }

  #checkClient(exchange: Exchange, connection: ApiConnection): void {
    const { refusal, peer } = connection;
    const message = this.#origins.refusalOf(exchange, connection);
    if (refusal !== undefined) {
      connection.drain();
      // Browsers send no client certificate with a preflight request.
      if (preflightHeaders(exchange) !== undefined) return;
      this.#deps.tls?.noteRefusal(refusal, peer);
      throw new KvError({ code: "UNAUTHENTICATED", message: refusal, metadata: { layer: "tls" } });
    }
    if (message !== undefined) throw new KvError({ code: "PERMISSION_DENIED", message });
  }
}

function refuse(protocol: ApiProtocol | undefined, exchange: Exchange, error: unknown): void {
  if (exchange.isGone) return;
  const failure = exchange.failureOf(error);
  if (protocol?.refuse !== undefined) protocol.refuse(exchange, failure);
  else exchange.sendFailure(failure, error instanceof HttpError ? error.headers : []);
}
