/**
 * Intercepts every gRPC call. It passes the unary calls of Titan's API straight to their handlers,
 * because nice-grpc would create an `AbortSignal`, three sets of metadata and a stream for each.
 * Streams, health checks and malformed calls (with no request, or two) continue to nice-grpc.
 *
 * An *outlet* tracks the response bytes that a client has not yet read (`outlet.ts`).
 */
import { constants, type Http2Stream } from "node:http2";
import { type Metadata, ServerInterceptingCall, status } from "@grpc/grpc-js";
import { isError, type ReceiveWindows } from "@titan/platform";
import type { CallBatch } from "../../calls/rpc/call-batch.js";
import type { MethodName, Unary, UnaryContext } from "../../calls/rpc/calls.js";
import { CallError } from "../../calls/rpc/rpc-error.js";
import { SMALL_BYTES } from "../../model/memory-budget.js";
import { toGrpcStatus } from "./grpc-status.js";
import { type BaseCall, CallInternals, type SentStatus } from "./internals.js";
import { Outlet } from "./outlet.js";
import { type RequestBounds, Upload } from "./request-bounds.js";

const SERVER_FAILED = { code: status.UNKNOWN, details: "the server has failed" };

type Listener = Parameters<BaseCall["start"]>[0];

/** A method of Titan's API. Only a unary method has `handle`. */
export interface Route {
  readonly method: MethodName;
  readonly handle: Unary<unknown, unknown> | undefined;
}

export interface GrpcCallDeps {
  /** The methods, keyed by gRPC path. */
  readonly routes: ReadonlyMap<string, Route>;
  readonly bounds: RequestBounds;
  readonly windows?: ReceiveWindows;
  /** Adapts the keepalive of a stream's connection. @returns what to tell of the data that arrives */
  readonly keepAlive?: (stream: Http2Stream) => ((bytes: number) => void) | undefined;
  readonly batch: CallBatch;
  /** The outlets of the open streams, keyed by the value of their {@link OUTLET_HEADER}. */
  readonly outlets: Map<string, Outlet>;
  /** Returns the error status if the peer's connection may not call this method. */
  refusalOf(path: string, peer: string): Promise<SentStatus> | undefined;
}

/**
 * nice-grpc hides the call from a handler, so the handler finds its outlet by the ID in this header.
 */
export const OUTLET_HEADER = "titan-internal-outlet";
let lastOutletId = 0;

/**
 * grpc-js keeps timeouts in 32 bits, so a deadline more than 24 days away overflows into the past. A
 * deadline that is further in the past than this on arrival is taken as an overflow, and ignored.
 */
const MISCOUNTED_MS = 1_000;

export class GrpcCall extends ServerInterceptingCall implements Listener, UnaryContext {
  readonly method: MethodName;
  readonly peer: string;
  readonly metadata: UnaryContext["metadata"] = this;
  readonly timeLeftMs: number | undefined;
  isGone = false;
  readonly #deps: GrpcCallDeps;
  readonly #call: BaseCall;
  readonly #internals: CallInternals;
  readonly #path: string;
  readonly #route: Route | undefined;
  readonly #isRequestStream: boolean;
  #next: Listener | undefined;
  #headers: Metadata | undefined;
  #request: unknown;
  #upload: Upload | undefined;
  #streamOutlet: Outlet | undefined;
  /** Whether a stream has passed on a request, which may be applied by now. */
  #mayHaveServed = false;

  constructor(
    deps: GrpcCallDeps,
    { path, requestStream }: { readonly path: string; readonly requestStream: boolean },
    call: BaseCall,
  ) {
    super(call);
    this.#deps = deps;
    this.#call = call;
    this.#path = path;
    this.#route = deps.routes.get(path);
    this.#isRequestStream = requestStream;
    this.#internals = new CallInternals(call, this);
    deps.windows?.add(this.#internals.stream, deps.keepAlive?.(this.#internals.stream));
    this.method = this.#route?.method as MethodName;
    this.peer = call.getPeer();
    const leftMs = Number(call.getDeadline()) - Date.now();
    this.timeLeftMs = leftMs < -MISCOUNTED_MS ? undefined : leftMs;
  }

  /** Repeated headers are joined, as nice-grpc joins them. An empty one still counts. */
  get(name: string): string | undefined {
    const values = this.#headers?.get(name);
    return values?.length ? values.join(", ") : undefined;
  }

  /** Creates an outlet on demand, because only responses that contain values need one. */
  get outlet(): Outlet {
    return new Outlet(this.#internals.stream);
  }

  override start(next: Listener): void {
    this.#next = next;
    const refusal = this.#deps.refusalOf(this.#path, this.peer);
    if (refusal === undefined) this.#call.start(this);
    else void refusal.then((answer) => this.#call.sendStatus(answer));
  }

  override sendMessage(message: unknown, onSent: () => void): void {
    this.#upload?.onAnswer();
    this.#call.sendMessage(message, () => {
      this.#streamOutlet?.sent();
      onSent();
    });
  }

  onReceiveMetadata(headers: Metadata): void {
    this.#headers = headers;
    if (this.#route !== undefined && this.#route.handle === undefined) {
      const id = String((lastOutletId += 1));
      this.#streamOutlet = this.outlet;
      this.#deps.outlets.set(id, this.#streamOutlet);
      this.#internals.stream.once("close", () => this.#deps.outlets.delete(id));
      headers.set(OUTLET_HEADER, id);
    }
    this.#next?.onReceiveMetadata(headers);
  }

  onReceiveMessage(message: unknown): void {
    if (!this.#isRequestStream) this.#request = message;
    this.#next?.onReceiveMessage(message);
  }

  onReceiveHalfClose(): void {
    if (this.#route?.handle === undefined || this.#request === undefined)
      return this.#next?.onReceiveHalfClose();
    this.#deps.batch.add(this);
    // A large request should be admitted or refused at once, but not overtake the others.
    if (this.#internals.messageBytes > SMALL_BYTES) this.#deps.batch.flush();
  }

  serve(): void {
    void this.#answer(this.#route?.handle as Unary<unknown, unknown>);
  }

  onCancel(): void {
    this.isGone = true;
    this.#next?.onCancel();
  }

  onData(hasCompleted: boolean): void {
    this.#mayHaveServed ||= hasCompleted && this.#isRequestStream;
    if (this.#upload === undefined && this.#internals.missingBytes === 0) return;
    this.#upload ??= new Upload(this.#deps.bounds, this, this.#internals, this.#isRequestStream);
    this.#upload.onData(hasCompleted);
  }

  abortUpload(): void {
    const { stream } = this.#internals;
    this.#internals.discard();
    // Earlier calls of a pipeline may have been applied, so its status must claim no outcome.
    if (stream.headersSent || this.#mayHaveServed) return stream.close(constants.NGHTTP2_CANCEL);
    this.sendStatus(this.#deps.bounds.noMemory);
    // Close the stream, or the client would still send the rest of the request.
    setImmediate(() => stream.close());
  }

  onOwnStatus(sent: SentStatus): SentStatus | undefined {
    // Keep grpc-js from ending a call whose deadline has overflowed.
    if (sent.code === status.DEADLINE_EXCEEDED && this.timeLeftMs === undefined) return undefined;
    if (sent.code !== status.RESOURCE_EXHAUSTED) return sent;
    // grpc-js also uses this code for whatever is thrown while it receives data.
    if (!sent.details.includes("larger than")) {
      process.emitWarning(sent.details);
      return SERVER_FAILED;
    }
    // Its refusal of an oversized request has no error details, so substitute ours.
    return this.#deps.bounds.tooLarge[this.#mayHaveServed ? "unknown" : "not-applied"];
  }

  async #answer(handle: Unary<unknown, unknown>): Promise<void> {
    const call = this.#call;
    try {
      const answer = await handle(this.#request, this);
      this.#upload?.onAnswer();
      call.sendMessage(answer, () => call.sendStatus({ code: status.OK, details: "OK" }));
    } catch (error) {
      if (error instanceof CallError) return call.sendStatus(await toGrpcStatus(error.failure));
      // `Calls` turns every failure into a `CallError`, so any other error is a bug in the server.
      process.emitWarning(isError(error) ? error : String(error));
      call.sendStatus(SERVER_FAILED);
    }
  }
}
