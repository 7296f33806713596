/** The calls between this node and one peer, in both directions. */

import { ChurnMap, MalformedBytes } from "@titan/platform";
import { KvError } from "../model/kv/kv-error.js";
import type { RequestScope } from "../model/request-scope.js";
import { IncomingCalls } from "./incoming-calls.js";
import type { PeerCall } from "./peer-call.js";
import type { LinkDeps } from "./peer-calls.js";
import { decodeError, type PeerRecord, RECORD, RecordReader } from "./peer-record.js";
import { type QueuedRecord, SendQueue } from "./send-queue.js";

const NOTHING = new Uint8Array(0);
const MAX_U32 = 2 ** 32 - 1;

export class PeerLink {
  readonly #deps: LinkDeps;
  readonly #queue: SendQueue;
  readonly #calls = new ChurnMap<number, OutgoingCall>();
  #sequence = 0;
  #isUp = false;
  #isSilent = false;
  #lastHeardMs = -Infinity;
  /**
   * Serves the calls on the peer's current stream. It is replaced when the peer opens a new stream.
   */
  #incoming: IncomingCalls | undefined;
  /** The peer is stopping and takes no more calls. */
  #isPeerStopping = false;
  /** Set while this node is stopping. It is called once the peer will send no more calls. */
  #onLastCall: (() => void) | undefined;

  constructor(deps: LinkDeps) {
    this.#deps = deps;
    this.#queue = new SendQueue(deps, (why) => {
      this.#onLastCall?.();
      this.#loseSent(why);
    });
  }

  get isReachable(): boolean {
    return !this.#isSilent && this.#isConnected;
  }

  get lastHeardMs(): number {
    return this.#lastHeardMs;
  }

  get hasCalls(): boolean {
    return this.#calls.size > 0;
  }

  markSilent(): void {
    this.#isSilent = true;
  }

  get #isConnected(): boolean {
    return this.#isUp && !this.#isPeerStopping && !this.#queue.isPausing;
  }

  call<Answer>(
    definition: PeerCall<unknown, Answer>,
    method: number,
    body: Uint8Array,
    scope: RequestScope,
  ): Promise<Answer> {
    const refusal = this.#refusal(body);
    if (refusal !== undefined) return Promise.reject(refusal);
    const { clock, epoch, stats } = this.#deps;
    return new Promise((resolve, reject) => {
      scope.signal?.throwIfAborted();
      this.#sequence = this.#sequence >= MAX_U32 ? 1 : this.#sequence + 1;
      const call = new OutgoingCall({
        epoch,
        sequence: this.#sequence,
        definition,
        method,
        body,
        scope,
        resolve,
        reject,
        deadlineMs: clock.monotonicMs() + scope.timeoutMs,
        onOver: (over) => this.#calls.delete(over.sequence),
        onGivenUp: (given) => this.#sendCancel(given),
      });
      this.#calls.set(call.sequence, call);
      stats.callsSent += 1;
      this.#queue.push(call);
    });
  }

  /** Times out the calls that are due. @returns the next deadline; Infinity if no call is left */
  sweep(nowMs: number): number {
    let nextMs = Infinity;
    for (const call of this.#calls.values()) {
      if (call.deadlineMs <= nowMs) call.timeOut();
      else nextMs = Math.min(nextMs, call.deadlineMs);
    }
    return nextMs;
  }

  onState(state: "up" | "down"): void {
    this.#isUp = state === "up";
    this.#isPeerStopping = false;
    if (this.#isUp) {
      this.#onHeard();
      this.#queue.hurry();
    } else this.#cut("the connection was lost");
  }

  /**
   * Tells the peer that this node is stopping. Resolves once the peer has received the answers to
   * all its calls, so that no outcome is unknown, or when the connection is lost. It never rejects,
   * and has no timeout.
   */
  async drain(): Promise<void> {
    if (!this.#isConnected) return;
    await new Promise<void>((resolve) => {
      this.#onLastCall = resolve;
      this.#signal(RECORD.stop, 0, resolve);
    });
    await this.#incoming?.idle();
    await this.#queue.end();
  }

  /**
   * Reads a stream from the peer until it ends.
   * @throws the error that ended the stream
   */
  async receive(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const { peer, limits, stats, logger } = this.#deps;
    const incoming = new IncomingCalls(this.#deps, this.#queue);
    this.#incoming?.cancelAll();
    this.#incoming = incoming;
    this.#isPeerStopping = false;
    const reader = new RecordReader(limits.recordBytes, (record) =>
      this.#onRecord(incoming, record),
    );
    try {
      for await (const chunk of chunks) {
        if (this.#incoming !== incoming) throw new Error("replaced by a newer stream");
        this.#onHeard();
        stats.movedBytes += chunk.length;
        reader.push(chunk);
      }
    } catch (error) {
      if (error instanceof MalformedBytes) {
        stats.malformedStreams += 1;
        logger.warn({ peer, problem: error.message }, "a peer sent a malformed call");
      }
      throw error;
    } finally {
      incoming.cancelAll();
      if (this.#incoming === incoming) {
        this.#incoming = undefined;
        this.#onLastCall?.();
        // Answers may have been lost with the stream.
        this.#loseSent("its stream has ended");
      }
    }
  }

  close(): void {
    this.#isUp = false;
    this.#onLastCall?.();
    this.#queue.close();
    for (const call of this.#calls.values()) call.onLost("the node is stopping");
    this.#incoming?.cancelAll();
    this.#incoming = undefined;
  }

  #onHeard(): void {
    this.#isSilent = false;
    this.#lastHeardMs = this.#deps.clock.monotonicMs();
  }

  #refusal(body: Uint8Array): KvError | undefined {
    const { limits } = this.#deps;
    if (!this.#isConnected) {
      const message = `node ${this.#deps.peer} cannot be reached`;
      return new KvError({ code: "PEER_UNREACHABLE", message });
    }
    const isTooMuch =
      this.#calls.size >= limits.calls ||
      (this.#queue.queuedBytes > 0 && this.#queue.queuedBytes + body.length > limits.queuedBytes);
    if (!isTooMuch) return undefined;
    const message = `the queue for node ${this.#deps.peer} is full; the request was not sent`;
    return new KvError({ code: "OVERLOADED", message });
  }

  #onRecord(incoming: IncomingCalls, record: PeerRecord): void {
    switch (record.kind) {
      case RECORD.request:
        incoming.onRequest(record);
        return;
      case RECORD.cancel:
        incoming.onCancel(record);
        return;
      case RECORD.answer:
        this.#waiting(record)?.answer(record.body, this.#deps.peer);
        return;
      case RECORD.failure: {
        const error = decodeError(record.body);
        this.#waiting(record)?.fail(error);
        return;
      }
      case RECORD.stop:
        this.#isPeerStopping = true;
        // The peer would otherwise have to wait for these calls before it can stop.
        for (const call of this.#calls.values()) {
          if (call.isWaiting) call.giveUp("it is stopping");
        }
        // This record is queued behind all earlier calls, so the peer knows that no more follow.
        this.#signal(RECORD.stopped);
        return;
      case RECORD.stopped:
        this.#onLastCall?.();
    }
  }

  #waiting({ epoch, sequence }: PeerRecord): OutgoingCall | undefined {
    const call = epoch === this.#deps.epoch ? this.#calls.get(sequence) : undefined;
    // An answer to a call that was never sent is ignored.
    if (call?.isSent === true) return call;
    this.#deps.stats.strayAnswers += 1;
    return undefined;
  }

  /** Sends a record without a body. */
  #signal(kind: PeerRecord["kind"], sequence = 0, onLost?: () => void): void {
    const { epoch } = this.#deps;
    const record = { kind, epoch, sequence, method: 0, timeoutMs: 0, body: NOTHING };
    this.#queue.push(onLost === undefined ? record : { ...record, onLost });
  }

  #sendCancel({ sequence }: OutgoingCall): void {
    if (this.#queue.isOpen) this.#signal(RECORD.cancel, sequence);
  }

  #cut(why: string): void {
    this.#onLastCall?.();
    this.#queue.cut(why);
    this.#loseSent(why);
  }

  #loseSent(why: string): void {
    for (const call of this.#calls.values()) if (call.isSent) call.onLost(why);
  }
}

interface OutgoingCallInit {
  readonly epoch: number;
  readonly sequence: number;
  readonly definition: PeerCall;
  readonly method: number;
  readonly body: Uint8Array;
  readonly scope: RequestScope;
  readonly deadlineMs: number;
  resolve(answer: unknown): void;
  readonly reject: (error: unknown) => void;
  /** Called when the call has ended, in whatever way. */
  readonly onOver: (call: OutgoingCall) => void;
  /** Called when the caller stops waiting while the peer may be working on the call. */
  readonly onGivenUp: (call: OutgoingCall) => void;
}

/** A call to a peer, from being queued until it is answered or given up. */
class OutgoingCall implements QueuedRecord {
  readonly kind = RECORD.request;
  readonly epoch: number;
  readonly sequence: number;
  readonly method: number;
  readonly timeoutMs: number;
  readonly body: Uint8Array;
  readonly deadlineMs: number;
  /** Whether it may have reached the peer. */
  isSent = false;
  #isOver = false;
  readonly #init: OutgoingCallInit;
  readonly #onAbort: (() => void) | undefined;

  constructor(init: OutgoingCallInit) {
    this.#init = init;
    this.epoch = init.epoch;
    this.sequence = init.sequence;
    this.method = init.method;
    this.timeoutMs = init.scope.timeoutMs;
    this.body = init.body;
    this.deadlineMs = init.deadlineMs;
    const { signal } = init.scope;
    if (signal !== undefined) {
      this.#onAbort = () => this.#giveUp(signal.reason);
      signal.addEventListener("abort", this.#onAbort, { once: true });
    }
  }

  get isDropped(): boolean {
    return this.#isOver;
  }

  get isWaiting(): boolean {
    return this.#init.definition.kind === "waiting";
  }

  onSending(): void {
    this.isSent = true;
  }

  /** Resolves the call with the decoded answer. Decoding here avoids a second promise per call. */
  answer(body: Uint8Array, peer: number): void {
    if (!this.#end()) return;
    const init = this.#init;
    try {
      init.resolve(init.definition.answer.decode(body, init.scope.memory));
    } catch (cause) {
      if (!(cause instanceof MalformedBytes)) return init.reject(cause);
      const message = `node ${peer} sent a malformed response`;
      init.reject(new KvError({ code: "INTERNAL", message, outcome: "unknown" }, { cause }));
    }
  }

  fail(error: unknown): void {
    if (this.#end()) this.#init.reject(error);
  }

  /** Fails the call because the connection is gone. */
  onLost(why: string): void {
    if (!this.#isOver) this.fail(this.#lost(why));
  }

  /** Fails the call, and tells the peer to stop working on it. */
  giveUp(why: string): void {
    if (!this.#isOver) this.#giveUp(this.#lost(why));
  }

  timeOut(): void {
    if (this.#isOver) return;
    this.#giveUp(
      new KvError({
        code: "TIMED_OUT",
        message: `no response within ${Math.ceil(this.timeoutMs)} ms`,
        outcome: this.isSent ? "unknown" : "not-applied",
      }),
    );
  }

  #lost(why: string): KvError {
    return new KvError({
      code: "PEER_UNREACHABLE",
      message: this.isSent ? `the node became unreachable during a call: ${why}` : why,
      outcome: this.isSent ? "unknown" : "not-applied",
    });
  }

  #giveUp(error: unknown): void {
    if (this.#isOver) return;
    this.fail(error);
    if (this.isSent) this.#init.onGivenUp(this);
  }

  #end(): boolean {
    if (this.#isOver) return false;
    this.#isOver = true;
    if (this.#onAbort !== undefined) {
      this.#init.scope.signal?.removeEventListener("abort", this.#onAbort);
    }
    this.#init.onOver(this);
    return true;
  }
}
