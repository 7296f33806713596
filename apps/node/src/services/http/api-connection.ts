/** A connection to the HTTP API: its requests in order, and the time limits on a slow client. */

import type { Socket } from "node:net";
import { deliveredBytes, unreadChunks } from "../../model/node-internals.js";
import type { Exchange } from "./exchange.js";

/** Limits count checks, not time, so that a pause of the node is not blamed on its clients. */
export const CHECK_MS = 500;
/** For the request line and the headers together. */
export const HEAD_MS = 10_000;
/** A body may pause for this long, and must average {@link MIN_BYTES_PER_CHECK} beyond it. */
export const BODY_MS = 10_000;
/** How long a client may leave a response unread, beside its credit for what it has read. */
export const UNREAD_MS = 30_000;
/** How long the rest of a body is read and dropped after its request has been answered. */
export const LINGER_MS = 5_000;
/** Longer than the 60 s for which common proxies keep an idle connection. */
export const IDLE_MS = 75_000;
const MIN_BYTES_PER_CHECK = 512;
/** What a buffer takes beside its bytes. */
const CHUNK_BYTES = 256;
const MAX_PIPELINED = 32;

type Phase = "idle" | "head" | "body" | "serving" | "unread" | "linger";

const LIMIT_MS: Readonly<Record<Phase, number>> = {
  idle: IDLE_MS,
  head: HEAD_MS,
  body: BODY_MS,
  serving: Infinity,
  unread: UNREAD_MS,
  linger: LINGER_MS,
};

export class ApiConnection {
  readonly socket: Socket;
  /** The client's address for access control and audit. It never equals that of a gRPC client. */
  readonly peer: string;
  /** Why TLS allows no request on it. */
  readonly refusal: string | undefined;
  /** The last Host header that has passed the check. */
  allowedHost: string | undefined;
  readonly #serve: (exchange: Exchange, connection: ApiConnection) => void;
  /** Pipelined requests are served one at a time, so each sees the effect of those before it. */
  readonly #queue: Exchange[] = [];
  /** The latest request, until a check finds that it has arrived whole. */
  #latest: Exchange["request"] | undefined;
  #isDraining = false;
  #phase: Phase = "head";
  #lateMs = 0;
  #movedBytes = 0;
  /** What `bytesRead` has beyond this belongs to the headers of the next request. */
  #parsedBytes = 0;

  constructor(
    socket: Socket,
    refusal: string | undefined,
    serve: (exchange: Exchange, connection: ApiConnection) => void,
  ) {
    this.socket = socket;
    this.peer = `api/${socket.remoteAddress}:${socket.remotePort}`;
    this.refusal = refusal;
    this.#serve = serve;
  }

  get isBusy(): boolean {
    return this.#queue.length > 0;
  }

  /** Whether part of a response has been written, so that nothing else may be. */
  get isResponding(): boolean {
    return this.#queue[0]?.response.headersSent ?? this.#latest?.complete === false;
  }

  /** Whether the current request has arrived whole, and so may have been applied. */
  get isServing(): boolean {
    return this.#queue[0]?.request.complete === true;
  }

  /** About how much Node holds of requests that are not being served yet. */
  get heldBytes(): number {
    const headBytes = Math.max(0, this.socket.bytesRead - this.#parsedBytes);
    return this.#queue.reduce((sum, one, at) => sum + sizeOf(one, at > 0), headBytes);
  }

  add(exchange: Exchange): void {
    const { headers } = exchange.request;
    const bodyBytes =
      "transfer-encoding" in headers ? Infinity : Number(headers["content-length"] ?? 0);
    this.#parsedBytes = this.socket.bytesRead + bodyBytes;
    this.#latest = exchange.request;
    const position = this.#queue.push(exchange);
    if (position === 1) this.#start(exchange);
    else if (position > MAX_PIPELINED) this.socket.destroy();
  }

  /** Closes the connection after its current request. */
  drain(): void {
    this.#isDraining = true;
    const [current] = this.#queue;
    if (current === undefined) this.socket.destroySoon();
    else current.response.shouldKeepAlive = false;
  }

  /** @returns whether the headers of a request are overdue, which the caller answers */
  check(): boolean {
    if (this.#latest?.complete === true) {
      this.#parsedBytes = Math.min(this.#parsedBytes, this.socket.bytesRead);
      this.#latest = undefined;
    }
    const phase = this.#currentPhase();
    const moved = phase === "unread" ? deliveredBytes(this.socket) : this.socket.bytesRead;
    if (phase !== this.#phase) this.#lateMs = 0;
    else if (phase === "body" || phase === "unread") {
      const creditMs = (CHECK_MS * (moved - this.#movedBytes)) / MIN_BYTES_PER_CHECK;
      this.#lateMs = Math.max(0, this.#lateMs - creditMs);
    }
    this.#phase = phase;
    this.#movedBytes = moved;
    this.#lateMs += CHECK_MS;
    if (this.#lateMs <= LIMIT_MS[phase]) return false;
    if (phase === "head" && this.heldBytes > 0) return true;
    if (phase === "body") this.#queue[0]?.body?.timeOut();
    else this.socket.destroy();
    return false;
  }

  #currentPhase(): Phase {
    const [current] = this.#queue;
    if (current !== undefined) {
      if (this.socket.writableLength > 0) return "unread";
      const isReading = !current.request.complete && current.body?.isWaiting === false;
      return isReading ? "body" : "serving";
    }
    if (this.#latest !== undefined) return "linger";
    return this.#parsedBytes > 0 && this.socket.bytesRead === this.#parsedBytes ? "idle" : "head";
  }

  #start(exchange: Exchange): void {
    this.#phase = "serving";
    exchange.response.on("close", () => this.#finish(exchange));
    this.#serve(exchange, this);
  }

  #finish(exchange: Exchange): void {
    exchange.onClose();
    this.#queue.shift();
    const [next] = this.#queue;
    if (this.#isDraining) this.socket.destroySoon();
    if (!this.socket.writable) this.#queue.length = 0;
    else if (next !== undefined) this.#start(next);
  }
}

function sizeOf({ request }: Exchange, isQueued: boolean): number {
  const { url = "", rawHeaders, readableLength } = request;
  const chunkBytes = CHUNK_BYTES * unreadChunks(request);
  if (!isQueued) return chunkBytes;
  return rawHeaders.reduce(
    (sum, text) => sum + text.length,
    url.length + readableLength + chunkBytes,
  );
}
