/** The console's listener: TLS, and the limits on connections and request bodies. */

import { createServer, type IncomingMessage, type RequestListener, type Server } from "node:http";
import type { Socket } from "node:net";
import { invalidField, KvError } from "../../model/kv/kv-error.js";
import type { Logger } from "../../model/logger.js";
import { closeInStages, hasBody, listenHttp } from "../../monitoring/http-port.js";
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

export class ConsolePort {
  readonly #server: Server;
  /** By peer, the least recently used first. */
  readonly #sockets = new Map<string, Socket>();
  readonly #maxBodyBytes: number;
  /** The bytes received of each incomplete body, the oldest first. */
  readonly #bodies = new Map<IncomingMessage, number>();

  constructor(serve: RequestListener, maxBodyBytes: number, tls: NodeTls | undefined) {
    this.#maxBodyBytes = maxBodyBytes;
    this.#server = createServer({ requestTimeout: REQUEST_MS, keepAliveTimeout: IDLE_MS }, serve);
    this.#server.timeout = IDLE_MS;
    tls?.secureHttp(this.#server, (socket, verdict) => register(tls, socket, verdict));
    this.#server.on("connection", (socket: Socket) => this.#admit(socket));
    this.#server.on("request", (request) => {
      this.touch(request.socket);
      if (hasBody(request)) closeInStages(request.socket);
    });
  }

  /** @returns `HOST:PORT` with the actual port @throws NodeError `NODE_ADDRESS` */
  async listen(address: string, logger: Logger): Promise<string> {
    const bound = await listenHttp(this.#server, address, "--console-addr");
    this.#server.on("error", (error) => logger.warn({ error }, "a console connection was lost"));
    return bound;
  }

  /** Makes a connection the last one to be closed for room. */
  touch(socket: Socket): void {
    const peer = peerOf(socket);
    const raw = this.#sockets.get(peer);
    if (raw !== undefined && this.#sockets.delete(peer)) this.#sockets.set(peer, raw);
  }

  /** @throws KvError `FIELD_INVALID` */
  async readJson(request: IncomingMessage): Promise<unknown> {
    const chunks: Buffer[] = [];
    let size = 0;
    try {
      // An oversized body is read to its end, or the browser would not show the answer.
      for await (const chunk of request as AsyncIterable<Buffer>) {
        size += chunk.length;
        if (size > this.#maxBodyBytes) continue;
        chunks.push(chunk);
        this.#hold(request, size);
      }
    } finally {
      this.#bodies.delete(request);
    }
    if (size > this.#maxBodyBytes) {
      const message = `the request exceeds ${this.#maxBodyBytes} bytes: see --max-value-bytes`;
      throw new KvError({ code: "VALUE_TOO_LARGE", message });
    }
    try {
      return JSON.parse(Buffer.concat(chunks).toString());
    } catch {
      throw invalidField("request", "expected JSON");
    }
  }

  /** Idempotent. */
  close(): Promise<void> {
    return new Promise((resolve) => {
      this.#server.close(() => resolve());
      for (const socket of this.#sockets.values()) socket.destroy();
    });
  }

  #hold(request: IncomingMessage, size: number): void {
    let total = 0;
    for (const bytes of this.#bodies.set(request, size).values()) total += bytes;
    if (total <= MAX_FULL_BODIES * this.#maxBodyBytes) return;
    const [oldest = request] = this.#bodies.keys();
    this.#bodies.delete(oldest);
    oldest.destroy();
  }

  #admit(socket: Socket): void {
    const peer = peerOf(socket);
    // One remote port can connect to two local addresses. They must not share an identity.
    if (this.#sockets.has(peer)) {
      socket.destroy();
      return;
    }
    if (this.#sockets.size >= MAX_CONNECTIONS) {
      [...this.#sockets.values()].find(({ destroyed }) => !destroyed)?.destroy();
    }
    this.#sockets.set(peer, socket);
    socket.once("close", () => this.#sockets.delete(peer));
  }
}

/** Tells access control the certificate. @returns what to do once that needs a new check */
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
