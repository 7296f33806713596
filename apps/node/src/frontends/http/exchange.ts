/**
 * One HTTP request and its response. Routes use it to call the handlers of the *contract*, which is
 * Titan's API as its .proto files define it.
 */

import type { IncomingMessage } from "node:http";
import type { Readable, Writable } from "node:stream";
import type { AnswerOutlet } from "../../calls/rpc/answer-outlet.js";
import type {
  ContractHandlers,
  MethodName,
  RequestContext,
  RequestOf,
  ResponseOf,
  StreamContext,
  Unary,
  UnaryContext,
} from "../../calls/rpc/calls.js";
import { CallError, type FailureStatus } from "../../calls/rpc/rpc-error.js";
import {
  errorBodyOf,
  HttpError,
  type HttpFailure,
  statusCodeOf,
} from "../../http-server/http-failure.js";
import { type BodyLimit, RequestBody } from "../../http-server/request-body.js";
import type { MemoryBudget } from "../../model/memory-budget.js";
import type { Settings } from "../../model/settings/settings.js";
import { sharedController } from "../../model/waiting.js";

export interface ExchangeDeps {
  readonly settings: Settings;
  readonly handlers: ContractHandlers;
  readonly uploads: MemoryBudget;
  /** Describes an error for a client, and logs it if it is a defect. */
  describe(error: unknown): FailureStatus;
}

export type RequestHead = Pick<IncomingMessage, "method" | "url" | "headers">;

/** Alternating names and values. */
export type HeaderList = readonly string[];

/**
 * These headers forbid caching a response, sniffing its content type, and embedding it in another
 * site's page.
 */
export const SAFETY_HEADERS: HeaderList = [
  ...["cache-control", "no-store, no-transform"],
  ...["x-content-type-options", "nosniff"],
  ...["cross-origin-resource-policy", "same-origin"],
];
const JSON_TYPE: HeaderList = ["content-type", "application/json"];
const GONE = new DOMException("the client has closed the connection", "AbortError");

export abstract class Exchange implements UnaryContext {
  readonly request: RequestHead;
  /** The request's body. */
  abstract readonly input: Readable;
  abstract readonly response: Writable & { readonly headersSent: boolean };
  readonly peer: string;
  readonly metadata: RequestContext["metadata"] = this;
  /** The contract's method that is being called. */
  method: MethodName = "get";
  /** How long the client will wait, if it has said so. */
  timeLeftMs: number | undefined;
  /** Whether the response is complete or the connection has closed. */
  isGone = false;
  corsHeaders: HeaderList | undefined;
  /**
   * The text of a `Warning` header about a probable mistake in a request that is still served. It
   * must not contain double quotes.
   */
  warning: string | undefined;
  body: RequestBody | undefined;
  pausedBodies: Set<RequestBody> | undefined;
  readonly #deps: ExchangeDeps;
  #controller: AbortController | undefined;
  #outlet: AnswerOutlet | undefined;

  constructor(deps: ExchangeDeps, request: RequestHead, peer: string) {
    this.#deps = deps;
    this.request = request;
    this.peer = peer;
  }

  /** Whether the request has arrived whole. */
  abstract get isReceived(): boolean;
  /** Whether a request without `Content-Length` has a body. */
  abstract get hasStreamedBody(): boolean;
  /** Sends `100 Continue`. */
  abstract invite(): void;
  /** Aborts the response, so that the client cannot mistake it for a complete one. */
  abstract abort(): void;
  protected abstract writeHead(status: number, headers: HeaderList): void;
  protected abstract createOutlet(): AnswerOutlet;

  get expectation(): string | undefined {
    return this.request.headers.expect;
  }

  /** Aborts when {@link Exchange.isGone} is set. */
  get signal(): AbortSignal {
    this.#controller ??= sharedController();
    if (this.isGone) this.#controller.abort(GONE);
    return this.#controller.signal;
  }

  get outlet(): AnswerOutlet {
    return (this.#outlet ??= this.createOutlet());
  }

  get(name: "authorization" | "traceparent"): string | undefined {
    const value = this.request.headers[name] as string | undefined;
    // Ignore Basic credentials, which may be meant for a proxy.
    return value !== undefined && /^basic /i.test(value) ? undefined : value;
  }

  /**
   * Reads the request's body, and may be called only once. Rejects if the body is too large or too
   * slow, or memory is short.
   */
  readBody(limit: BodyLimit): Promise<Buffer> {
    const { uploads, settings } = this.#deps;
    this.body = new RequestBody(this, uploads, settings.requestTimeout);
    return this.body.read(limit);
  }

  /**
   * Whether a method is available over HTTP. Calls between nodes are not, because this port may be
   * exposed to more networks than the gRPC port.
   */
  offers(name: MethodName): boolean {
    const { callers } = this.#deps.handlers[name].rules.access;
    return callers === "users" || callers === "anybody";
  }

  /** Makes a unary call. @throws CallError */
  call<Name extends MethodName>(name: Name, request: RequestOf<Name>): Promise<ResponseOf<Name>> {
    this.method = name;
    return (this.#deps.handlers[name] as unknown as Unary<unknown, never>)(request, this);
  }

  /** Opens a stream, each of whose messages needs one {@link Exchange.writeMessage}. */
  stream<Name extends MethodName>(
    name: Name,
    request: RequestOf<Name>,
  ): AsyncGenerator<ResponseOf<Name>, void, undefined> {
    const { peer, metadata, signal, outlet } = this;
    const context: StreamContext = { method: name, peer, metadata, signal, outlet };
    type Handler = (request: unknown, context: StreamContext) => AsyncGenerator<never, void>;
    return (this.#deps.handlers[name] as Handler)(request, context);
  }

  /** Sends the status and headers. */
  begin(status: number, headers: HeaderList): void {
    const all = headers.concat(SAFETY_HEADERS, this.corsHeaders ?? []);
    if (this.warning !== undefined) all.push("warning", `299 - "${this.warning}"`);
    this.writeHead(status, all);
  }

  /**
   * Writes part of the body. It does nothing if the body has ended, as it has in HTTP/2 for HEAD
   * and after a reset.
   * @returns false if the caller must wait for `drain`
   */
  write(chunk: string | Uint8Array, onSent?: () => void): boolean {
    return this.response.writableEnded || this.response.write(chunk, onSent);
  }

  /** Writes a message of {@link Exchange.stream}, whose memory is freed once it is sent. */
  writeMessage(chunk: string | Uint8Array): void {
    this.write(chunk, () => this.outlet.sent());
  }

  end(chunk?: string | Uint8Array): void {
    if (!this.response.writableEnded) this.response.end(chunk);
  }

  /** Sends a whole response. */
  send(status: number, headers: HeaderList, body?: string | Uint8Array): void {
    if (this.isGone) return;
    const length = body === undefined ? [] : ["content-length", String(Buffer.byteLength(body))];
    this.begin(status, headers.concat(length));
    this.end(body);
  }

  sendJson(status: number, body: object, headers: HeaderList = []): void {
    this.send(status, JSON_TYPE.concat(headers), `${JSON.stringify(body)}\n`);
  }

  /** Answers with an error as JSON, or cuts off a response that has begun. */
  sendFailure(failure: HttpFailure, headers: HeaderList = []): void {
    if (this.response.headersSent) return this.abort();
    const all = [...headers, "titan-reason", failure.reason];
    const { retryMs, status } = failure;
    if (retryMs !== undefined) all.push("retry-after", String(Math.ceil(retryMs / 1000)));
    if (status === "UNAUTHENTICATED") all.push("www-authenticate", 'Bearer realm="titan"');
    this.sendJson(statusCodeOf(failure), errorBodyOf(failure), all);
  }

  failureOf(error: unknown): HttpFailure {
    const isDescribed = error instanceof CallError || error instanceof HttpError;
    return isDescribed ? error.failure : this.#deps.describe(error);
  }

  /** Called when the response is complete or the client has gone. Idempotent. */
  onClose(): void {
    this.isGone = true;
    this.#controller?.abort(GONE);
    this.body?.release();
  }
}
