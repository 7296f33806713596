/** An HTTP/1.1 connection to the API, which serves its requests in order. */

import { type IncomingMessage, type ServerResponse, STATUS_CODES } from "node:http";
import { AnswerOutlet } from "../../calls/rpc/answer-outlet.js";
import {
  errorBodyOf,
  type HttpFailure,
  httpFailure,
  statusCodeOf,
} from "../../http-server/http-failure.js";
import { invalidField } from "../../model/kv/kv-error.js";
import { deliveredBytes } from "../../model/node-internals.js";
import { ApiConnection, MAX_HEADERS, type Phase, unreadOverhead } from "./api-connection.js";
import { Exchange, type ExchangeDeps, type HeaderList, SAFETY_HEADERS } from "./exchange.js";

const MAX_PIPELINED = 32;
/**
 * How long to keep serving a client that has closed its sending side. It is short, because such a
 * client looks like one that has gone.
 */
const HALF_CLOSED_MS = 2_000;

export class Http1Connection extends ApiConnection {
  /** Pipelined requests are served one at a time, so each sees the effect of those before it. */
  readonly #queue: Http1Exchange[] = [];
  /** The latest request, until a check finds that it has arrived whole. */
  #latest: IncomingMessage | undefined;
  #isDraining = false;
  /** The offset in the socket's input at which the headers of the next request begin. */
  #parsedBytes = 0;

  get isBusy(): boolean {
    return this.#queue.length > 0 && this.socket.writable;
  }

  get isServing(): boolean {
    return this.isBusy && this.#queue[0]?.isReceived === true;
  }

  get bufferedBytes(): number {
    const unparsedBytes = Math.max(0, this.socket.bytesRead - this.#parsedBytes);
    const headBytes = Math.min(unparsedBytes, this.deps.maxHeaderBytes);
    return this.#queue.reduce((sum, one, at) => sum + sizeOf(one.input, at > 0), headBytes);
  }

  add(response: ServerResponse): void {
    const exchange = new Http1Exchange(this.deps, response, this.peer);
    const { headers } = exchange.request;
    const bodyBytes =
      "transfer-encoding" in headers ? Infinity : Number(headers["content-length"] ?? 0);
    this.#parsedBytes = this.socket.bytesRead + bodyBytes;
    this.#latest = exchange.input;
    const position = this.#queue.push(exchange);
    if (position > MAX_PIPELINED) this.socket.destroy();
    else if (!this.socket.writable) exchange.input.resume();
    else if (position === 1) this.#start(exchange);
  }

  /** The next response says `Connection: close`. */
  drain(): void {
    this.#isDraining = true;
    this.timer.hurry();
    const [current] = this.#queue;
    if (current !== undefined) current.response.shouldKeepAlive = false;
  }

  /** A client may close its sending side after its request, and still wait for the answer. */
  onInputEnd(): void {
    const end = (): void => void this.socket.end();
    if (!this.isServing || this.#queue[0]?.response.headersSent === true) end();
    else this.socket.once("close", this.deps.clock.schedule(HALF_CLOSED_MS, end));
  }

  /**
   * Rejects input that the HTTP parser could not read.
   * @param code the code of the parser's error
   */
  refuseMalformed(code: string): void {
    if (!this.socket.writable) return;
    // The previous request may be applied, so send its response and nothing else.
    if (this.isServing) return this.drain();
    if (code === "HPE_HEADER_OVERFLOW") return this.#cutOff(this.headersTooLarge());
    const problem = `expected HTTP/1.1, with special characters percent-encoded (${code})`;
    this.#cutOff(this.deps.describe(invalidField("request", problem)));
  }

  check(): void {
    if (this.#latest?.complete === true) {
      this.#parsedBytes = Math.min(this.#parsedBytes, this.socket.bytesRead);
      this.#latest = undefined;
    }
    const phase = this.#currentPhase();
    const moved = phase === "unread" ? deliveredBytes(this.socket) : this.socket.bytesRead;
    if (!this.timer.isOverdue(phase, moved)) return;
    if (phase === "body") this.#queue[0]?.body?.timeOut();
    else if (phase === "head" && this.bufferedBytes > 0) {
      this.#cutOff(httpFailure("REQUEST_TIMED_OUT", "the headers arrived too slowly"));
    } else this.socket.destroy();
  }

  #currentPhase(): Phase {
    if (this.socket.writableLength > 0) return "unread";
    if (!this.socket.writable) return "linger";
    const [current] = this.#queue;
    if (current !== undefined) {
      const isReading = !current.isReceived && current.body?.isWaiting === false;
      return isReading ? "body" : "serving";
    }
    if (this.#latest !== undefined) return "linger";
    return this.#parsedBytes > 0 && this.socket.bytesRead === this.#parsedBytes ? "idle" : "head";
  }

  #start(exchange: Http1Exchange): void {
    const { input, response } = exchange;
    this.timer.restart();
    if (this.#isDraining) response.shouldKeepAlive = false;
    response.on("close", () => this.#finish(exchange));
    if (input.headers.host === undefined && input.httpVersion === "1.1") {
      response.shouldKeepAlive = false;
      exchange.sendFailure(this.deps.describe(invalidField("Host", "is required in HTTP/1.1")));
    } else if (input.rawHeaders.length > 2 * MAX_HEADERS) {
      response.shouldKeepAlive = false;
      exchange.sendFailure(this.headersTooLarge());
    } else this.deps.serve(exchange, this);
  }

  #finish(exchange: Exchange): void {
    exchange.onClose();
    this.#queue.shift();
    const [next] = this.#queue;
    if (!this.socket.writable) for (const { input } of this.#queue) input.resume();
    else if (next !== undefined) this.#start(next);
  }

  /** Answers without a response object, unless a response has begun, and ends the connection. */
  #cutOff(failure: HttpFailure): void {
    const [current] = this.#queue;
    const isResponding = current?.response.headersSent ?? this.#latest?.complete === false;
    current?.onClose();
    this.socket.end(isResponding ? "" : rawResponse(failure));
  }
}

function rawResponse(failure: HttpFailure): string {
  const status = statusCodeOf(failure);
  const body = `${JSON.stringify(errorBodyOf(failure))}\n`;
  const headers = [
    ...["date", new Date().toUTCString(), "titan-reason", failure.reason, ...SAFETY_HEADERS],
    ...["content-type", "application/json", "content-length", Buffer.byteLength(body)],
    ...["connection", "close"],
  ].map((text, at) => (at % 2 === 0 ? `${text}: ` : `${text}\r\n`));
  return `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n${headers.join("")}\r\n${body}`;
}

function sizeOf(request: IncomingMessage, isQueued: boolean): number {
  const { url = "", rawHeaders, readableLength } = request;
  const chunkBytes = unreadOverhead(request);
  if (!isQueued) return chunkBytes;
  return rawHeaders.reduce(
    (sum, text) => sum + text.length,
    url.length + readableLength + chunkBytes,
  );
}

class Http1Exchange extends Exchange {
  readonly input: IncomingMessage;
  readonly response: ServerResponse;

  constructor(deps: ExchangeDeps, response: ServerResponse, peer: string) {
    super(deps, response.req, peer);
    this.input = response.req;
    this.response = response;
  }

  get isReceived(): boolean {
    return this.input.complete;
  }

  get hasStreamedBody(): boolean {
    return this.request.headers["transfer-encoding"] !== undefined;
  }

  override get expectation(): string | undefined {
    return this.input.httpVersion === "1.0" ? undefined : super.expectation;
  }

  invite(): void {
    this.response.writeContinue();
  }

  abort(): void {
    this.response.destroy();
  }

  protected writeHead(status: number, headers: HeaderList): void {
    // Unlike Node, Deno does not discard the rest of a body by itself.
    if (!this.isReceived) this.input.resume();
    this.response.writeHead(status, headers as string[]);
  }

  protected createOutlet(): AnswerOutlet {
    return new HttpOutlet(this.response);
  }
}

/** Tracks an unread HTTP/1.1 response. The only way to cancel one is to close its connection. */
class HttpOutlet extends AnswerOutlet<ServerResponse> {
  protected writtenBytes(): number {
    return deliveredBytes(this.stream.req.socket);
  }

  protected isSaturated(): boolean {
    return this.stream.writableLength > 0;
  }

  protected cutOff(): void {
    this.stream.destroy();
  }
}
