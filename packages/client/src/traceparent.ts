/** A request carries its trace context to the transport under a symbol, which no codec sees. */
const TRACEPARENT = Symbol("traceparent");
const FORM = /^00-[\da-f]{32}-[\da-f]{16}-[\da-f]{2}$/;

/** A malformed context is left out: tracing must never fail a call. */
export function withTraceparent<Request>(request: Request, text: string | undefined): Request {
  return text !== undefined && FORM.test(text) ? { ...request, [TRACEPARENT]: text } : request;
}

export function traceparentOf(request: object): string | undefined {
  return (request as { readonly [TRACEPARENT]?: string })[TRACEPARENT];
}
