/**
 * Hands unary calls on keys from grpc-js straight to their handlers. For each call nice-grpc makes
 * an `AbortSignal`, three sets of metadata and a stream, which these handlers do not use.
 */
import {
  type Metadata as GrpcMetadata,
  type ServerInterceptingCallInterface,
  type ServerInterceptor,
  status,
} from "@grpc/grpc-js";
import { isError } from "@titan/platform";
import { SERVICES } from "@titan/proto";
import { Metadata, ServerError } from "nice-grpc";
import type { MethodName, RequestContext, Unary } from "./calls.js";
import type { KvMethod } from "./kv-calls.js";
import { Outlet } from "./outlet.js";
import { toGrpcStatus } from "./rpc-error.js";

type Handler = Unary<unknown, unknown, RequestContext>;

/** Malformed calls, with no request or with two, are left to grpc-js, which refuses them. */
export function answerDirectly(handlers: Readonly<Record<KvMethod, unknown>>): ServerInterceptor {
  const methods = new Map<string, KvMethod>();
  for (const { fullName, methods: all } of [
    SERVICES.kv,
    SERVICES.kvExtension,
    SERVICES.transaction,
  ]) {
    for (const [method, { name, responseStream }] of Object.entries(all)) {
      if (!responseStream) methods.set(`/${fullName}/${name}`, method as KvMethod);
    }
  }
  return ({ path }, call) => {
    const method = methods.get(path);
    if (method !== undefined) intercept(call, method, handlers[method] as Handler);
    return call as ReturnType<ServerInterceptor>;
  };
}

function intercept(call: ServerInterceptingCallInterface, method: KvMethod, handle: Handler): void {
  const start = call.start.bind(call);
  call.start = (listener) => {
    let context: DirectContext | undefined;
    let request: unknown;
    start({
      onReceiveMetadata(metadata) {
        context = new DirectContext(method, call, metadata);
        listener.onReceiveMetadata(metadata);
      },
      onReceiveMessage(message) {
        request = message;
        listener.onReceiveMessage(message);
      },
      onReceiveHalfClose() {
        if (context === undefined || request === undefined) listener.onReceiveHalfClose();
        else void answer(call, handle(request, context), context);
      },
      onCancel: () => listener.onCancel(),
    });
  };
}

async function answer(
  call: ServerInterceptingCallInterface,
  response: Promise<unknown>,
  context: DirectContext,
): Promise<void> {
  try {
    call.sendMessage(await response, () => call.sendStatus({ code: status.OK, details: "OK" }));
  } catch (error) {
    if (error instanceof ServerError) return call.sendStatus(toGrpcStatus(error, context.trailer));
    // `Calls` turns every failure of a call into a status, so this is a defect of its own.
    process.emitWarning(isError(error) ? error : String(error));
    call.sendStatus({ code: status.UNKNOWN, details: "the server has failed" });
  }
}

class DirectContext implements RequestContext {
  readonly method: MethodName;
  readonly peer: string;
  readonly metadata: RequestContext["metadata"] = this;
  readonly #headers: GrpcMetadata;
  readonly #call: ServerInterceptingCallInterface;
  #trailer: Metadata | undefined;

  constructor(method: MethodName, call: ServerInterceptingCallInterface, headers: GrpcMetadata) {
    this.method = method;
    this.peer = call.getPeer();
    this.#call = call;
    this.#headers = headers;
  }

  /** Repeated headers are joined, as nice-grpc joins them. An empty one still counts. */
  get(name: string): string | undefined {
    const values = this.#headers.get(name);
    return values.length === 0 ? undefined : values.join(", ");
  }

  /** Only an answer with values needs one. */
  get outlet(): Outlet | undefined {
    return Outlet.of(this.#call);
  }

  get isGone(): boolean {
    return (this.#call as { readonly cancelled?: boolean }).cancelled === true;
  }

  /** Only a failure needs one. */
  get trailer(): Metadata {
    this.#trailer ??= Metadata();
    return this.#trailer;
  }
}
