/** Spans through the OpenTelemetry API. This file is loaded only with `--tracing`. */
import {
  type Attributes,
  isSpanContextValid,
  ROOT_CONTEXT,
  type Span,
  type SpanContext,
  SpanKind,
  SpanStatusCode,
  TraceFlags,
  trace,
} from "@opentelemetry/api";
import type { Clock } from "@titan/bitcask";
import { VERSION } from "../version.js";

/** https://www.w3.org/TR/trace-context/#traceparent-header; later versions may append fields. */
const TRACEPARENT = /^(?!ff)[\da-f]{2}-([\da-f]{32})-([\da-f]{16})-([\da-f]{2})(?:$|-)/;
/** A larger change between the two clocks is a step of the wall clock, and not its rounding. */
const CLOCK_STEP_MS = 5;
const FLUSH_MS = 3_000;

/** The API has no way to flush, but the providers of its SDKs have. */
interface RegisteredProvider {
  getDelegate?(): { forceFlush?(): Promise<void> };
}

const tracer = () => trace.getTracer("@titan/node", VERSION);

export class Spans {
  readonly #clock: Clock;
  #originMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Whether an SDK is registered. The probing span never ends, so it is not exported. */
  get hasProvider(): boolean {
    return isSpanContextValid(tracer().startSpan("probe", {}, ROOT_CONTEXT).spanContext());
  }

  /** Exports what is left before the process exits, but waits for a collector only briefly. */
  flush(): Promise<void> {
    const provider = (trace.getTracerProvider() as RegisteredProvider).getDelegate?.();
    return new Promise((resolve) => {
      const cancel = this.#clock.schedule(FLUSH_MS, resolve);
      const finish = (): void => {
        cancel();
        resolve();
      };
      Promise.resolve(provider?.forceFlush?.()).then(finish, finish);
    });
  }

  /** Begins the span of an incoming call. @returns undefined if the call is not sampled */
  serve(method: string, traceparent: string | undefined, atMs: number): OpenSpan | undefined {
    const originMs = this.#clock.wallMs() - atMs;
    if (Math.abs(originMs - this.#originMs) > CLOCK_STEP_MS) this.#originMs = originMs;
    const remote = parseTraceparent(traceparent);
    const parent = remote ? trace.setSpanContext(ROOT_CONTEXT, remote) : ROOT_CONTEXT;
    const startTime = this.#originMs + atMs;
    const options = { kind: SpanKind.SERVER, startTime, attributes: { "rpc.method": method } };
    const span = tracer().startSpan(`titan.${method}`, options, parent);
    return span.isRecording() ? new OpenSpan(span, this.#originMs) : undefined;
  }
}

/** A span that is being recorded. All times are those of the monotonic clock. */
export class OpenSpan {
  readonly #span: Span;
  readonly #originMs: number;

  constructor(span: Span, originMs: number) {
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
    const span = tracer().startSpan(name, { kind, startTime: this.#originMs + atMs }, parent);
    return new OpenSpan(span, this.#originMs);
  }

  /** Only the code of an error is recorded, because its message may quote a key. */
  end(atMs: number, code: string, attributes: Attributes): void {
    this.#span.setAttributes(attributes);
    // Every watch ends by being cancelled, which is no failure of the node.
    if (code !== "OK" && code !== "CANCELLED") {
      this.#span.setAttribute("error.type", code).setStatus({ code: SpanStatusCode.ERROR });
    }
    this.#span.end(this.#originMs + atMs);
  }
}

/** A malformed header is ignored, as the standard asks. */
function parseTraceparent(text = ""): SpanContext | undefined {
  const [, traceId = "", spanId = "", flags = "0"] = TRACEPARENT.exec(text) ?? [];
  const context = { traceId, spanId, traceFlags: Number.parseInt(flags, 16), isRemote: true };
  return isSpanContextValid(context) ? context : undefined;
}
