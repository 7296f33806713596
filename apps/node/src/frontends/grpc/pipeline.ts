/**
 * Serves a *pipeline*: many calls on one stream, with requests and answers batched into frames. Its
 * *carrier* is a gRPC stream or a direct connection.
 *
 * The carrier stops reading while too many calls are in flight or answers are unread, and flow control
 * then slows the client. A stopping node announces that and refuses further calls, so the client knows
 * the outcome of each.
 */
import type {
  PipelineAnswer,
  PipelineCall,
  PipelineRequest,
  PipelineResponse,
  ShardLeader,
} from "@titan/proto";
import { timeoutWithin } from "../../calls/rpc/call-deadline.js";
import type { UnaryCall } from "../../calls/rpc/call-definition.js";
import { type Caller, type Calls, TOO_LARGE } from "../../calls/rpc/calls.js";
import type { KvCalls, KvCallTable, KvMethod } from "../../calls/rpc/kv-calls.js";
import { SCAN } from "../../calls/rpc/kv-service.js";
import { MIN_RUN_PUTS, type RunSource, runEnd } from "../../calls/rpc/put-runs.js";
import type { FailureStatus } from "../../calls/rpc/rpc-error.js";
import { invalidField, type KvError } from "../../model/kv/kv-error.js";
import type { Reservation } from "../../model/memory-budget.js";
import type { SnapshotCalls } from "../../recovery/snapshots/snapshot-service.js";
import type { Router } from "../../routing/router.js";
import { toCallFailure } from "./grpc-status.js";

type Answer = NonNullable<PipelineAnswer["answer"]>;
type Method = KvMethod | keyof SnapshotCalls | "scan";
type OwnField = Exclude<keyof PipelineCall & keyof PipelineAnswer, "id">;

interface Asked {
  readonly $case: Method;
  readonly value: object;
}

/**
 * The calls that have a field outside the `call` oneof, and their answers one of the same name. Released
 * programs depend on the type of that oneof.
 */
const OWN_FIELDS = new Map<Method, OwnField>([
  ["commit", "commit"],
  ["getMany", "getMany"],
  ["scan", "firstPage"],
  ["take", "smallTake"],
  ["openSnapshot", "openSnapshot"],
  ["readSnapshot", "readSnapshot"],
  ["scanSnapshot", "scanSnapshot"],
  ["releaseSnapshot", "releaseSnapshot"],
]);

/** The most calls of one stream that are in flight, or whose answers wait for the client. */
const MAX_CALLS = 4096;
/** The most bytes of values in answers that wait for the client. */
const MAX_WAITING_BYTES = 8 * 1024 * 1024;
/** A larger read result would delay the answers behind it, so the client must fetch it separately. */
const LARGEST_ANSWER_BYTES = 128 * 1024;
/** The estimated size of an answer, excluding its values. */
const ANSWER_BYTES = 128;
export const FRAME_BYTES = 256 * 1024;
const FRAME_ANSWERS = 1024;

export interface PipelinedShards {
  readonly kvCalls: KvCallTable & Pick<KvCalls, "firstPage">;
  readonly snapshotCalls: SnapshotCalls;
  readonly router: Pick<Router, "leaderElsewhere" | "positionOf"> & RunSource["router"];
}

export interface PipelineDeps {
  /** What serves the calls, once the node is part of a cluster. */
  readonly current: () => PipelinedShards | undefined;
  /** The error of a call while `current` has no shards. */
  readonly refusal: () => KvError;
  readonly calls: Calls;
  readonly requestTimeoutMs: number;
}

export interface Carrier {
  /** There may be a frame to take, or the pipeline may be done. It must not throw. */
  onOutput(): void;
  /** There may be room for the calls that have not begun. It must not throw. */
  onRoom(): void;
  /** A frame of about this size is being taken, and its memory passes to the carrier. */
  onTaken(bytes: number): void;
}

export class Pipeline {
  readonly #deps: PipelineDeps;
  readonly #caller: Caller;
  readonly #carrier: Carrier;
  /** The memory reserved for the answers that are not yet in a frame. */
  readonly #memory: Reservation | undefined;
  /** The calls of the latest request, until all have begun. */
  #request: readonly PipelineCall[] | undefined;
  #begun = 0;
  #answers: PipelineAnswer[] = [];
  /** The bytes of the values in each of `#answers`; everything else in them is small. */
  #sizes: number[] = [];
  /** The leaders to report with the next answers, by the shard's position in token order. */
  #leaders = new Map<number, number>();
  #waitingBytes = 0;
  #calls = 0;
  #mustSayStopping: boolean;
  #isEnding = false;
  readonly #client = { isGone: false };
  #isWakeDue = false;

  /** The carrier must call {@link Pipeline.close} in the end. */
  constructor(
    deps: PipelineDeps,
    caller: Caller,
    memory: Reservation | undefined,
    carrier: Carrier,
  ) {
    this.#deps = deps;
    this.#caller = caller;
    this.#carrier = carrier;
    this.#memory = memory?.part();
    this.#mustSayStopping = deps.calls.stopping.aborted;
    deps.calls.stopping.addEventListener("abort", this.#onStopping);
  }

  /** Takes the next request, once {@link Pipeline.proceed} has begun all calls of the last one. */
  receive({ calls }: PipelineRequest): void {
    this.#request = calls;
    this.#begun = 0;
  }

  /** Begins as many of the received calls as there is room for. @returns whether none is left */
  proceed(): boolean {
    const calls = this.#request;
    if (calls === undefined) return true;
    for (let at = this.#begun; at < calls.length;) {
      this.#begun = at;
      if (this.#isFull) return false;
      const room = MAX_CALLS - this.#calls - this.#answers.length;
      const end = Math.max(at + 1, runEnd(calls, at, at + room));
      if (end - at >= MIN_RUN_PUTS && this.#beginRun(calls.slice(at, end))) at = end;
      for (; at < end; at += 1) this.#begin(calls[at] as PipelineCall);
    }
    this.#request = undefined;
    return true;
  }

  takeFrame(): PipelineResponse | undefined {
    if (this.#mustSayStopping) {
      this.#mustSayStopping = false;
      this.#carrier.onTaken(0);
      return { answers: [], stopping: true, leaders: [] };
    }
    if (this.#answers.length === 0) return undefined;
    return { answers: this.#takeAnswers(), stopping: false, leaders: this.#takeLeaders() };
  }

  /** Makes the pipeline done as soon as all received calls are answered. */
  end(): void {
    this.#isEnding = true;
    this.#carrier.onOutput();
  }

  get isDone(): boolean {
    if (!this.#isEnding || this.#request !== undefined) return false;
    return this.#calls === 0 && this.#answers.length === 0;
  }

  /** The client is gone, or has all its answers. */
  close(): void {
    this.#client.isGone = true;
    this.#request = undefined;
    this.#answers = [];
    this.#deps.calls.stopping.removeEventListener("abort", this.#onStopping);
  }

  readonly #onStopping = (): void => {
    this.#mustSayStopping = true;
    this.#carrier.onOutput();
  };

  get #isFull(): boolean {
    const calls = this.#calls + this.#answers.length;
    if (calls >= MAX_CALLS || this.#waitingBytes >= MAX_WAITING_BYTES) return true;
    const memory = this.#memory;
    return this.#answers.length > 0 && memory?.budget.hasRoom(memory.owner, true) === false;
  }

  /** Starts a run of consecutive puts together. @returns false if they must be started one by one */
  #beginRun(messages: readonly PipelineCall[]): boolean {
    const { current, calls, requestTimeoutMs } = this.#deps;
    const caller = this.#caller;
    const shards = current();
    if (shards === undefined) return false;
    const source: RunSource = {
      caller,
      rules: shards.kvCalls.put,
      router: shards.router,
      answer: (id, value) => {
        this.#notifyLeader(value.shard, shards);
        this.#finish({ id, answer: { $case: "put", value } });
      },
      fail: (id, failure) => this.#finish({ id, answer: toFailure(failure) }),
    };
    const timeoutMs = timeoutWithin(messages[0]?.timeoutMs || undefined, requestTimeoutMs);
    const isBegun = calls.puts.begin(messages, source, { timeoutMs });
    if (isBegun) this.#calls += messages.length;
    return isBegun;
  }

  #begin(message: PipelineCall): void {
    const { id, timeoutMs, traceparent } = message;
    const asked = callOf(message);
    const { current, calls, requestTimeoutMs } = this.#deps;
    const caller = this.#caller;
    const shards = current();
    this.#calls += 1;
    if (asked === undefined || shards === undefined) {
      const error = asked ? this.#deps.refusal() : invalidField("call", "must be set exactly once");
      this.#finish({ id, answer: toFailure(calls.describe(error)) });
      return;
    }
    const call = this.#definitionOf(asked.$case, shards) as UnaryCall<unknown, object>;
    const size = call.responseBytes;
    // Only reads have a size limit, because only a read can safely be repeated outside the pipeline.
    const mostBytes = call.kind === "read" ? LARGEST_ANSWER_BYTES : Infinity;
    const memory = calls.reserve(caller.address);
    // Stop an oversized multi-key read early, since the client will have to repeat it anyway.
    if (memory !== undefined && size.atMost !== undefined) memory.mostBytes = 2 * mostBytes;
    const scope = {
      timeoutMs: timeoutWithin(timeoutMs || undefined, requestTimeoutMs),
      traceparent,
      memory,
      client: this.#client,
      caller,
      largestReadBytes: call.pacing === "scan" ? Infinity : mostBytes,
    };
    const begun = { caller, work: call, request: asked.value, given: scope };
    calls.start(asked.$case, begun, {
      answer: (answer) => {
        const bytes = answer === TOO_LARGE ? Infinity : (size.inPipeline ?? size.of)(answer);
        if (bytes > mostBytes) this.#finish({ id, answer: { $case: "tooLarge", value: true } });
        else {
          const reply = toReply(id, asked.$case, answer);
          this.#notifyLeader(shardOf(reply), shards);
          this.#finish(reply, bytes);
        }
        memory?.release();
      },
      fail: (failure) => {
        this.#finish({ id, answer: toFailure(failure) });
        memory?.release();
      },
    });
  }

  #definitionOf(method: Method, { kvCalls, snapshotCalls }: PipelinedShards): unknown {
    const { calls } = this.#deps;
    if (method === "scan")
      return calls.page(SCAN, this.#caller, (request, scope) => kvCalls.firstPage(request, scope));
    return method in snapshotCalls
      ? snapshotCalls[method as keyof SnapshotCalls]
      : kvCalls[method as KvMethod];
  }

  #notifyLeader(shard: number | undefined, { router }: PipelinedShards): void {
    const leader = shard === undefined ? undefined : router.leaderElsewhere(shard);
    if (shard !== undefined && leader !== undefined)
      this.#leaders.set(router.positionOf(shard), leader);
  }

  #takeLeaders(): ShardLeader[] {
    if (this.#leaders.size === 0) return [];
    const leaders = [...this.#leaders].map(([shard, nodeNumber]) => ({ shard, nodeNumber }));
    this.#leaders.clear();
    return leaders;
  }

  #finish(answer: PipelineAnswer, bytes = 0): void {
    this.#calls -= 1;
    // Nobody would read or count the answers of a closed stream.
    if (this.#client.isGone) return;
    this.#answers.push(answer);
    this.#sizes.push(bytes);
    this.#waitingBytes += bytes;
    // Small answers are counted once per event loop iteration.
    if (bytes > ANSWER_BYTES) this.#count();
    if (this.#isWakeDue) return;
    if (this.#calls === 0 && this.#request === undefined) return this.#wake();
    this.#isWakeDue = true;
    // The wake-up waits for the other answers of this event loop iteration.
    process.nextTick(this.#wake);
  }

  readonly #wake = (): void => {
    this.#isWakeDue = false;
    this.#carrier.onOutput();
    this.#count();
    if (this.#request !== undefined) this.#carrier.onRoom();
  };

  #count(): void {
    this.#memory?.resize(this.#waitingBytes + ANSWER_BYTES * this.#answers.length);
  }

  #takeAnswers(): PipelineAnswer[] {
    let count = 0;
    let bytes = 0;
    for (const size of this.#sizes) {
      if (count >= FRAME_ANSWERS || bytes >= FRAME_BYTES) break;
      count += 1;
      bytes += size;
    }
    this.#waitingBytes -= bytes;
    this.#sizes = this.#sizes.slice(count);
    let frame = this.#answers;
    if (count === frame.length) this.#answers = [];
    else frame = frame.splice(0, count);
    this.#carrier.onTaken(bytes + ANSWER_BYTES * count);
    this.#count();
    return frame;
  }
}

/** Returns the call in a message, or undefined unless there is exactly one. */
function callOf(message: PipelineCall): Asked | undefined {
  let asked: Asked | undefined = message.call;
  for (const [$case, field] of OWN_FIELDS) {
    const value = message[field];
    if (value === undefined) continue;
    if (asked !== undefined) return undefined;
    asked = { $case, value };
  }
  return asked;
}

function shardOf({ answer, commit }: PipelineAnswer): number | undefined {
  if (answer === undefined) return commit?.revisions[0]?.shard;
  if (answer.$case === "failure" || answer.$case === "tooLarge") return undefined;
  if (answer.$case !== "batch") return answer.value.shard;
  const [first, ...others] = answer.value.revisions;
  return others.length === 0 ? first?.shard : undefined;
}

function toReply(id: number, method: Method, value: object): PipelineAnswer {
  const field = OWN_FIELDS.get(method);
  return field === undefined
    ? { id, answer: { $case: method, value } as Answer }
    : { id, answer: undefined, [field]: value };
}

function toFailure(failure: FailureStatus): Answer {
  return { $case: "failure", value: toCallFailure(failure) };
}
