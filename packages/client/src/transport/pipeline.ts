/**
 * Calls of one connection, over one stream: those of a turn travel in one frame, and so do answers.
 *
 * The stream is opened by the first call and ended when nothing has been asked for a while, as an open one keeps the
 * process alive, or when it has carried so much that a proxy might cut it off. It ends in order: this side says that no
 * more comes, the server answers what it has and ends its own. A server that stops says so; what has not been sent then certainly was not done, what has is answered
 * before the stream ends. Only a stream that breaks leaves calls with an unknown outcome.
 *
 * Large values go by calls of their own: in a stream they would hold up what is behind them.
 */

import { isError, nextTick, onAbort, turnOfEventLoop } from "@titan/platform";
import type {
  DeepPartial,
  PipelineAnswer,
  PipelineCall,
  PipelineRequest,
  PipelineResponse,
} from "@titan/proto";
import { type CallEnd, CallScope, nothing, wholeMs } from "../call/call-scope.js";
import { connectionLost, STATUS } from "../call/failure-mapping.js";
import { traceparentOf } from "../call/interceptors.js";
import type { UnaryCalls } from "../gen/unary-calls.js";
import { type Clock, type OnLeader, RpcFailure } from "../ports.js";

/** One call, as it travels. */
export type PipelinedCall = NonNullable<PipelineCall["call"]>;
type Answer = NonNullable<PipelineAnswer["answer"]>;

/** The call has to be made by itself: its answer is too large, or the server knows no pipelines. */
export class UseUnaryCall extends Error {
  override readonly name: string = "UseUnaryCall";

  constructor(readonly why: "too-large" | "not-supported") {
    super(why);
  }
}

/** Opens the stream. It fails with {@link RpcFailure}, or with anything once `signal` has fired. */
type OpenStream = (
  requests: AsyncIterable<DeepPartial<PipelineRequest>>,
  signal: AbortSignal,
) => AsyncIterable<PipelineResponse>;

interface Waiting {
  readonly id: number;
  readonly call: PipelinedCall;
  readonly bytes: number;
  readonly timeoutMs: number;
  isSent: boolean;
  /** Stops listening to the signal, if the call has one. */
  unlisten: () => void;
  resolve(answer: unknown): void;
  reject(error: Error): void;
}

const FRAME_CALLS = 1024;
/** Calls of one frame, about. */
const FRAME_BYTES = 256 * 1024;
/** Most bytes of a call that travels with others. */
const LARGEST_CALL_BYTES = 66 * 1024;
/**
 * What one stream carries, about. To a proxy a stream is one request, whose size it may bound: nginx cuts off what has more
 * than 1 MiB unless told otherwise, and all calls on the way are in doubt then.
 */
const STREAM_BYTES = 640 * 1024;
/** Of the queue, for calls that were given up before they were sent. */
const SPARE_ENTRIES = 1024;
/** A stream without calls is ended after so many milliseconds. */
const IDLE_MS = 100;
/** Milliseconds that a server may take to end its side. Servers cut off who cancels many streams, so it is waited for. */
const END_MS = 1_000;
/** Deadlines travel as 32 bits. */
const LONGEST_MS = 2 ** 32 - 1;

/** Whether a call is small enough to travel with others. */
export function isSmall(call: PipelinedCall): boolean {
  return bytesOnTheWire(call) <= LARGEST_CALL_BYTES;
}

export interface PipelineDeps {
  readonly clock: Clock;
  readonly onLeader: OnLeader;
}

/** One stream; to be replaced once it `isOver`. */
export class Pipeline {
  readonly #deps: PipelineDeps;
  readonly #waiting = new Map<number, Waiting>();
  #queue: Waiting[] = [];
  #nextId = 1;
  #takenBytes = 0;
  /** Calls that were sent and given up, and not answered since. */
  #givenUp = 0;
  readonly #end = new AbortController();
  #sentFrames = 0;
  #hasHeard = false;
  #isWakeDue = false;
  #wake: () => void = nothing;
  #cancelIdle: () => void = nothing;
  /** No call is taken any more; those under way are answered yet. */
  #isDraining = false;
  #isEnded = false;

  constructor(open: OpenStream, deps: PipelineDeps) {
    this.#deps = deps;
    void this.#read(open(this.#frames(), this.#end.signal));
  }

  /** Whether it takes no calls. */
  get isOver(): boolean {
    return this.#isDraining || this.#isEnded;
  }

  /** Whether the server has said that it is stopping. */
  isServerStopping = false;

  /** @throws RpcFailure, {@link UseUnaryCall}; the reason of `end` when that comes */
  call(call: PipelinedCall, end: CallEnd, timeLeftMs: number): Promise<unknown> {
    return new Promise((resolve, reject) => {
      if (!(end instanceof CallScope)) end.throwIfAborted();
      else if (end.end !== undefined) throw end.end;
      const id = this.#nextId;
      this.#nextId += 1;
      const bytes = bytesOnTheWire(call);
      const timeoutMs = Math.min(LONGEST_MS, wholeMs(timeLeftMs));
      const waiting: Waiting = {
        id,
        call,
        bytes,
        timeoutMs,
        isSent: false,
        unlisten: nothing,
        resolve,
        reject,
      };
      if (end instanceof CallScope) end.onEnd = (reason) => this.#giveUp(waiting, reason);
      else waiting.unlisten = onAbort(end, () => this.#giveUp(waiting, end.reason as Error));
      this.#cancelIdle();
      this.#cancelIdle = nothing;
      this.#waiting.set(id, waiting);
      this.#queue.push(waiting);
      this.#takenBytes += bytes;
      if (this.#takenBytes >= STREAM_BYTES) this.#isDraining = true;
      this.#wakeSoon();
    });
  }

  /** Takes no more calls, and ends the stream behind the last answer. */
  close(): void {
    this.#isDraining = true;
    if (this.#waiting.size === 0) this.#finish();
  }

  #giveUp(waiting: Waiting, reason: Error): void {
    if (!this.#waiting.has(waiting.id)) return;
    if (waiting.isSent) this.#givenUp += 1;
    this.#settled(waiting);
    waiting.reject(reason);
  }

  #settled({ id, unlisten }: Waiting): void {
    unlisten();
    this.#waiting.delete(id);
    // Where nothing can be sent, what was given up must not pile up.
    if (this.#queue.length > 2 * this.#waiting.size + SPARE_ENTRIES) {
      this.#queue = this.#queue.filter((one) => this.#waiting.has(one.id));
    }
    if (this.#waiting.size > 0 || this.#isEnded) return;
    if (this.#isDraining) this.#finish();
    else {
      this.#cancelIdle();
      this.#cancelIdle = this.#deps.clock.schedule(IDLE_MS, () => this.close());
    }
  }

  /**
   * An idle stream sends at once. A busy one first lets the event loop read all answers that have
   * arrived, so that the calls which follow them share a frame. gRPC writes each frame separately,
   * at the cost of a system call and a TLS record.
   */
  #wakeSoon(): void {
    if (this.#isWakeDue) return;
    this.#isWakeDue = true;
    const wake = (): void => {
      this.#isWakeDue = false;
      this.#wake();
    };
    if (this.#waiting.size > 1) void turnOfEventLoop().then(wake);
    else nextTick(wake);
  }

  async *#frames(): AsyncGenerator<DeepPartial<PipelineRequest>, void> {
    for (;;) {
      const calls = this.#takeFrame();
      if (calls.length > 0) {
        this.#sentFrames += 1;
        yield { calls };
      } else if (this.isOver) return;
      else {
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
        });
        this.#wake = nothing;
      }
    }
  }

  #takeFrame(): PipelineCall[] {
    const frame: PipelineCall[] = [];
    let bytes = 0;
    let taken = 0;
    for (const waiting of this.#queue) {
      if (frame.length >= FRAME_CALLS || bytes >= FRAME_BYTES) break;
      taken += 1;
      // It may have been given up meanwhile.
      if (!this.#waiting.has(waiting.id)) continue;
      waiting.isSent = true;
      const { id, timeoutMs, call } = waiting;
      frame.push({ id, timeoutMs, call, traceparent: traceparentOf(call.value) });
      bytes += waiting.bytes;
    }
    this.#queue = taken === this.#queue.length ? [] : this.#queue.slice(taken);
    return frame;
  }

  async #read(responses: AsyncIterable<PipelineResponse>): Promise<void> {
    try {
      for await (const { answers, stopping, leaders } of responses) {
        for (const { shard, nodeNumber } of leaders) this.#deps.onLeader(shard, nodeNumber);
        this.#hasHeard = true;
        for (const { id, answer } of answers) this.#settle(id, answer);
        if (stopping) this.#drain();
      }
      this.#fail(connectionLost("the server ended the stream"));
    } catch (error) {
      this.#fail(error);
    }
  }

  #settle(id: number, answer: Answer | undefined): void {
    const waiting = this.#waiting.get(id);
    if (waiting === undefined) {
      this.#givenUp -= 1;
      return;
    }
    this.#settled(waiting);
    if (answer?.$case === "failure") waiting.reject(failureOf(answer.value));
    else if (answer?.$case === "tooLarge") waiting.reject(new UseUnaryCall("too-large"));
    else if (answer?.$case === waiting.call.$case) waiting.resolve(answer.value);
    else waiting.reject(new Error("the answer is not of the kind of the call"));
  }

  /** The server is stopping: what it has not been sent is for another. */
  #drain(): void {
    this.isServerStopping = true;
    this.#isDraining = true;
    for (const waiting of this.#waiting.values()) {
      if (waiting.isSent) continue;
      this.#settled(waiting);
      waiting.reject(connectionLost("the server is stopping", true));
    }
    this.#wakeSoon();
  }

  #fail(error: unknown): void {
    this.#isEnded = true;
    this.#cancelIdle();
    const isUnsupported =
      error instanceof RpcFailure && error.status === STATUS.UNIMPLEMENTED && !this.#hasHeard;
    const failure = this.#failureOfSent(error);
    for (const waiting of this.#waiting.values()) {
      this.#settled(waiting);
      if (isUnsupported) waiting.reject(new UseUnaryCall("not-supported"));
      else waiting.reject(waiting.isSent ? failure : connectionLost("the stream has ended", true));
    }
    this.#wakeSoon();
  }

  /**
   * A status ends the stream as a whole. What it says of a call, as that it was refused, holds for the calls of the
   * first frame when nothing else was sent; of several frames the earlier ones may have been served.
   */
  #failureOfSent(error: unknown): Error {
    if (!(error instanceof RpcFailure)) return isError(error) ? error : new Error(String(error));
    if (error.neverSent || (this.#sentFrames === 1 && !this.#hasHeard)) return error;
    return connectionLost(error.message, false, error);
  }

  /** Nothing is waited for: the requests end, and with them the server's side, unless it works on what nobody wants. */
  #finish(): void {
    this.#cancelIdle();
    if (this.#isEnded) return;
    if (this.#givenUp > 0) {
      this.#end.abort();
      return;
    }
    this.#cancelIdle = this.#deps.clock.schedule(END_MS, () => this.#end.abort());
    this.#wakeSoon();
  }
}

function failureOf(failure: Extract<Answer, { $case: "failure" }>["value"]): RpcFailure {
  const { status, message, reason, metadata, retryAfterMs } = failure;
  const details = Object.fromEntries(metadata.map(({ name, value }) => [name, value]));
  return new RpcFailure({
    status,
    message,
    info: reason === "" ? undefined : { reason, metadata: details },
    retryAfterMs: retryAfterMs === 0 ? undefined : retryAfterMs,
  });
}

type Operations = UnaryCalls["txn"][0]["then"] | UnaryCalls["batch"][0]["operations"];

/** Names and lengths of fields, deadline, id of the write. */
const CALL_BYTES = 96;
/** The same of an operation within a call. */
const OPERATION_BYTES = 24;

/** Estimates the encoded size of a call. It is never much too low. */
function bytesOnTheWire({ $case, value }: PipelinedCall): number {
  const bytes = CALL_BYTES + value.keyspace.length + (traceparentOf(value)?.length ?? 0);
  switch ($case) {
    case "put":
      return bytes + value.key.length + value.value.length;
    case "get":
    case "delete":
    case "increment":
      return bytes + value.key.length;
    case "compareAndSet": {
      const { expected, update } = value;
      const expectedBytes = expected?.$case === "value" ? expected.value.length : 0;
      const updateBytes = update?.$case === "newValue" ? update.value.length : 0;
      return bytes + value.key.length + expectedBytes + updateBytes;
    }
    case "batch":
      return bytes + bytesOfOperations(value.operations);
    case "txn": {
      let sum = bytes + bytesOfOperations(value.then) + bytesOfOperations(value.otherwise);
      for (const { key, target } of value.compares) {
        sum += OPERATION_BYTES + key.length + (target?.$case === "value" ? target.value.length : 0);
      }
      return sum;
    }
  }
}

function bytesOfOperations(operations: Operations): number {
  let bytes = operations.length * OPERATION_BYTES;
  for (const { operation } of operations) {
    bytes += operation?.value.key.length ?? 0;
    if (operation?.$case === "put") bytes += operation.value.value.length;
  }
  return bytes;
}
