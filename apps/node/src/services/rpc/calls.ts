/**
 * What surrounds every call: a check of its form, access control, admission and errors. These are
 * plain functions, since nice-grpc middleware would wrap each call in another async generator.
 */
import type { Methods } from "@titan/proto";
import type { CallContext } from "nice-grpc";
import { invalidField } from "../../model/kv/kv-error.js";
import { Reservation, UNCOUNTED_BYTES } from "../../model/memory-budget.js";
import { type RequestScope, timedOut } from "../../model/request-scope.js";
import { endOf } from "../../model/waiting.js";
import { type Admission, clientOf } from "./admission.js";
import { answerSizeOf } from "./answer-sizes.js";
import { timeLeft } from "./call-deadline.js";
import { beginCall, type CallMonitor, withTrace } from "./call-monitor.js";
import type { KvCall } from "./kv-calls.js";
import { type AnswerOutlet, Outlet, UNSENT_BYTES } from "./outlet.js";
import type { RecentCalls } from "./recent-calls.js";
import { type FailureStatus, type RpcErrors, raiseFailure } from "./rpc-error.js";

/** A method of the contract, such as `"compareAndSet"`. */
export type MethodName = keyof Methods;

type HeaderName = "authorization" | "traceparent" | "titan-internal-time-left-ms";

/** As much of nice-grpc's context as a call on keys needs. */
export interface RequestContext extends Pick<CallContext, "peer" | "trailer"> {
  readonly metadata: { get(name: HeaderName): string | undefined };
  readonly outlet?: AnswerOutlet | undefined;
  /** Whether the client has cancelled the call. */
  readonly isGone?: boolean;
}

/** A stream's context, with the memory that it must reserve its data in. */
type StreamContext = CallContext & { readonly memory?: Reservation | undefined };

/** The client of one gRPC call. All calls in a pipeline share one. */
export interface Caller {
  /** `HOST:PORT` of the client's end of the connection. */
  readonly address: string;
  readonly metadata: RequestContext["metadata"];
  /** Known once {@link Caller.authorize} has run. Undefined without valid credentials. */
  readonly user: string | undefined;
  /**
   * Judges a request by the current access rules.
   * @returns undefined if it is allowed at once; otherwise a promise that rejects if it is denied
   */
  authorize(method: MethodName, request: unknown): Promise<void> | undefined;
  /**
   * Calls `onDenied` when a running stream is no longer allowed.
   * @returns a function to call when the stream ends
   */
  supervise(method: MethodName, request: unknown, onDenied: (error: unknown) => void): () => void;
  /**
   * Records how an allowed call ended, if it is administrative or a bulk delete.
   * @param code "OK", with the answer as `result`, or a reason, with the `FailureStatus`
   */
  audit(method: MethodName, request: unknown, code: string, result?: unknown): void;
}

/** A caller who may do everything. */
function unrestrictedCaller({ peer, metadata }: RequestContext): Caller {
  return {
    address: peer,
    metadata,
    user: undefined,
    authorize: () => undefined,
    supervise: () => () => undefined,
    audit: () => undefined,
  };
}

export type RequestOf<Name extends MethodName> = ReturnType<Methods[Name]["requestType"]["decode"]>;

export type ResponseOf<Name extends MethodName> = ReturnType<
  Methods[Name]["responseType"]["decode"]
>;

export type Unary<Request, Response, Context = CallContext> = (
  request: Request,
  context: Context,
) => Promise<Response>;

type Streaming<Request, Response> = (
  request: Request,
  context: StreamContext,
) => AsyncGenerator<Response, void, undefined>;

type Duplex<Request, Response> = (
  requests: AsyncIterable<Request>,
  context: CallContext,
) => AsyncGenerator<Response, void, undefined>;

/** The answer or failure of a call, as a value. */
type PipelinedResult<Answer> =
  | { readonly type: "answer"; readonly answer: Answer }
  | { readonly type: "failure"; readonly failure: FailureStatus };

/** Stands in for a request whose bytes were no message. */
class MalformedRequest {
  readonly problem: string;
  constructor(problem: string) {
    this.problem = problem;
  }
}

interface Method {
  readonly requestType: { decode(bytes: Uint8Array): unknown };
}

/**
 * Turns malformed bytes into a request that is refused with `FIELD_INVALID`. gRPC itself would
 * answer with a bare INTERNAL, as if the server had failed.
 */
export function withMalformedRequests<
  Definition extends { readonly methods: Readonly<Record<string, Method>> },
>(definition: Definition): Definition {
  const methods = Object.entries(definition.methods).map(([name, method]) => {
    const { requestType } = method;
    const decode = (bytes: Uint8Array): unknown => {
      try {
        return requestType.decode(bytes);
      } catch (error) {
        return new MalformedRequest(error instanceof Error ? error.message : "undecodable");
      }
    };
    return [name, { ...method, requestType: { ...requestType, decode } }] as const;
  });
  return { ...definition, methods: Object.fromEntries(methods) };
}

async function raiseOfStream(
  errors: RpcErrors,
  error: unknown,
  context: CallContext,
): Promise<never> {
  // The client has cancelled, which is no defect to be logged.
  if (context.signal.aborted) throw context.signal.reason;
  return errors.raise(error, "read", context);
}

/** @throws KvError `FIELD_INVALID` */
export function checkForm(request: unknown): void {
  if (request instanceof MalformedRequest) {
    throw invalidField("request", `malformed message: ${request.problem}`);
  }
}

/** `addServices` or `answerDirectly` has put the name there. */
function methodOf(context: RequestContext): MethodName {
  return (context as RequestContext & { readonly method: MethodName }).method;
}

function streamOutletOf(context: CallContext): Outlet | undefined {
  const { outlet } = context as RequestContext;
  return outlet instanceof Outlet ? outlet : undefined;
}

interface CallScope extends RequestScope {
  /** A larger read does not wait for memory, but answers {@link TOO_LARGE}. */
  readonly largestReadBytes?: number;
  readonly client?: Pick<RequestContext, "isGone">;
}

export const TOO_LARGE: object = {};

/** Where a pipeline's answers wait for the client. */
export interface PipelineOutput {
  readonly memory: Reservation | undefined;
  readonly outlet: Outlet | undefined;
}

/** How a call with one answer is served. Without `weigh` it does not count as work under way. */
interface Work<Request, Response, Given> {
  readonly kind: "read" | "write";
  weigh?(request: Request): number;
  serve(request: Request, given: Given, caller: Caller): Response | Promise<Response>;
}

/** Wraps handlers as gRPC methods: checks the request, applies admission, maps errors. */
export class Calls {
  readonly #admission: Admission;
  readonly #errors: RpcErrors;
  readonly #callerOf: (context: RequestContext) => Caller;
  readonly #monitor: CallMonitor | undefined;
  readonly #recent: Record<"read" | "write", RecentCalls> | undefined;

  constructor(
    admission: Admission,
    errors: RpcErrors,
    callerOf = unrestrictedCaller,
    monitor?: CallMonitor,
    recent?: Record<"read" | "write", RecentCalls>,
  ) {
    this.#admission = admission;
    this.#errors = errors;
    this.#callerOf = callerOf;
    this.#monitor = monitor;
    this.#recent = recent;
  }

  /** The memory of a new call on keys. Connections share it, since each may stall by itself. */
  reserve(address: string): Reservation | undefined {
    const { answers } = this.#admission;
    return answers && new Reservation(answers.budget, address);
  }

  /** A read that is answered almost at once, and so does not count as work under way. */
  read<Request, Response>(
    serve: (request: Request, context: CallContext, caller: Caller) => Response | Promise<Response>,
  ): Unary<Request, Response> {
    return this.#unary({ kind: "read", serve }, (context) => context);
  }

  /** An administrative write, whose request is too small to be weighed. */
  write<Request, Response>(
    serve: (request: Request, context: CallContext, caller: Caller) => Promise<Response>,
  ): Unary<Request, Response> {
    return this.#unary({ kind: "write", weigh: () => 0, serve }, (context) => context);
  }

  /** A call on keys. @param mostMs the longest that it may take, whatever its client allows */
  unary<Request, Response>(
    call: KvCall<Request, Response>,
    mostMs: number,
  ): Unary<Request, Response, RequestContext> {
    return this.#unary(
      call,
      (context, memory) => ({ timeoutMs: timeLeft(context, mostMs), memory, client: context }),
      true,
    );
  }

  /** Runs a call of a pipeline. Never rejects. The caller releases the memory of `limits`. */
  pipelined<Request, Response>(
    method: MethodName,
    caller: Caller,
    call: KvCall<Request, Response>,
    request: Request,
    limits: CallScope,
  ): Promise<PipelinedResult<Response>> {
    return this.#run(method, caller, call, request, limits);
  }

  /** How clients are told of an error of a call that may have been a write. */
  describe(error: unknown): FailureStatus {
    return this.#errors.describe(error, "write");
  }

  /** Aborts when no new calls are taken any more. */
  get stopping(): AbortSignal {
    return this.#admission.stopping;
  }

  /** A stream of pages. If the client goes away it fails, and what the pages hold is freed. */
  pages<Request, Response>(serve: Streaming<Request, Response>): Streaming<Request, Response> {
    return (request, context) => this.#stream("scan", serve, request, context);
  }

  /**
   * An endless stream. It fails when the node stops, so that the client goes on elsewhere. `serve`
   * must end when its signal aborts.
   */
  watch<Request, Response>(
    serve: (
      request: Request,
      signal: AbortSignal,
      memory: Reservation | undefined,
    ) => AsyncGenerator<Response, void, undefined>,
  ): Streaming<Request, Response> {
    const { stopping } = this.#admission;
    const untilStopped = async function* untilStopped(request: Request, context: StreamContext) {
      const end = endOf(context.signal);
      // `AbortSignal.any` would leak, since `stopping` lives as long as the node.
      const stop = (): void => end.abort();
      stopping.addEventListener("abort", stop, { once: true });
      try {
        if (!stopping.aborted) yield* serve(request, end.signal, context.memory);
      } finally {
        stopping.removeEventListener("abort", stop);
        end.abort();
      }
      stopping.throwIfAborted();
    };
    return (request, context) => this.#stream("watch", untilStopped, request, context);
  }

  /**
   * Streams in both directions. `serve` checks the form of what comes, passes each call in it to
   * {@link Calls.pipelined}, and ends when its signal aborts.
   */
  duplex<Request, Response>(
    serve: (
      requests: AsyncIterable<Request>,
      signal: AbortSignal,
      caller: Caller,
      output: PipelineOutput,
    ) => AsyncGenerator<Response, void, undefined>,
  ): Duplex<Request, Response> {
    const errors = this.#errors;
    const callerOf = this.#callerOf;
    const open = (context: CallContext) => this.#openStream(context);
    return async function* duplex(requests, context) {
      const output = open(context);
      try {
        const caller = callerOf(context);
        await caller.authorize(methodOf(context), undefined);
        yield* serve(requests, context.signal, caller, output);
      } catch (error) {
        await raiseOfStream(errors, error, context);
      } finally {
        if (output.outlet === undefined) output.memory?.release();
      }
    };
  }

  #openStream(context: CallContext): PipelineOutput {
    const memory = this.reserve(context.peer);
    const outlet = memory && streamOutletOf(context);
    if (memory !== undefined) outlet?.beginStream(memory);
    return { memory, outlet };
  }

  #unary<Request, Response, Given, Context extends RequestContext>(
    work: Work<Request, Response, Given>,
    givenBy: (context: Context, memory: Reservation | undefined) => Given,
    isOnKeys = false,
  ): Unary<Request, Response, Context> {
    return async (request, context) => {
      const method = methodOf(context);
      const caller = this.#callerOf(context);
      const memory = isOnKeys ? this.reserve(context.peer) : undefined;
      const result = await this.#run(method, caller, work, request, givenBy(context, memory));
      if (result.type === "failure") {
        memory?.release();
        caller.audit(method, request, result.failure.reason, result.failure);
        return raiseFailure(result.failure, context);
      }
      const bytes = answerSizeOf(method)?.of(result.answer) ?? 0;
      const outlet = bytes > UNCOUNTED_BYTES ? context.outlet : undefined;
      if (memory === undefined || outlet === undefined) memory?.release();
      else {
        // gRPC keeps the request for as long as the call.
        memory.resize(bytes + (work.weigh?.(request) ?? 0));
        outlet.holdUntilClosed(memory);
      }
      caller.audit(method, request, "OK", result.answer);
      return result.answer;
    };
  }

  async #run<Request, Response, Given>(
    method: MethodName,
    caller: Caller,
    work: Work<Request, Response, Given>,
    request: Request,
    given: Given,
  ): Promise<PipelinedResult<Response>> {
    const call = beginCall(this.#monitor, method, caller, request, given);
    const recent = work.kind === "read" ? this.#recent?.read : this.#recent?.write;
    const startMs = recent?.nowMs() ?? 0;
    try {
      checkForm(request);
      const verdict = caller.authorize(method, request);
      if (verdict !== undefined) await verdict;
      const client = clientOf(caller);
      const bytes = work.weigh?.(request);
      if (bytes === undefined) this.#admission.check();
      else this.#admission.enter(bytes, client, request);
      try {
        // Administrative writes have no size, and may be the remedy for memory pressure.
        const delay =
          work.kind === "write" && bytes ? this.#admission.memory?.pace(bytes) : undefined;
        if (delay !== undefined) await delay;
        const scope = withTrace(given, call);
        const { memory } = scope as Partial<RequestScope>;
        const answer = await (!(memory instanceof Reservation)
          ? work.serve(request, scope, caller)
          : this.#serveWithin(
              memory,
              method,
              work as KvCall<Request, Response>,
              request,
              scope as RequestScope,
            ));
        call?.end();
        recent?.record(startMs, false);
        return { type: "answer", answer };
      } finally {
        if (bytes !== undefined) this.#admission.leave(bytes, client);
      }
    } catch (error) {
      call?.end(error);
      recent?.record(startMs, true);
      return { type: "failure", failure: this.#errors.describe(error, work.kind) };
    }
  }

  /** Starts at once unless the answer must be reserved first, and waits if memory runs out. */
  #serveWithin<Request, Response>(
    memory: Reservation,
    method: MethodName,
    work: KvCall<Request, Response>,
    request: Request,
    scope: CallScope,
  ): Promise<Response> {
    const size = answerSizeOf(method);
    const limits = this.#admission.answers as NonNullable<Admission["answers"]>;
    const before = size?.before?.(request, limits) ?? 0;
    const attempt = (timeoutMs: number): Promise<Response> => {
      if (scope.client?.isGone === true) throw timedOut("not-applied");
      return work.serve(request, { ...scope, timeoutMs });
    };
    if (before > 0) {
      return memory.run(before, scope, attempt);
    }
    const { clock } = memory.budget;
    const startMs = clock.monotonicMs();
    return work.serve(request, scope).catch((error: unknown) => {
      if (!memory.mayRetry(error)) throw error;
      if (memory.wanted > (scope.largestReadBytes ?? Infinity)) return TOO_LARGE as Response;
      const bytes = Math.max(memory.wanted, size?.atMost?.(request, limits) ?? 0);
      const left = { timeoutMs: scope.timeoutMs - (clock.monotonicMs() - startMs) };
      return memory.run(bytes, left, attempt);
    });
  }

  async *#stream<Request, Response>(
    kind: "scan" | "watch",
    serve: Streaming<Request, Response>,
    request: Request,
    context: CallContext,
  ): AsyncGenerator<Response, void, undefined> {
    const method = methodOf(context);
    const caller = this.#callerOf(context);
    const end = endOf(context.signal);
    let denial: unknown;
    const call = beginCall(this.#monitor, method, caller, request, context);
    let failure: unknown;
    const { memory, outlet } = this.#openStream(context);
    try {
      checkForm(request);
      await caller.authorize(method, request);
      const client = clientOf(caller);
      this.#admission.enterStream(kind, client, request);
      const release = caller.supervise(method, request, (error) => {
        denial = error;
        end.abort();
      });
      try {
        for await (const page of serve(
          request,
          withTrace({ ...context, signal: end.signal, memory }, call),
        )) {
          const verdict = caller.authorize(method, request);
          if (verdict !== undefined) await verdict;
          end.signal.throwIfAborted();
          outlet?.sending(answerSizeOf(method)?.of(page) ?? 0);
          yield page;
          if (outlet !== undefined && outlet.unsentBytes > UNSENT_BYTES)
            await outlet.drained(UNSENT_BYTES);
        }
        end.signal.throwIfAborted();
      } finally {
        release();
        this.#admission.leaveStream(kind, client);
      }
    } catch (error) {
      failure = denial ?? error;
      await raiseOfStream(this.#errors, failure, context);
    } finally {
      call?.end(context.signal.aborted ? context.signal.reason : failure);
      end.abort();
      if (outlet === undefined) memory?.release();
    }
  }
}
