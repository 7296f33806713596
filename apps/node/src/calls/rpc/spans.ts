/** Spans through the OpenTelemetry API. This file is loaded only with `--tracing`. */
import {
  type Attributes,
  type Context,
  INVALID_SPAN_CONTEXT,
  isSpanContextValid,
  ROOT_CONTEXT,
  type Span,
  type SpanContext,
  SpanKind,
  type SpanOptions,
  SpanStatusCode,
  TraceFlags,
  type TracerProvider,
  trace,
} from "@opentelemetry/api";
import { type Clock, within } from "@titan/platform";
import { CALLS, SERVICES } from "@titan/proto";
import { KV_ERRORS, type KvErrorCode } from "../../model/kv/kv-error.js";
import type { Logger } from "../../model/logger.js";
import { VERSION } from "../../model/version.js";

/** https://www.w3.org/TR/trace-context/#traceparent-header; later versions may append fields. */
const TRACEPARENT = /^(?!ff)[\da-f]{2}-([\da-f]{32})-([\da-f]{16})-([\da-f]{2})(?:$|-)/;
/**
 * If the offset between the wall clock and the monotonic clock changes by more than this, the wall
 * clock has jumped. Less is rounding.
 */
const CLOCK_STEP_MS = 5;
const FLUSH_MS = 3_000;

/** The API has no way to flush, but the providers of its SDKs have. */
interface RegisteredProvider extends TracerProvider {
  getDelegate?(): { forceFlush?(): Promise<void> };
}

const GLOBAL_API = Symbol.for("opentelemetry.js.api.1");

/**
 * The API hides a provider that was registered through an older minor version of itself. This file
 * needs nothing newer than 1.0, so it reads the registration directly.
 */
function provider(): RegisteredProvider {
  const registered = Reflect.get(globalThis, GLOBAL_API) as { trace?: TracerProvider } | undefined;
  return registered?.trace ?? trace.getTracerProvider();
}

/** Runs the operator's samplers and span processors, whose exceptions must not fail a call. */
class GuardedTracer {
  readonly #logger: Logger;
  #hasFailed = false;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  start(name: string, options: SpanOptions, parent: Context): Span {
    try {
      return provider().getTracer("@titan/node", VERSION).startSpan(name, options, parent);
    } catch (error) {
      this.#report(error);
      return trace.wrapSpanContext(INVALID_SPAN_CONTEXT);
    }
  }

  end(span: Span, wallMs: number): void {
    try {
      span.end(wallMs);
    } catch (error) {
      this.#report(error);
    }
  }

  #report(error: unknown): void {
    if (this.#hasFailed) return;
    this.#hasFailed = true;
    this.#logger.warn({ error }, "the OpenTelemetry SDK failed; further failures are not logged");
  }
}

export class Spans {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #tracer: GuardedTracer;
  #originMs = 0;

  constructor(clock: Clock, logger: Logger) {
    this.#clock = clock;
    this.#logger = logger;
    this.#tracer = new GuardedTracer(logger);
  }

  /** Whether an SDK is registered. The probing span never ends, so it is not exported. */
  get hasProvider(): boolean {
    return isSpanContextValid(this.#tracer.start("probe", {}, ROOT_CONTEXT).spanContext());
  }

  /** Exports what is left before the process exits, but waits for a collector only briefly. */
  async flush(): Promise<void> {
    try {
      const flushed = Promise.resolve(provider().getDelegate?.().forceFlush?.()).then(() => true);
      if ((await within(this.#clock, FLUSH_MS, flushed)) === undefined) {
        throw new Error(`the export took more than ${FLUSH_MS} ms`);
      }
    } catch (failure) {
      // The SDK rejects with a list of errors, one for each processor.
      for (const error of [failure].flat()) {
        this.#logger.warn({ error }, "the last spans were not exported");
      }
    }
  }

  /** Begins the span of an incoming call. @returns undefined if the call is not sampled */
  serve(method: string, traceparent: string | undefined, atMs: number): OpenSpan | undefined {
    const originMs = this.#clock.wallMs() - atMs;
    if (Math.abs(originMs - this.#originMs) > CLOCK_STEP_MS) this.#originMs = originMs;
    const remote = parseTraceparent(traceparent);
    const parent = remote ? trace.setSpanContext(ROOT_CONTEXT, remote) : ROOT_CONTEXT;
    const startTime = this.#originMs + atMs;
    const options = { kind: SpanKind.SERVER, startTime, attributes: rpcAttributes(method) };
    const span = this.#tracer.start(`titan.${method}`, options, parent);
    return span.isRecording() ? new OpenSpan(this.#tracer, span, this.#originMs, true) : undefined;
  }
}

/** A span that is being recorded. All times are those of the monotonic clock. */
export class OpenSpan {
  readonly #tracer: GuardedTracer;
  readonly #span: Span;
  readonly #originMs: number;
  /** Whether it is the span of a whole call, and not of one of its steps. */
  readonly #isCall: boolean;

  constructor(tracer: GuardedTracer, span: Span, originMs: number, isCall = false) {
    this.#isCall = isCall;
    this.#tracer = tracer;
    this.#span = span;
    this.#originMs = originMs;
  }

  get traceId(): string {
    return this.#span.spanContext().traceId;
  }

  get traceparent(): string {
    const { traceId, spanId, traceFlags } = this.#span.spanContext();
    return `00-${traceId}-${spanId}-0${traceFlags & TraceFlags.SAMPLED}`;
  }

  child(name: string, atMs: number): OpenSpan {
    const kind = name === "peer.call" ? SpanKind.CLIENT : SpanKind.INTERNAL;
    const parent = trace.setSpan(ROOT_CONTEXT, this.#span);
    const span = this.#tracer.start(name, { kind, startTime: this.#originMs + atMs }, parent);
    return new OpenSpan(this.#tracer, span, this.#originMs);
  }

  /** Only the code of an error is recorded, because its message may quote a key. */
  end(atMs: number, code: string, attributes: Attributes): void {
    this.#span.setAttributes(attributes);
    if (this.#isCall) this.#span.setAttribute("rpc.response.status_code", statusOf(code));
    // Every watch ends by being cancelled, which is no failure of the node.
    if (code !== "OK" && code !== "CANCELLED") {
      this.#span.setAttribute("error.type", code).setStatus({ code: SpanStatusCode.ERROR });
    }
    this.#tracer.end(this.#span, this.#originMs + atMs);
  }
}

/**
 * What OpenTelemetry's conventions for RPC require at the start of a call. A call over HTTP counts as
 * the gRPC method that serves it. Calls between nodes have a protocol of their own.
 */
function rpcAttributes(method: string): Attributes {
  if (!Object.hasOwn(CALLS, method)) return { "rpc.system.name": "titan", "rpc.method": method };
  const { fullName } = SERVICES[CALLS[method as keyof typeof CALLS].service];
  const name = method.charAt(0).toUpperCase() + method.slice(1);
  return { "rpc.system.name": "grpc", "rpc.method": `${fullName}/${name}` };
}

/** The name of the gRPC status for an error reason, `OK` or `CANCELLED`. */
function statusOf(code: string): string {
  return Object.hasOwn(KV_ERRORS, code) ? KV_ERRORS[code as KvErrorCode].status : code;
}

/** A malformed header is ignored, as the standard asks. */
function parseTraceparent(text = ""): SpanContext | undefined {
  const [, traceId = "", spanId = "", flags = "0"] = TRACEPARENT.exec(text) ?? [];
  const context = { traceId, spanId, traceFlags: Number.parseInt(flags, 16), isRemote: true };
  return isSpanContextValid(context) ? context : undefined;
}
