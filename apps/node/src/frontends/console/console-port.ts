/** The console's listener: TLS, and the limits on connections and request bodies. */

import { createServer, type IncomingMessage, type RequestListener } from "node:http";
import type { Socket } from "node:net";
import { finished } from "node:stream/promises";
import { closeInStages, HttpListener, hasBody } from "../../http-server/listener.js";
import { RequestBody } from "../../http-server/request-body.js";
import { invalidField, KvError } from "../../model/kv/kv-error.js";
import type { Logger } from "../../model/logger.js";
import { MemoryBudget } from "../../model/memory-budget.js";
import type { Timers } from "../../model/waiting.js";
import type { ConnectionVerdict } from "../../security/tls/connections.js";
import type { NodeTls } from "../../security/tls/node-tls.js";

const MAX_CONNECTIONS = 512;
/** Longer than the 60 s for which common proxies keep an idle connection. */
const IDLE_MS = 75_000;
const REQUEST_MS = 60_000;
/** All bodies in transit together may be this many times the largest one. */
const MAX_FULL_BODIES = 8;

/** The client's address in the audit log. It never equals that of a gRPC connection. */
export function peerOf({ remoteAddress, remotePort }: Socket): string {
  return `console/${remoteAddress}:${remotePort}`;
}

export class ConsolePort extends HttpListener {
  readonly #maxBodyBytes: number;
  readonly #uploads: MemoryBudget;

  constructor(
    serve: RequestListener,
    maxBodyBytes: number,
    { tls, clock, logger }: { tls: NodeTls | undefined; clock: Timers; logger: Logger },
  ) {
    const server = createServer({ requestTimeout: REQUEST_MS, keepAliveTimeout: IDLE_MS }, serve);
    const label = "a console connection";
    super(server, { flag: "--console-addr", label, maxConnections: MAX_CONNECTIONS, logger });
    this.#maxBodyBytes = maxBodyBytes;
    this.#uploads = new MemoryBudget(MAX_FULL_BODIES * maxBodyBytes, clock);
    server.timeout = IDLE_MS;
    tls?.secureHttp(server, (socket, verdict) => register(tls, socket, verdict));
    server.on("connection", (socket: Socket) => {
      // One remote port can connect to two local addresses. They must not share an identity.
      if (!this.admit({ socket }, peerOf(socket))) socket.destroy();
    });
    server.on("request", (request) => {
      this.touch(peerOf(request.socket));
      if (hasBody(request)) closeInStages(request.socket);
    });
  }

  /** @throws KvError `FIELD_INVALID`, `VALUE_TOO_LARGE`, `OVERLOADED` */
  async readJson(request: IncomingMessage, peer: string, signal: AbortSignal): Promise<unknown> {
    const bytes = this.#maxBodyBytes;
    const message = `the request exceeds ${bytes} bytes: see --max-value-bytes`;
    const exceeded = () => new KvError({ code: "VALUE_TOO_LARGE", message });
    const source = { request, input: request, isReceived: false, peer, signal };
    const body = new RequestBody(source, this.#uploads, REQUEST_MS);
    request.once("close", () => body.release());
    try {
      return JSON.parse((await body.read({ bytes, exceeded })).toString());
    } catch (error) {
      if (error instanceof SyntaxError) throw invalidField("request", "expected JSON");
      // A refused body is read to its end, or the browser would not show the answer.
      await finished(request.resume());
      throw error;
    } finally {
      body.release();
    }
  }
}

/**
 * Registers the connection's client certificate for access control.
 * @returns a function that closes the connection when the certificate must be checked again
 */
function register(
  tls: NodeTls,
  socket: Socket,
  verdict: ConnectionVerdict,
): (() => void) | undefined {
  if (verdict.certificate === undefined) return undefined;
  const peer = peerOf(socket);
  tls.grpcConnections.set(peer, verdict);
  socket.once("close", () => tls.grpcConnections.delete(peer));
  return () => socket.destroy();
}
