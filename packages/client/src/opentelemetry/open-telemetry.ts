/** Spans and a histogram of calls, named by OpenTelemetry's conventions for databases (1.33). */

import {
  type Attributes,
  context as contexts,
  isSpanContextValid,
  type Meter,
  metrics,
  type Span,
  SpanKind,
  SpanStatusCode,
  TraceFlags,
  type Tracer,
  trace,
} from "@opentelemetry/api";
import { isError, reasonOf } from "@titan/platform";
import { isClientError } from "../model/errors.js";
import type { CallSummary, Interceptor, StreamTracer } from "../model/interceptors.js";

export interface OpenTelemetryOptions {
  /** @default the global provider's, named `@titan/client` */
  readonly tracer?: Tracer | undefined;
  /** @default the global provider's, named `@titan/client` */
  readonly meter?: Meter | undefined;
}

interface Operation {
  readonly method: string;
  readonly keyspace: string | undefined;
}

const NAME = "@titan/client";
/** Bounds that the conventions advise, in seconds. */
const BOUNDARIES = [0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1, 5, 10];

/**
 * Makes an interceptor that gives each call a span under the active one, and counts its time in
 * `db.client.operation.duration`. Keys and values are not recorded. Nodes with `--tracing` continue
 * the trace. A scan or watch has one span while it is open, and is not in the histogram. Neither
 * is a transaction, whose span is the parent of its reads and commits.
 * `new TitanClient({ interceptors: [openTelemetry()] })`
 */
export function openTelemetry(options: OpenTelemetryOptions = {}): Interceptor {
  const tracer = options.tracer ?? trace.getTracer(NAME);
  const meter = options.meter ?? metrics.getMeter(NAME);
  const duration = meter.createHistogram("db.client.operation.duration", {
    unit: "s",
    description: "Duration of calls, retries included",
    advice: { explicitBucketBoundaries: BOUNDARIES },
  });
  const interceptor: Interceptor = async (call, next) => {
    const attributes = attributesOf(call);
    const startedMs = performance.now();
    const span = tracer.startSpan(nameOf(call), { kind: SpanKind.CLIENT, attributes });
    call.traceparent = traceparentOf(span);
    let found: Attributes = {};
    try {
      const summary = await next();
      found = succeeded(span, summary);
      return summary;
    } catch (error) {
      found = failed(span, error);
      throw error;
    } finally {
      span.end();
      duration.record((performance.now() - startedMs) / 1_000, { ...attributes, ...found });
    }
  };
  return Object.assign(interceptor, streamTracer(tracer));
}

function streamTracer(tracer: Tracer): StreamTracer {
  return {
    async traceTransaction(keyspace, run) {
      const call = { method: "transaction", keyspace };
      const span = tracer.startSpan(nameOf(call), { attributes: attributesOf(call) });
      try {
        return await contexts.with(trace.setSpan(contexts.active(), span), run);
      } catch (error) {
        // The message may name conflicting keys or come from the callback, so it is not recorded.
        failed(span, error, typeOf(error));
        throw error;
      } finally {
        span.end();
      }
    },
    async *traceStream(call, open) {
      const attributes = attributesOf(call);
      const span = tracer.startSpan(nameOf(call), { kind: SpanKind.CLIENT, attributes });
      try {
        return yield* open(traceparentOf(span));
      } catch (error) {
        // These are the ordinary ways to end a watch.
        if (!["CLIENT_ABORTED", "CLIENT_CLOSED"].includes(typeOf(error))) failed(span, error);
        throw error;
      } finally {
        span.end();
      }
    },
  };
}

function nameOf({ method, keyspace }: Operation): string {
  return keyspace === undefined ? method : `${method} ${keyspace}`;
}

/**
 * Returns the span's W3C trace context. It is sent even if the span is not sampled, so that the
 * nodes follow that decision.
 */
function traceparentOf(span: Span): string | undefined {
  // The tracers that users write for their tests often leave this method out.
  const context = (span as Partial<Span>).spanContext?.();
  if (context === undefined || !isSpanContextValid(context)) return undefined;
  return `00-${context.traceId}-${context.spanId}-0${context.traceFlags & TraceFlags.SAMPLED}`;
}

function attributesOf({ method, keyspace }: Operation): Attributes {
  const attributes: Attributes = { "db.system.name": "titan", "db.operation.name": method };
  if (keyspace !== undefined) attributes["db.namespace"] = keyspace;
  return attributes;
}

/** @returns the attributes that the histogram gets too */
function succeeded(span: Span, { endpoint, attempts }: CallSummary): Attributes {
  const server = serverOf(endpoint);
  span.setAttributes({ ...server, "titan.attempts": attempts });
  return server;
}

function failed(span: Span, error: unknown, message: string = reasonOf(error)): Attributes {
  const type = typeOf(error);
  span.setStatus({ code: SpanStatusCode.ERROR, message });
  span.setAttribute("error.type", type);
  if (!isClientError(error)) return { "error.type": type };
  span.setAttributes({ "titan.outcome": error.outcome, "titan.attempts": error.attempts });
  if (error.reason !== undefined) span.setAttribute("titan.reason", error.reason);
  const server = error.endpoint === undefined ? {} : serverOf(error.endpoint);
  span.setAttributes(server);
  return { ...server, "error.type": type };
}

function typeOf(error: unknown): string {
  if (isClientError(error)) return error.code;
  return isError(error) ? error.name : typeof error;
}

/** Splits `host:port`, where an IPv6 host is in brackets. */
function serverOf(endpoint: string): Attributes {
  const colon = endpoint.lastIndexOf(":");
  const address = endpoint.slice(0, colon).replace(/^\[|\]$/g, "");
  return { "server.address": address, "server.port": Number(endpoint.slice(colon + 1)) };
}
