/**
 * The stages of one call with a single answer: a check of its form, access control, admission, pacing,
 * memory and its work. Each stage starts the next at once, unless it has to wait.
 */
import { KvError } from "../../model/kv/kv-error.js";
import { Reservation } from "../../model/memory-budget.js";
import { type RequestScope, timedOut } from "../../model/request-scope.js";
import { type Admission, clientOf } from "./admission.js";
import type { UnaryCall } from "./call-definition.js";
import { type CallMonitor, type MonitoredCall, withTrace } from "./call-monitor.js";
import type { Caller, MethodName } from "./calls.js";
import type { RecentCalls } from "./recent-calls.js";
import type { FailureStatus, RpcErrors } from "./rpc-error.js";

/** Throws if `request` is an error, which a front end passes in place of an undecodable request. */
export function checkForm(request: unknown): void {
  if (request instanceof KvError) throw request;
}

export interface CallScope extends RequestScope {
  /** A read larger than this returns {@link TOO_LARGE} instead of waiting for memory. */
  readonly largestReadBytes?: number;
  readonly client?: { readonly isGone?: boolean };
  readonly caller?: Caller;
}

export const TOO_LARGE: object = {};

/**
 * A call whose `serve` takes a context of type `Given`. Without `requestBytes`, it does not count
 * as work in flight.
 */
export interface Work<Request, Response, Given>
  extends Omit<UnaryCall<Request, Response>, "requestBytes" | "serve"> {
  requestBytes?(request: Request): number;
  serve(request: Request, given: Given): Response | Promise<Response>;
}

export interface Call<Request, Response, Given> {
  readonly caller: Caller;
  readonly work: Work<Request, Response, Given>;
  readonly request: Request;
  readonly given: Given;
}

/** Learns how a call ended. One method is called once, perhaps as the call starts. It must not throw. */
export interface CallListener<Response> {
  answer(response: Response): void;
  fail(failure: FailureStatus): void;
}

/** What all calls of a node share. */
export interface CallStages {
  readonly admission: Admission;
  readonly errors: RpcErrors;
  readonly monitor: CallMonitor | undefined;
  readonly recent: Record<"read" | "write", RecentCalls> | undefined;
}

export class RunningCall<Request, Response, Given> {
  readonly #stages: CallStages;
  readonly #caller: Caller;
  readonly #request: Request;
  readonly #listener: CallListener<Response>;
  #work: Work<Request, Response, Given>;
  #given: Given;
  #monitored: MonitoredCall | undefined;
  #recent: RecentCalls | undefined;
  #startMs = 0;
  #client = "";
  /** Set while the call counts as work in flight. */
  #heldBytes: number | undefined;

  constructor(
    stages: CallStages,
    { caller, work, request, given }: Call<Request, Response, Given>,
    listener: CallListener<Response>,
  ) {
    this.#stages = stages;
    this.#caller = caller;
    this.#work = work;
    this.#request = request;
    this.#given = given;
    this.#listener = listener;
  }

  start(method: MethodName): void {
    const { monitor, recent } = this.#stages;
    const caller = this.#caller;
    const request = this.#request;
    const isPoll = this.#work.isPoll?.(request) === true;
    if (isPoll) this.#work = { ...this.#work, pacing: "poll" };
    const work = this.#work;
    this.#monitored = monitor?.beginCall(method, work, caller, request, this.#given);
    this.#recent = isPoll || work.pacing === "scan" ? undefined : recent?.[work.kind];
    this.#startMs = this.#recent?.nowMs() ?? 0;
    try {
      checkForm(request);
      const verdict = caller.authorize(method, work, request);
      if (verdict === undefined) this.#admit(isPoll);
      else verdict.then(() => this.#admit(isPoll)).catch(this.#fail);
    } catch (error) {
      this.#fail(error);
    }
  }

  #admit(isPoll: boolean): void {
    const { admission } = this.#stages;
    const work = this.#caller.adapt?.(this.#work) ?? this.#work;
    this.#work = work;
    this.#client = clientOf(this.#caller);
    const bytes = work.requestBytes?.(this.#request);
    if (bytes === undefined) admission.check();
    else {
      admission.enter(bytes, this.#client, this.#request);
      if (isPoll) admission.leave(bytes, this.#client);
      else this.#heldBytes = bytes;
    }
    // Administrative writes have size zero and are never throttled, because they may be needed to
    // relieve memory pressure.
    const delay = work.kind === "write" && bytes ? admission.memory?.pace(bytes) : undefined;
    if (delay === undefined) this.#serve();
    else delay.then(() => this.#serve()).catch(this.#fail);
  }

  /** Starts at once unless the answer must be reserved first, and waits if memory runs out. */
  #serve(): void {
    const { admission } = this.#stages;
    const work = this.#work;
    const request = this.#request;
    if (work.isMetered?.(request) === true) {
      const charge = (calls: number): void => admission.charge(this.#client, request, calls);
      this.#given = { ...this.#given, charge };
    }
    this.#given = withTrace(this.#given, this.#monitored);
    const { memory, timeoutMs } = this.#given as CallScope;
    if (!(memory instanceof Reservation)) {
      Promise.resolve(work.serve(request, this.#given)).then(this.#answer, this.#fail);
      return;
    }
    const limits = admission.answers as NonNullable<Admission["answers"]>;
    const before = work.responseBytes.before?.(request, limits) ?? 0;
    if (before > 0) return this.#serveWith(memory, before, timeoutMs);
    const { clock } = memory.budget;
    const startMs = clock.monotonicMs();
    Promise.resolve(work.serve(request, this.#given)).then(this.#answer, (error: unknown) => {
      if (!memory.mayRetry(error)) return this.#fail(error);
      const { largestReadBytes = Infinity } = this.#given as CallScope;
      if (memory.wanted > largestReadBytes) return this.#answer(TOO_LARGE as Response);
      const bytes = Math.max(memory.wanted, work.responseBytes.atMost?.(request, limits) ?? 0);
      this.#serveWith(memory, bytes, timeoutMs - (clock.monotonicMs() - startMs));
    });
  }

  /** Serves the call once `bytes` are reserved. */
  #serveWith(memory: Reservation, bytes: number, leftMs: number): void {
    const { client, signal } = this.#given as CallScope;
    const attempt = (timeoutMs: number): Response | Promise<Response> => {
      if (client?.isGone === true) throw timedOut("not-applied");
      return this.#work.serve(this.#request, { ...this.#given, timeoutMs });
    };
    memory.run(bytes, { timeoutMs: leftMs, signal }, attempt).then(this.#answer, this.#fail);
  }

  readonly #answer = (response: Response): void => {
    this.#end(undefined, false);
    this.#listener.answer(response);
  };

  readonly #fail = (error: unknown): void => {
    this.#end(error, true);
    this.#listener.fail(this.#stages.errors.describe(error, this.#work.kind));
  };

  #end(error: unknown, hasFailed: boolean): void {
    if (this.#heldBytes !== undefined) this.#stages.admission.leave(this.#heldBytes, this.#client);
    this.#monitored?.end(error);
    this.#recent?.record(this.#startMs, hasFailed);
  }
}
