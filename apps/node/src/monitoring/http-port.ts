/**
 * The HTTP port for metrics and probes. Each connection carries one request, and has one deadline
 * for everything from the handshake to reading the response. At the connection limit the oldest
 * connection is closed, so idle connections cannot lock out probes and scrapes.
 */

import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { createServer as createListener } from "node:net";
import type { Clock } from "@titan/platform";
import { closeInStages, HttpListener, hasBody } from "../http-server/listener.js";
import { splitTarget } from "../http-server/url-parts.js";
import type { Logger } from "../model/logger.js";
import type { NodeTls } from "../security/tls/node-tls.js";

export const MAX_CONNECTIONS = 256;
/** Probes must get through when clients have used up their file descriptors. */
const RESERVED_CONNECTIONS = 16;
export const CONNECTION_MS = 15_000;
/**
 * These paths need no client certificate, because the probes of Kubernetes and of load balancers
 * have none.
 */
const OPEN_PATHS = new Set(["/livez", "/readyz", "/rolloutz"]);
/** HAProxy's health checks use OPTIONS by default, so OPTIONS returns the same status as GET. */
const METHODS = ["GET", "HEAD", "OPTIONS"];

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
  const listener = new HttpListener(createListener({ allowHalfOpen: true }), {
    flag: "--http-addr",
    label: "an HTTP connection",
    maxConnections: MAX_CONNECTIONS,
    reservedConnections: RESERVED_CONNECTIONS,
    logger: deps.logger,
  });
  listener.server.on("connection", (socket) => {
    const drop = (): void => void socket.destroy();
    listener.admit({ socket });
    socket.on("error", drop).once("close", deps.clock.schedule(CONNECTION_MS, drop));
    http.emit("connection", socket);
  });
  return { address: await listener.listen(address), close: () => listener.close() };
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
  const { path } = splitTarget(request.url ?? "");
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
