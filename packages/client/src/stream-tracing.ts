/** Scans and watches do not pass through interceptors, but the one of OpenTelemetry traces them. */
import type { Interceptor } from "./interceptors.js";
import { withTraceparent } from "./traceparent.js";

export interface StreamCall {
  readonly method: "scan" | "watch";
  readonly keyspace: string | undefined;
}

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
