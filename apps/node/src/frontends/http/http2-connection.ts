/** An HTTP/2 connection to the API. Each stream has the limits of an HTTP/1.1 connection. */

import {
  constants,
  type IncomingHttpHeaders,
  type ServerHttp2Session,
  type ServerHttp2Stream,
} from "node:http2";
import type { Socket } from "node:net";
import type { RequestBody } from "../../http-server/request-body.js";
import { deliveredBytes } from "../../model/node-internals.js";
import { Outlet } from "../grpc/outlet.js";
import {
  ApiConnection,
  type ConnectionDeps,
  type Phase,
  PhaseTimer,
  unreadOverhead,
} from "./api-connection.js";
import { Exchange, type ExchangeDeps, type HeaderList, type RequestHead } from "./exchange.js";

/** Before a GOAWAY is sent, new requests are deferred until none has arrived for this long. */
const ROUND_MS = 100;
const MAX_ROUNDS = 7;
const MAX_DEFERRED = 256;
/**
 * After 1,000 quick cancellations, Node ends a connection with an error, which fails its other
 * requests too. It stops counting after a GOAWAY, so the client is asked to reconnect before that.
 */
const MAX_CANCELLED = 400;

/** Limits the number and the total header size of the streams of all connections to a port. */
export class Http2Streams {
  readonly pausedBodies = new Set<RequestBody>();
  /** The oldest first. */
  readonly #open = new Set<Http2Exchange>();
  readonly #maxCount: number;
  #roomBytes: number;

  constructor(maxCount: number, maxHeaderBytes: number) {
    this.#maxCount = maxCount;
    this.#roomBytes = maxHeaderBytes;
  }

  /**
   * Admits a stream, if necessary by closing the oldest streams whose request is incomplete.
   * @returns whether it is admitted
   */
  add(exchange: Http2Exchange): boolean {
    const fits = (): boolean =>
      this.#open.size < this.#maxCount && exchange.headerBytes <= this.#roomBytes;
    for (const other of this.#open) {
      if (fits()) break;
      if (other.isReceived) continue;
      this.delete(other);
      other.abort();
    }
    if (!fits()) return false;
    this.#open.add(exchange);
    this.#roomBytes -= exchange.headerBytes;
    return true;
  }

  delete(exchange: Http2Exchange): void {
    if (this.#open.delete(exchange)) this.#roomBytes += exchange.headerBytes;
  }
}

export class Http2Connection extends ApiConnection {
  readonly #streams: Http2Streams;
  readonly #exchanges = new Set<Http2Exchange>();
  readonly #headTimer = new PhaseTimer();
  #cancelled = 0;
  #session: ServerHttp2Session | undefined;
  #deferred: { readonly exchanges: Exchange[]; readonly cancel: () => void } | undefined;
  /** The latest stream whose headers have arrived, and how much had been read by then. */
  #latest = { id: 0, bytesRead: 0 };

  constructor(
    socket: Socket,
    refusal: string | undefined,
    deps: ConnectionDeps,
    streams: Http2Streams,
  ) {
    super(socket, refusal, deps);
    this.#streams = streams;
  }

  get isBusy(): boolean {
    return this.#exchanges.size > 0;
  }

  get isServing(): boolean {
    for (const { isReceived } of this.#exchanges) if (isReceived) return true;
    return false;
  }

  get bufferedBytes(): number {
    const headBytes = this.#isInHeaders ? this.socket.bytesRead - this.#latest.bytesRead : 0;
    let bytes = Math.min(headBytes, this.deps.maxHeaderBytes);
    for (const { input } of this.#exchanges) bytes += unreadOverhead(input);
    return bytes;
  }

  get #isInHeaders(): boolean {
    return (this.#session?.state.lastProcStreamID ?? 0) > this.#latest.id;
  }

  attach(session: ServerHttp2Session): void {
    this.#session = session.once("close", () => this.#deferred?.cancel());
    session.on("stream", (stream, headers, _flags, rawHeaders: readonly string[] = []) =>
      this.#add(stream, headers, rawHeaders),
    );
  }

  /**
   * Closes the connection gracefully. A request that is in transit when GOAWAY is sent is refused,
   * and Node's `fetch` does not resend one with a body. Node cannot announce a GOAWAY in advance, so
   * requests are deferred until all callers are waiting for a response and none is sending.
   */
  drain(): void {
    if (this.refusal !== undefined || this.#session?.closed === true) return this.#goAway();
    if (this.#deferred === undefined) this.#deferRound([], 1);
  }

  check(): void {
    const sentBytes = deliveredBytes(this.socket);
    for (const exchange of this.#exchanges) exchange.check(sentBytes);
    if (this.#headTimer.isOverdue(this.#isInHeaders ? "head" : "serving", 0)) this.#goAway();
    const isClosed = this.#session?.closed !== false || this.#session.destroyed;
    const rest = isClosed ? "linger" : "idle";
    if (!this.timer.isOverdue(this.isBusy ? "serving" : rest, this.socket.bytesRead)) return;
    if (isClosed) this.socket.destroy();
    else this.#goAway();
  }

  #deferRound(exchanges: Exchange[], round: number): void {
    const { id } = this.#latest;
    // The answer to a running request may prompt another request.
    const unanswered = [...this.#exchanges].filter(({ response }) => !response.headersSent);
    const isRunning = unanswered.length > exchanges.length;
    const cancel = this.deps.clock.schedule(ROUND_MS, () => {
      if (round === MAX_ROUNDS || (!isRunning && id === this.#latest.id)) this.#goAway();
      else this.#deferRound(exchanges, round + 1);
    });
    this.#deferred = { exchanges, cancel };
  }

  #countCancelled(): void {
    if (this.#session?.destroyed !== false) return;
    this.#cancelled += 1;
    if (this.#cancelled === MAX_CANCELLED) this.drain();
    else if (this.#cancelled === 2 * MAX_CANCELLED) this.#goAway();
  }

  #goAway(): void {
    const deferred = this.#deferred;
    this.#deferred = undefined;
    deferred?.cancel();
    this.timer.hurry();
    this.#session?.close();
    for (const exchange of deferred?.exchanges ?? []) this.deps.serve(exchange, this);
  }

  #add(stream: ServerHttp2Stream, headers: IncomingHttpHeaders, raw: readonly string[]): void {
    // A reset is reported as an error, and then closes the stream.
    stream.on("error", () => undefined);
    this.#latest = { id: stream.id ?? 0, bytesRead: this.socket.bytesRead };
    if (stream.destroyed) return;
    const exchange = new Http2Exchange(this.deps, stream, headOf(headers, raw), this.peer);
    exchange.headerBytes = raw.reduce((sum, text) => sum + text.length, 0);
    exchange.pausedBodies = this.#streams.pausedBodies;
    if (!this.#streams.add(exchange)) return stream.close(constants.NGHTTP2_REFUSED_STREAM);
    this.#exchanges.add(exchange);
    this.timer.restart();
    stream.once("close", () => {
      this.#exchanges.delete(exchange);
      this.#streams.delete(exchange);
      exchange.onClose();
      if (stream.aborted || stream.rstCode === constants.NGHTTP2_CANCEL) this.#countCancelled();
    });
    if (exchange.headerBytes > this.deps.maxHeaderBytes)
      exchange.sendFailure(this.headersTooLarge());
    else if (this.#deferred === undefined) this.deps.serve(exchange, this);
    else if (this.#deferred.exchanges.push(exchange) >= MAX_DEFERRED) this.#goAway();
  }
}

function headOf(headers: IncomingHttpHeaders, raw: readonly string[]): RequestHead {
  headers.host = headers[":authority"] ?? headers.host;
  // Node keeps only the first line of these lists, which would drop a condition.
  for (const name of ["if-match", "if-none-match", "content-encoding"]) {
    if (headers[name] === undefined) continue;
    headers[name] = raw.filter((_value, at) => at % 2 === 1 && raw[at - 1] === name).join(", ");
  }
  return { method: headers[":method"], url: headers[":path"], headers };
}

class Http2Exchange extends Exchange {
  readonly input: ServerHttp2Stream;
  readonly response: ServerHttp2Stream;
  headerBytes = 0;
  readonly #timer = new PhaseTimer();
  #discardedBytes = 0;

  constructor(deps: ExchangeDeps, stream: ServerHttp2Stream, request: RequestHead, peer: string) {
    super(deps, request, peer);
    this.input = stream;
    this.response = stream;
    // Node ends the body of a stream that is reset, as if it were whole.
    stream.once("aborted", () => this.onClose());
  }

  get isReceived(): boolean {
    return this.input.endAfterHeaders || this.input.readableEnded;
  }

  get hasStreamedBody(): boolean {
    return !this.input.endAfterHeaders;
  }

  /**
   * Enforces the stream's time limits.
   * @param sentBytes the bytes sent on the whole connection, because Node does not count them per
   *   stream
   */
  check(sentBytes: number): void {
    const phase = this.#currentPhase();
    const readBytes = (this.body?.receivedBytes ?? 0) + this.#discardedBytes;
    if (!this.#timer.isOverdue(phase, phase === "unread" ? sentBytes : readBytes)) return;
    this.#timer.restart();
    if (phase === "body") this.body?.timeOut();
    else if (phase === "linger" && !this.response.closed) this.response.close();
    else this.abort();
  }

  invite(): void {
    if (this.#isOpen) this.response.additionalHeaders({ ":status": 100 });
  }

  abort(): void {
    reset(this.response);
  }

  protected writeHead(status: number, list: HeaderList): void {
    if (!this.#isOpen) return;
    const headers: Record<string, string | number | undefined> = { ":status": status };
    for (let at = 0; at < list.length; at += 2) headers[list[at] as string] = list[at + 1];
    this.response.respond(headers);
    // Read and discard the rest of the request. Otherwise Node would reset the stream, and some
    // clients then drop the response.
    this.input.on("data", ({ length }: Buffer) => (this.#discardedBytes += length)).resume();
  }

  protected createOutlet(): Outlet {
    return new Http2Outlet(this.response);
  }

  get #isOpen(): boolean {
    return !this.response.closed && !this.response.destroyed;
  }

  #currentPhase(): Phase {
    const { closed, headersSent, writableEnded, writableLength } = this.response;
    if (closed) return "linger";
    if (writableLength > 0) return "unread";
    if (headersSent && writableEnded) return this.isReceived ? "unread" : "linger";
    return !this.isReceived && this.body?.isWaiting === false ? "body" : "serving";
  }
}

class Http2Outlet extends Outlet {
  protected override cutOff(): void {
    reset(this.stream);
  }
}

/**
 * Resets a stream with `destroy`. With `close`, the response would be ended first and look
 * complete.
 */
function reset(stream: ServerHttp2Stream): void {
  stream.destroy(new Error("the response was cut off"));
}
