/**
 * The HTTP port. Each connection carries one request and has a fixed time for everything, from the
 * handshake to reading the answer. At the limit of connections the oldest one makes room, so
 * silent connections cannot keep probes and scrapes out.
 */

import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import {
  type AddressInfo,
  createServer as createListener,
  type Server,
  type Socket,
} from "node:net";
import { type Clock, reasonOf } from "@titan/platform";
import type { Logger } from "../model/logger.js";
import { NodeError } from "../model/node-error.js";
import { hostOf, splitAddress } from "../model/settings/host-port.js";
import type { NodeTls } from "../security/tls/node-tls.js";

export const MAX_CONNECTIONS = 256;
export const CONNECTION_MS = 15_000;
/** The probes of Kubernetes and of load balancers have no client certificate. */
const OPEN_PATHS = new Set(["/livez", "/readyz", "/rolloutz"]);
/** HAProxy checks with OPTIONS by default, so that gets the status that GET would. */
const METHODS = ["GET", "HEAD", "OPTIONS"];
/** The scheme and authority of a target in absolute form (RFC 9112, section 3.2.2). */
const ORIGIN = /^https?:\/\/[^/?]*/i;

export interface Page {
  readonly status: number;
  readonly body: string;
  readonly contentType?: string;
}

interface HttpPortDeps {
  readonly pages: ReadonlyMap<string, () => Page | Promise<Page>>;
  readonly clock: Pick<Clock, "schedule">;
  readonly logger: Logger;
  readonly tls?: NodeTls | undefined;
}

export interface HttpPort {
  /** `HOST:PORT`, with the actual port. */
  readonly address: string;
  close(): Promise<void>;
}

/** @throws NodeError `NODE_ADDRESS` */
export async function openHttpPort(address: string, deps: HttpPortDeps): Promise<HttpPort> {
  const http = createServer((request, response) => void answer(request, response, deps));
  http.maxRequestsPerSocket = 1;
  deps.tls?.secureHttp(http);
  const sockets = new Set<Socket>();
  const drop = (socket: Socket): void => {
    sockets.delete(socket);
    socket.destroy();
  };
  const listener = createListener({ allowHalfOpen: true }, (socket) => {
    const [oldest = socket] = sockets;
    if (sockets.size >= MAX_CONNECTIONS) drop(oldest);
    sockets.add(socket);
    const cancel = deps.clock.schedule(CONNECTION_MS, () => drop(socket));
    socket.on("error", () => drop(socket));
    socket.once("close", () => {
      cancel();
      sockets.delete(socket);
    });
    http.emit("connection", socket);
  });
  const bound = await listenHttp(listener, address, "--http-addr");
  listener.on("error", (error) => deps.logger.warn({ error }, "an HTTP connection was lost"));
  return {
    address: bound,
    close: () =>
      new Promise((resolve) => {
        listener.close(() => resolve());
        for (const socket of sockets) drop(socket);
      }),
  };
}

/** @returns `HOST:PORT` with the actual port @throws NodeError `NODE_ADDRESS` */
export async function listenHttp(server: Server, address: string, flag: string): Promise<string> {
  const { host, port } = splitAddress(address);
  await once(server.listen(port, hostOf(address)), "listening").catch((cause: unknown) => {
    const message = `cannot listen on ${address}: ${reasonOf(cause)}. Choose another ${flag}`;
    throw new NodeError("NODE_ADDRESS", message, { cause });
  });
  return `${host}:${(server.address() as AddressInfo).port}`;
}

/**
 * After its last response, Node closes a socket in both directions. A client that is still sending
 * then gets a reset, and loses the response. This closes only the sending direction (RFC 9112,
 * section 9.6), so the caller must limit how long the client keeps the other one open.
 */
export function closeInStages(socket: Socket): void {
  socket.destroySoon = () => void socket.end();
}

export function hasBody({ headers }: IncomingMessage): boolean {
  return "transfer-encoding" in headers || Number(headers["content-length"]) > 0;
}

async function answer(request: IncomingMessage, response: ServerResponse, deps: HttpPortDeps) {
  const { status, body, contentType = "text/plain; charset=utf-8" } = await pageOf(request, deps);
  if (hasBody(request)) closeInStages(request.socket);
  response.writeHead(status, {
    "content-type": contentType,
    "content-length": Buffer.byteLength(body),
    "cache-control": "no-store",
    allow: METHODS.join(", "),
    connection: "close",
  });
  response.end(body);
}

async function pageOf(
  request: IncomingMessage,
  { pages, logger, tls }: HttpPortDeps,
): Promise<Page> {
  const path = request.url?.replace(ORIGIN, "").split("?")[0] ?? "";
  const refusal = OPEN_PATHS.has(path) ? undefined : tls?.refusalOf(request.socket);
  if (refusal !== undefined) return { status: 403, body: `${refusal}\n` };
  const page = pages.get(path);
  if (page === undefined) {
    return { status: 404, body: `This port serves ${[...pages.keys()].join(", ")}.\n` };
  }
  if (!METHODS.includes(request.method ?? "")) {
    return { status: 405, body: "Use GET.\n" };
  }
  try {
    const shown = await page();
    if (shown.status !== 200 || request.method === "OPTIONS") return shown;
    const { "if-match": match = "*", "if-none-match": noneMatch } = request.headers;
    if (match !== "*") return { status: 412, body: "This page has no ETag.\n" };
    return noneMatch === "*" ? { ...shown, status: 304 } : shown;
  } catch (error) {
    logger.error({ error, path }, "an HTTP request failed");
    return { status: 500, body: "Internal error; the node's log has the details.\n" };
  }
}
