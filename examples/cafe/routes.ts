/** The page, a stream of the newest orders, and a route that places an order. */
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import type { IncomingMessage, ServerResponse } from "node:http";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { type Cafe, NewOrder } from "./orders.ts";

export interface Site {
  readonly cafe: Cafe;
  readonly publicDirectory: string;
}

const MAX_BODY_BYTES = 1_024;
const LOCAL_HOST = /^(127\.0\.0\.1|localhost)(:\d+)?$/;
const FILES = new Map([
  ["GET /", { name: "index.html", type: "text/html" }],
  ["GET /page.js", { name: "page.js", type: "text/javascript" }],
  ["GET /style.css", { name: "style.css", type: "text/css" }],
]);

/** Answers a request, and never rejects. `signal` fires when the browser leaves or the server stops. */
export async function respond(
  { cafe, publicDirectory }: Site,
  request: IncomingMessage,
  response: ServerResponse,
  signal: AbortSignal,
): Promise<void> {
  const route = `${request.method} ${request.url?.split("?")[0]}`;
  const file = FILES.get(route);
  try {
    // Another site could reach this port by pointing its own name at the loopback address.
    if (!LOCAL_HOST.test(request.headers.host ?? "")) send(response, 403, "Use localhost.");
    else if (route === "GET /orders") await streamBoard(cafe, response, signal);
    else if (route === "POST /orders") await placeOrder(cafe, request, response);
    else if (file === undefined) send(response, 404, "There is no such page.");
    else send(response, 200, await readFile(join(publicDirectory, file.name), "utf8"), file.type);
  } catch (error) {
    if (!signal.aborted) console.error(error);
    if (response.headersSent) response.end();
    else send(response, 500, "The request failed. Check the list before you order again.");
  }
}

/** Sends each page as a server-sent event. A page is complete, so a reconnect needs no history. */
async function streamBoard(
  cafe: Cafe,
  response: ServerResponse,
  signal: AbortSignal,
): Promise<void> {
  response.writeHead(200, { "content-type": "text/event-stream", "cache-control": "no-store" });
  for await (const { items } of cafe.board(signal)) {
    const hasRoom = response.write(`data: ${JSON.stringify(items)}\n\n`);
    // While this waits for a slow browser, the view skips pages instead of buffering them.
    if (!hasRoom) await once(response, "drain", { signal });
  }
  response.end();
}

async function placeOrder(
  cafe: Cafe,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  // Browsers do not let the pages of other sites send this content type.
  if (request.headers["content-type"]?.split(";")[0] !== "application/json") {
    return send(response, 415, "Send the order as application/json.");
  }
  if (Number(request.headers["content-length"] ?? Infinity) > MAX_BODY_BYTES) {
    return send(response, 413, `An order needs a Content-Length of at most ${MAX_BODY_BYTES}.`);
  }
  const body = await json(request).catch(() => undefined);
  if (body === undefined) return send(response, 400, "The order is not valid JSON.");
  const { data, error } = NewOrder.safeParse(body);
  if (error) return send(response, 400, error.issues.map(({ message }) => message).join(" "));
  send(response, 201, JSON.stringify(await cafe.place(data)), "application/json");
}

function send(response: ServerResponse, status: number, body: string, type = "text/plain"): void {
  response.writeHead(status, {
    "content-type": `${type}; charset=utf-8`,
    "content-security-policy": "default-src 'self'; img-src data:; frame-ancestors 'none'",
    "x-content-type-options": "nosniff",
  });
  response.end(body);
}
