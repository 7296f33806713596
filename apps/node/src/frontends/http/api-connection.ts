/**
 * What connections of HTTP/1.1 and HTTP/2 have in common, with the time limits on a slow client.
 *
 * The port calls `check` on each connection periodically. A connection is in one *phase* at a time,
 * such as idle or receiving a body, and each phase has its own time limit.
 */

import type { Socket } from "node:net";
import type { Readable } from "node:stream";
import type { Clock } from "@titan/platform";
import { type HttpFailure, httpFailure } from "../../http-server/http-failure.js";
import { unreadChunks } from "../../model/node-internals.js";
import type { Exchange, ExchangeDeps } from "./exchange.js";

/**
 * The interval between checks. Time limits count checks rather than elapsed time, so that a pause
 * of the node is not blamed on its clients.
 */
export const CHECK_MS = 500;
/** The time limit for receiving the request line and all headers. */
export const HEAD_MS = 10_000;
/**
 * A request body may pause for this long. Beyond that, it must average {@link MIN_BYTES_PER_CHECK}.
 */
export const BODY_MS = 10_000;
/** How long a client may leave a response unread. The bytes that it reads extend this time. */
export const UNREAD_MS = 30_000;
/** The rest of a refused request is read and dropped. It may pause for this long, as a body may. */
export const LINGER_MS = 5_000;
/** The total time limit for discarding the rest of a refused request. */
export const MAX_LINGER_MS = 60_000;
/** Longer than the 60 s for which common proxies keep an idle connection. */
export const IDLE_MS = 75_000;
export const MAX_HEADERS = 2000;
const MIN_BYTES_PER_CHECK = 512;
/** The memory overhead of a buffer, in addition to its contents. */
const CHUNK_BYTES = 256;

export type Phase = "idle" | "head" | "body" | "serving" | "unread" | "linger";

const LIMIT_MS: Readonly<Record<Phase, number>> = {
  idle: IDLE_MS,
  head: HEAD_MS,
  body: BODY_MS,
  serving: Infinity,
  unread: UNREAD_MS,
  linger: LINGER_MS,
};

/** A draining connection stays open briefly, because a request may be on its way. */
const DRAINING_LIMIT_MS = { ...LIMIT_MS, idle: CHECK_MS, linger: CHECK_MS, head: 4 * CHECK_MS };

/** Measures how long a client stays in one phase. Transferring bytes extends its time limit. */
export class PhaseTimer {
  #limits = LIMIT_MS;
  #phase: Phase | undefined;
  #totalMs = 0;
  #lateMs = 0;
  #movedBytes = 0;

  restart(): void {
    this.#phase = undefined;
  }

  /** Applies the limits of a draining connection from now on. Idempotent. */
  hurry(): void {
    if (this.#limits === LIMIT_MS) this.restart();
    this.#limits = DRAINING_LIMIT_MS;
  }

  /** Must be called once in each check. @param movedBytes a running total for this phase */
  isOverdue(phase: Phase, movedBytes: number): boolean {
    if (phase !== this.#phase) this.#lateMs = this.#totalMs = 0;
    else if (phase !== "idle" && phase !== "head") {
      const creditMs = (CHECK_MS * (movedBytes - this.#movedBytes)) / MIN_BYTES_PER_CHECK;
      this.#lateMs = Math.max(0, this.#lateMs - creditMs);
    }
    this.#phase = phase;
    this.#movedBytes = movedBytes;
    this.#lateMs += CHECK_MS;
    this.#totalMs += CHECK_MS;
    if (phase === "linger" && this.#totalMs > MAX_LINGER_MS) return true;
    return this.#lateMs > this.#limits[phase];
  }
}

export interface ConnectionDeps extends ExchangeDeps {
  readonly clock: Pick<Clock, "schedule">;
  readonly maxHeaderBytes: number;
  serve(exchange: Exchange, connection: ApiConnection): void;
}

export abstract class ApiConnection {
  readonly socket: Socket;
  /** The client's address for access control and audit. It never equals that of a gRPC client. */
  readonly peer: string;
  /** If TLS checks forbid requests on this connection, the reason. */
  readonly refusal: string | undefined;
  /** The last Host header that has passed the check. */
  allowedHost: string | undefined;
  protected readonly deps: ConnectionDeps;
  protected readonly timer = new PhaseTimer();

  constructor(socket: Socket, refusal: string | undefined, deps: ConnectionDeps) {
    this.socket = socket;
    this.peer = `api/${socket.remoteAddress}:${socket.remotePort}`;
    this.refusal = refusal;
    this.deps = deps;
  }

  abstract get isBusy(): boolean;
  /** Whether a current request has arrived whole, and so may have been applied. */
  abstract get isServing(): boolean;
  /** Estimates the bytes that Node has buffered for requests that are not being served yet. */
  abstract get bufferedBytes(): number;
  /** Asks the client to stop using the connection, and closes it afterwards. Idempotent. */
  abstract drain(): void;
  /** Enforces the time limits. It is called every {@link CHECK_MS}. */
  abstract check(): void;

  protected headersTooLarge(): HttpFailure {
    const message = `the URL and headers exceed ${this.deps.maxHeaderBytes} bytes or ${MAX_HEADERS} lines; the byte limit grows with --max-key-bytes`;
    return httpFailure("HEADERS_TOO_LARGE", message);
  }
}

/** Estimates the memory overhead of a body's unread chunks, excluding their contents. */
export function unreadOverhead(input: Readable): number {
  return CHUNK_BYTES * unreadChunks(input);
}
