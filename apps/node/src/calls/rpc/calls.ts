/**
 * The one path of every call, whatever its protocol: a check of its form, access control, admission,
 * quotas, deadline, memory, metrics, audit and errors. A front end decodes a request, passes it to
 * one of the {@link ContractHandlers} with a context, and encodes the answer or the `CallError`.
 *
 * The *contract* is Titan's API as its .proto files define it.
 */
import type { Methods, SERVICES } from "@titan/proto";
import { Reservation, SMALL_BYTES, UNCOUNTED_BYTES } from "../../model/memory-budget.js";
import type { RequestScope } from "../../model/request-scope.js";
import { endOf } from "../../model/waiting.js";
import { type Admission, clientOf } from "./admission.js";
import { timeoutWithin } from "./call-deadline.js";
import type { AnyRules, CallRules, StreamCall, UnaryCall } from "./call-definition.js";
import type { CallMonitor } from "./call-monitor.js";
import { PutRuns } from "./put-runs.js";
import type { RecentCalls } from "./recent-calls.js";
import { SMALL } from "./response-sizes.js";
import { CallError, type FailureStatus, type RpcErrors } from "./rpc-error.js";
import {
  type Call,
  type CallListener,
  type CallStages,
  checkForm,
  RunningCall,
  TOO_LARGE,
  type Work,
} from "./running-call.js";

export { type CallListener, type CallScope, checkForm, TOO_LARGE } from "./running-call.js";

/** A method of the contract, such as `"compareAndSet"`. */
export type MethodName = keyof Methods;

/** Who sent a request. */
export interface RequestContext {
  /** `HOST:PORT` of the client's end of the connection. */
  readonly peer: string;
  /** For a direct connection, the `peer` of the gRPC connection to which it belongs. */
  readonly origin?: string | undefined;
  readonly metadata: { get(name: "authorization" | "traceparent"): string | undefined };
}

export interface UnaryContext extends RequestContext {
  readonly method: MethodName;
  /** How long the client will wait. */
  readonly timeLeftMs?: number | undefined;
  /** Whether the client has cancelled the call. */
  readonly isGone?: boolean;
  /** Releases the memory of a large answer when that is sent or the client is gone. */
  readonly outlet?: { keepUntilClosed(memory: Reservation): void };
}

export interface StreamContext extends RequestContext {
  readonly method: MethodName;
  /** Aborts when the client is gone. */
  readonly signal: AbortSignal;
  readonly outlet?: StreamOutlet | undefined;
}

/** Keeps the memory of a stream's messages reserved until the client has read them. */
export interface StreamOutlet {
  readonly unsentBytes: number;
  /** `memory` is all that a stream holds. It is released when the stream closes. */
  beginStream(memory: Reservation): void;
  /** Must be called for each message of a stream, before it is yielded. */
  sending(bytes: number): void;
  /** Resolves when at most `bytes` of a stream's messages are unsent, or the stream has closed. */
  drained(bytes: number): Promise<void>;
}

/** A stream keeps producing messages as long as at most this many of its bytes are unsent. */
const UNSENT_BYTES = 2 * SMALL_BYTES;

/** The client of one call. All calls in a pipeline share one. */
export interface Caller {
  readonly address: string;
  readonly origin?: RequestContext["origin"];
  readonly metadata: RequestContext["metadata"];
  /** Known once {@link Caller.authorize} has run. Undefined without valid credentials. */
  readonly user: string | undefined;
  /**
   * Checks a request against the current access rules.
   * @returns undefined if it is allowed at once; otherwise a promise that rejects if it is denied
   */
  authorize(method: MethodName, rules: AnyRules, request: unknown): Promise<void> | undefined;
  /** Whether `authorize` would allow a request at once, and leave no audit record. */
  allowsAtOnce?(rules: AnyRules, request: unknown): boolean;
  /**
   * Calls `onDenied` when a running stream is no longer allowed.
   * @returns a function to call when the stream ends
   */
  supervise(
    method: MethodName,
    rules: AnyRules,
    request: unknown,
    onDenied: (error: unknown) => void,
  ): () => void;
  /**
   * Records how an allowed call ended, if it is administrative or a bulk delete.
   * @param code "OK", with the answer as `result`, or a reason, with the `FailureStatus`
   */
  audit(
    method: MethodName,
    rules: AnyRules,
    request: unknown,
    code: string,
    result?: unknown,
  ): void;
  /** Changes how an allowed call is served. */
  adapt?<Served extends AnyRules>(work: Served): Served;
}

export type RequestOf<Name extends MethodName> = ReturnType<Methods[Name]["requestType"]["decode"]>;

export type ResponseOf<Name extends MethodName> = ReturnType<
  Methods[Name]["responseType"]["decode"]
>;

export type Unary<Request, Response> = (
  request: Request,
  context: UnaryContext,
) => Promise<Response>;

type Streaming<Request, Response, Context = StreamContext> = (
  request: Request,
  context: Context,
) => AsyncGenerator<Response, void, undefined>;

/** A response in which fields with default values may be left out. */
type Answer<Name extends MethodName> = Parameters<Methods[Name]["responseType"]["fromPartial"]>[0];

/**
 * The rules that {@link Calls} attaches to each handler. Requiring them keeps a plain function from
 * being used as a handler.
 */
type Enforcing = { readonly rules: AnyRules };

/** A handler for each method of the contract. All must be made by {@link Calls}. */
export type ContractHandlers = Record<MethodName, Enforcing> & {
  [Name in MethodName]: Methods[Name]["requestStream"] extends true
    ? Streaming<AsyncIterable<RequestOf<Name>>, Answer<Name>>
    : Methods[Name]["responseStream"] extends true
      ? Streaming<RequestOf<Name>, Answer<Name>>
      : Unary<RequestOf<Name>, Answer<Name>>;
};

export type ServiceHandlers<Service extends keyof typeof SERVICES> = Pick<
  ContractHandlers,
  keyof (typeof SERVICES)[Service]["methods"] & MethodName
>;

/** The context of a stream's handler. The handler must reserve its data in `memory`. */
interface StreamScope extends Pick<RequestScope, "trace"> {
  readonly signal: AbortSignal;
  readonly memory: Reservation | undefined;
}

/** The answer or failure of a call, as a value. */
type CallResult<Answer> =
  | { readonly type: "answer"; readonly answer: Answer }
  | { readonly type: "failure"; readonly failure: FailureStatus };

/** The buffer in which the responses of a pipeline (a stream of calls) wait to be sent. */
export interface PipelineOutput {
  readonly memory: Reservation | undefined;
  readonly outlet: StreamOutlet | undefined;
}

/** Makes handlers, by wrapping the functions that serve calls. */
export class Calls {
  readonly puts: PutRuns;
  readonly #admission: Admission;
  readonly #errors: RpcErrors;
  readonly #callerOf: (context: RequestContext) => Caller;
  readonly #monitor: CallMonitor | undefined;
  readonly #stages: CallStages;

  constructor(
    admission: Admission,
    errors: RpcErrors,
    callerOf: (context: RequestContext) => Caller,
    monitor?: CallMonitor,
    recent?: Record<"read" | "write", RecentCalls>,
  ) {
    this.#admission = admission;
    this.#errors = errors;
    this.#callerOf = callerOf;
    this.#monitor = monitor;
    this.#stages = { admission, errors, monitor, recent };
    this.puts = new PutRuns({ admission, errors, monitor, recent: recent?.write });
  }

  /**
   * Creates the memory reservation of a new call on keys. The budget is shared per connection
   * rather than per user, because each connection can stall separately.
   */
  reserve(address: string): Reservation | undefined {
    const { answers } = this.#admission;
    return answers && new Reservation(answers.budget, address);
  }

  /** An administrative read, which is small and quick, and so does not count as work in flight. */
  read<Request, Response>(
    rules: CallRules<NoInfer<Request>>,
    serve: (request: Request, context: UnaryContext) => Response | Promise<Response>,
  ): Enforcing & Unary<Request, Response> {
    const work = { ...rules, kind: "read", responseBytes: SMALL, serve } as const;
    return this.#unary(work, (context) => context);
  }

  /** An administrative write, whose request and response are too small to be counted. */
  write<Request, Response>(
    rules: CallRules<NoInfer<Request>>,
    serve: (request: Request, context: UnaryContext) => Promise<Response>,
  ): Enforcing & Unary<Request, Response> {
    const work = { ...rules, requestBytes: () => 0, responseBytes: SMALL, serve };
    return this.#unary({ ...work, kind: "write" }, (context) => context);
  }

  /** A call on keys. @param maxMs the longest that it may take, whatever its client allows */
  unary<Request, Response>(
    call: UnaryCall<Request, Response>,
    maxMs: number,
  ): Enforcing & Unary<Request, Response> {
    return this.#unary(
      call,
      (context, memory, caller) => ({
        timeoutMs: timeoutWithin(context.timeLeftMs, maxMs),
        memory,
        client: context,
        caller,
      }),
      true,
    );
  }

  /** Converts the error of a call, which may have been a write, into its status for the client. */
  describe(error: unknown): FailureStatus {
    return this.#errors.describe(error, "write");
  }

  /** Aborts when no new calls are taken any more. */
  get stopping(): AbortSignal {
    return this.#admission.stopping;
  }

  /** A stream of pages. If the client goes away it fails, and what the pages hold is freed. */
  pages<Request, Response>(
    rules: StreamCall<Request, Response>,
    serve: Streaming<Request, Response, StreamScope>,
  ): Enforcing & Streaming<Request, Response> {
    const handle: Streaming<Request, Response> = (request, context) =>
      this.#stream(rules, serve, request, context);
    return Object.assign(handle, { rules });
  }

  /** One page of a scan, for {@link Calls.start}. It is admitted and authorized as in a stream. */
  page<Request, Response>(
    rules: StreamCall<Request, Response>,
    caller: Caller,
    read: (request: Request, scope: RequestScope) => Promise<Response | undefined>,
  ): Work<Request, Response, RequestScope> {
    const serve = async (request: Request, { timeoutMs, trace, memory }: RequestScope) => {
      const client = clientOf(caller);
      const stream = memory instanceof Reservation ? memory : undefined;
      this.#admission.enterStream("page", client, request);
      try {
        const page = await read(request, { timeoutMs, trace, stream });
        const verdict = caller.authorize("scan", rules, request);
        if (verdict !== undefined) await verdict;
        this.#admission.expectRest(client, request, page);
        return page ?? (TOO_LARGE as Response);
      } finally {
        this.#admission.leaveStream("scan", client);
      }
    };
    return { ...rules, kind: "read", serve };
  }

  /**
   * An endless stream. It fails when the node stops, so that the client continues elsewhere.
   * `serve` must end when its signal aborts.
   */
  watch<Request, Response>(
    rules: StreamCall<Request, Response>,
    serve: Streaming<Request, Response, StreamScope>,
  ): Enforcing & Streaming<Request, Response> {
    const { stopping } = this.#admission;
    const untilStopped = async function* untilStopped(request: Request, scope: StreamScope) {
      const end = endOf(scope.signal);
      // `AbortSignal.any` would leak, since `stopping` lives as long as the node.
      const stop = (): void => end.abort();
      stopping.addEventListener("abort", stop, { once: true });
      try {
        if (!stopping.aborted) yield* serve(request, { ...scope, signal: end.signal });
      } finally {
        stopping.removeEventListener("abort", stop);
        end.abort();
      }
      stopping.throwIfAborted();
    };
    return this.pages(rules, untilStopped);
  }

  /**
   * Creates the handler of a bidirectional stream. `serve` must validate each incoming message, pass
   * each call in it to {@link Calls.start}, and end when its signal aborts.
   */
  duplex<Request, Response>(
    rules: CallRules,
    serve: (
      requests: AsyncIterable<Request>,
      signal: AbortSignal,
      caller: Caller,
      output: PipelineOutput,
    ) => AsyncGenerator<Response, void, undefined>,
  ): Enforcing & Streaming<AsyncIterable<Request>, Response> {
    async function* duplex(this: Calls, requests: AsyncIterable<Request>, context: StreamContext) {
      const output = this.#openStream(context);
      try {
        const caller = this.#callerOf(context);
        await caller.authorize(context.method, rules, undefined);
        yield* serve(requests, context.signal, caller, output);
      } catch (error) {
        throw this.#streamError(error, context);
      } finally {
        if (output.outlet === undefined) output.memory?.release();
      }
    }
    return Object.assign(duplex.bind(this), { rules });
  }

  /** Begins a pipeline on a connection of its own. `outlet` releases its memory in the end. */
  openPipeline(context: RequestContext, outlet: StreamOutlet): PipelineOutput & { caller: Caller } {
    return { ...this.#openStream({ peer: context.peer, outlet }), caller: this.#callerOf(context) };
  }

  #openStream(context: Pick<StreamContext, "peer" | "outlet">): PipelineOutput {
    const memory = this.reserve(context.peer);
    const outlet = memory && context.outlet;
    if (memory !== undefined) outlet?.beginStream(memory);
    return { memory, outlet };
  }

  /** A cancellation by the client is not logged as an error. */
  #streamError(error: unknown, { signal }: StreamContext): unknown {
    return signal.aborted ? signal.reason : new CallError(this.#errors.describe(error, "read"));
  }

  #unary<Request, Response, Given>(
    work: Work<Request, Response, Given>,
    givenBy: (context: UnaryContext, memory: Reservation | undefined, caller: Caller) => Given,
    isOnKeys = false,
  ): Enforcing & Unary<Request, Response> {
    const handle: Unary<Request, Response> = async (request, context) => {
      const { method } = context;
      const caller = this.#callerOf(context);
      const memory = isOnKeys ? this.reserve(context.peer) : undefined;
      const given = givenBy(context, memory, caller);
      const result = await this.run(method, caller, work, request, given);
      if (result.type === "failure") {
        memory?.release();
        caller.audit(method, work, request, result.failure.reason, result.failure);
        throw new CallError(result.failure);
      }
      const bytes = work.responseBytes.of(result.answer);
      const outlet = bytes > UNCOUNTED_BYTES ? context.outlet : undefined;
      if (memory === undefined || outlet === undefined) memory?.release();
      else {
        // Count the request too, because front ends keep it until the call ends.
        memory.resize(bytes + (work.requestBytes?.(request) ?? 0));
        outlet.keepUntilClosed(memory);
      }
      caller.audit(method, work, request, "OK", result.answer);
      return result.answer;
    };
    return Object.assign(handle, { rules: work });
  }

  /** Starts one call, such as one of a pipeline. Its memory is for `listener` to release. */
  start<Request, Response, Given>(
    method: MethodName,
    call: Call<Request, Response, Given>,
    listener: CallListener<Response>,
  ): void {
    new RunningCall(this.#stages, call, listener).start(method);
  }

  /** As {@link Calls.start}, with a promise that never rejects. */
  run<Request, Response, Given>(
    method: MethodName,
    caller: Caller,
    work: Work<Request, Response, Given>,
    request: Request,
    given: Given,
  ): Promise<CallResult<Response>> {
    const call = { caller, work, request, given };
    return new Promise((resolve) =>
      this.start(method, call, {
        answer: (answer) => resolve({ type: "answer", answer }),
        fail: (failure) => resolve({ type: "failure", failure }),
      }),
    );
  }

  async *#stream<Request, Response>(
    rules: StreamCall<Request, Response>,
    serve: Streaming<Request, Response, StreamScope>,
    request: Request,
    context: StreamContext,
  ): AsyncGenerator<Response, void, undefined> {
    const { method } = context;
    const caller = this.#callerOf(context);
    const end = endOf(context.signal);
    let denial: unknown;
    const call = this.#monitor?.beginCall(method, rules, caller, request, context);
    let failure: unknown;
    const { memory, outlet } = this.#openStream(context);
    try {
      checkForm(request);
      await caller.authorize(method, rules, request);
      const client = clientOf(caller);
      this.#admission.enterStream(rules.pacing, client, request);
      const release = caller.supervise(method, rules, request, (error) => {
        denial = error;
        end.abort();
      });
      try {
        for await (const page of serve(request, {
          signal: end.signal,
          memory,
          trace: call?.trace,
        })) {
          const verdict = caller.authorize(method, rules, request);
          if (verdict !== undefined) await verdict;
          end.signal.throwIfAborted();
          outlet?.sending(rules.responseBytes.of(page));
          yield page;
          if (outlet !== undefined && outlet.unsentBytes > UNSENT_BYTES)
            await outlet.drained(UNSENT_BYTES);
        }
        end.signal.throwIfAborted();
      } finally {
        release();
        this.#admission.leaveStream(rules.pacing, client);
      }
    } catch (error) {
      failure = denial ?? error;
      throw this.#streamError(failure, context);
    } finally {
      call?.end(context.signal.aborted ? context.signal.reason : failure);
      end.abort();
      if (outlet === undefined) memory?.release();
    }
  }
}
