/** Runs the user's interceptors around each call, and carries trace contexts to the transport. */
import { reasonOf, warnOfFailure } from "@titan/platform";
import type { UnaryCalls } from "../gen/unary-calls.js";
import { nothing } from "./call-scope.js";
import { ClientError } from "./errors.js";
import { isUncertain } from "./outcomes.js";

export interface InterceptedCall {
  /** The contract's name of the call, such as `"put"`, `"compareAndSet"` or `"getStatus"`. */
  readonly method: keyof UnaryCalls;
  /** The keyspace's name; undefined for the default one, and for calls that have none. */
  readonly keyspace: string | undefined;
  /** The call's key, or the first of several, if it has one. It must not be modified. */
  readonly key: Uint8Array | undefined;
  /** Milliseconds that the call may take. */
  readonly timeoutMs: number;
  /** W3C trace context to send with the call. An interceptor may set it before `next`. */
  traceparent?: string | undefined;
}

export interface CallSummary {
  /** `host:port` of the node that answered. */
  readonly endpoint: string;
  /** How often the call was tried; at least 1. */
  readonly attempts: number;
}

/**
 * Runs around each call except scans and watches. It must call `next` once, or throw, which rejects
 * the call without sending it. `next` starts the deadline, and rejects with the call's
 * {@link ClientError} or what an inner interceptor made of it. Swallowing that error does not make
 * the call succeed. The interceptor's return value is ignored.
 *
 * An interceptor cannot change the outcome of a write. If it throws after the write succeeded, the
 * call resolves; if it throws while the write is in flight, the outcome is `"unknown"`. An error
 * with that outcome can be replaced only by one that has the same `outcome`, or has it as `cause`.
 */
export type Interceptor = (
  call: InterceptedCall,
  next: () => Promise<CallSummary>,
) => Promise<unknown>;

export interface Answered<Answer> extends CallSummary {
  readonly answer: Answer;
}

/** One call within its interceptors, the first one outermost. */
export class InterceptorChain<Answer> {
  readonly #interceptors: readonly Interceptor[];
  readonly #call: InterceptedCall;
  readonly #isWrite: boolean;
  readonly #send: () => Promise<Answered<Answer>>;
  #sent: Promise<Answered<Answer>> | undefined;
  /** Undefined until the call that was sent has settled. */
  #result: "succeeded" | "failed" | "uncertain" | undefined;
  #hasEnded = false;

  constructor(
    interceptors: readonly Interceptor[],
    call: InterceptedCall,
    isWrite: boolean,
    send: () => Promise<Answered<Answer>>,
  ) {
    this.#interceptors = interceptors;
    this.#call = call;
    this.#isWrite = isWrite;
    this.#send = send;
  }

  /** Runs the interceptors from `index` on, and then the call. */
  async run(index = 0): Promise<Answered<Answer>> {
    const interceptor = this.#interceptors[index];
    if (interceptor === undefined) return this.#sendOnce();
    try {
      await interceptor(this.#call, () => this.#next(index + 1));
    } catch (error) {
      if (!this.#hidesOutcome(error)) throw error;
      if (this.#result === undefined) throw abandoned(error);
      warnOfFailure(`an interceptor of ${this.#call.method}`, interceptor, error);
    } finally {
      if (index === 0) this.#hasEnded = true;
    }
    if (this.#sent === undefined) throw new TypeError("an interceptor did not call `next`");
    // This also reports a failure that the interceptor swallowed or did not wait for.
    return this.#sent;
  }

  #next(index: number): Promise<CallSummary> {
    const summary = this.run(index).then(({ endpoint, attempts }) => ({ endpoint, attempts }));
    // An interceptor that omits `await` must not cause an unhandled rejection.
    summary.catch(nothing);
    return summary;
  }

  async #sendOnce(): Promise<Answered<Answer>> {
    if (this.#sent !== undefined) throw new TypeError("an interceptor called `next` twice");
    if (this.#hasEnded) throw new TypeError("an interceptor called `next` after the call ended");
    this.#sent = this.#send();
    try {
      const answered = await this.#sent;
      this.#result = "succeeded";
      return answered;
    } catch (error) {
      this.#result = isUncertain(error) ? "uncertain" : "failed";
      throw error;
    }
  }

  /** Whether rejecting with `error` would conceal that a write was, or may be, applied. */
  #hidesOutcome(error: unknown): boolean {
    if (!this.#isWrite || this.#sent === undefined || this.#result === "failed") return false;
    return this.#result === "succeeded" || !isUncertain(error);
  }
}

function abandoned(cause: unknown): ClientError {
  const message = `an interceptor failed while the write was in flight: ${reasonOf(cause)}`;
  return new ClientError({ code: "CLIENT_ABORTED", outcome: "unknown", message, cause });
}

export interface StreamCall {
  readonly method: "scan" | "watch";
  readonly keyspace: string | undefined;
}

/**
 * The tracing hooks of the OpenTelemetry interceptor. They are needed because scans and watches
 * bypass interceptors.
 */
export interface StreamTracer {
  /** Yields what `open` yields, within one span. */
  traceStream<Item, End>(
    call: StreamCall,
    open: (traceparent: string | undefined) => AsyncGenerator<Item, End>,
  ): AsyncGenerator<Item, End>;
  /** Makes the parent span of a transaction's calls. */
  traceTransaction<T>(keyspace: string | undefined, run: () => Promise<T>): Promise<T>;
}

/** Opens a scan or watch, within a span if one of the interceptors makes them. */
export function tracedStream<Request extends { readonly keyspace: string }, Item, End>(
  interceptors: readonly Interceptor[],
  method: StreamCall["method"],
  request: Request,
  open: (request: Request) => AsyncGenerator<Item, End>,
): AsyncGenerator<Item, End> {
  const tracer = tracerOf(interceptors);
  if (tracer === undefined) return open(request);
  const call = { method, keyspace: request.keyspace || undefined };
  return tracer.traceStream(call, (traceparent) => open(withTraceparent(request, traceparent)));
}

export function tracerOf(interceptors: readonly Interceptor[]): StreamTracer | undefined {
  return interceptors.find(isStreamTracer);
}

function isStreamTracer(interceptor: Interceptor): interceptor is Interceptor & StreamTracer {
  return "traceStream" in interceptor;
}

/** A request carries its trace context to the transport under a symbol, which no codec sees. */
const TRACEPARENT = Symbol("traceparent");
const TRACEPARENT_FORM = /^00-[\da-f]{32}-[\da-f]{16}-[\da-f]{2}$/;

/** A malformed context is left out: tracing must never fail a call. */
export function withTraceparent<Request>(request: Request, text: string | undefined): Request {
  return text !== undefined && TRACEPARENT_FORM.test(text)
    ? { ...request, [TRACEPARENT]: text }
    : request;
}

export function traceparentOf(request: object): string | undefined {
  return (request as { readonly [TRACEPARENT]?: string })[TRACEPARENT];
}
