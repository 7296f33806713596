/** Runs the user's interceptors around each call, and carries trace contexts to the transport. */
import type { UnaryCalls } from "../gen/unary-calls.js";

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
 * the call succeed.
 */
export type Interceptor = (
  call: InterceptedCall,
  next: () => Promise<CallSummary>,
) => Promise<unknown>;

export interface Answered<Answer> extends CallSummary {
  readonly answer: Answer;
}

/** Makes a call within its interceptors, the first one outermost. */
export async function intercept<Answer>(
  interceptors: readonly Interceptor[],
  call: InterceptedCall,
  make: () => Promise<Answered<Answer>>,
): Promise<Answered<Answer>> {
  let made: Promise<Answered<Answer>> | undefined;
  let innermost = async (): Promise<CallSummary> => {
    if (made !== undefined) throw new TypeError("an interceptor called `next` twice");
    made = make();
    const { endpoint, attempts } = await made;
    return { endpoint, attempts };
  };
  for (const interceptor of interceptors.toReversed()) {
    const next = innermost;
    innermost = async () => (await interceptor(call, next)) as CallSummary;
  }
  await innermost();
  if (made === undefined) throw new TypeError("an interceptor did not call `next`");
  // This also reports a failure that an interceptor swallowed or did not wait for.
  return made;
}

export interface StreamCall {
  readonly method: "scan" | "watch";
  readonly keyspace: string | undefined;
}

/** Scans and watches bypass interceptors, but the one for OpenTelemetry traces them by this. */
export interface StreamTracer {
  /** Yields what `open` yields, within one span. */
  traceStream<Item, End>(
    call: StreamCall,
    open: (traceparent: string | undefined) => AsyncGenerator<Item, End>,
  ): AsyncGenerator<Item, End>;
}

/** Opens a scan or watch, within a span if one of the interceptors makes them. */
export function tracedStream<Request extends { readonly keyspace: string }, Item, End>(
  interceptors: readonly Interceptor[],
  method: StreamCall["method"],
  request: Request,
  open: (request: Request) => AsyncGenerator<Item, End>,
): AsyncGenerator<Item, End> {
  const tracer = interceptors.find(isStreamTracer);
  if (tracer === undefined) return open(request);
  const call = { method, keyspace: request.keyspace || undefined };
  return tracer.traceStream(call, (traceparent) => open(withTraceparent(request, traceparent)));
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
