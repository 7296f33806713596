/**
 * Serves one peer's calls, within limits. A call counts until its response has been written, so a
 * peer that never reads cannot use more resources than any other.
 */

import { ChurnMap, MalformedBytes } from "@titan/platform";
import { toKvError } from "../model/kv/engine-failure.js";
import { KvError } from "../model/kv/kv-error.js";
import { Reservation, UNCOUNTED_BYTES } from "../model/memory-budget.js";
import type { LinkDeps, PeerScope } from "./peer-calls.js";
import { encodeError, type PeerRecord, RECORD } from "./peer-record.js";
import type { QueuedRecord, SendQueue } from "./send-queue.js";

/**
 * A peer that leaves more than this many refusals unread is considered broken, and its stream is
 * ended.
 */
const MAX_WAITING_REFUSALS = 65_536;

/** The scope of an incoming call. Its abort signal is created on first access. */
class IncomingCall implements PeerScope {
  timeoutMs: number;
  readonly reservation: Reservation | undefined;
  #controller: AbortController | undefined;
  isCancelled = false;

  constructor(timeoutMs: number, reservation: Reservation | undefined) {
    this.timeoutMs = timeoutMs;
    this.reservation = reservation;
  }

  get memory(): Reservation | undefined {
    return this.reservation;
  }

  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController();
      if (this.isCancelled) this.#controller.abort();
    }
    return this.#controller.signal;
  }

  cancel(): void {
    this.isCancelled = true;
    this.#controller?.abort();
  }
}

/** Each stream has its own instance, since sequence numbers are unique only within a stream. */
export class IncomingCalls {
  readonly #deps: LinkDeps;
  readonly #queue: SendQueue;
  /** The calls in progress, by sequence. */
  readonly #running = new ChurnMap<number, IncomingCall>();
  #epoch: number | undefined;
  #bytes = 0;
  #calls = 0;
  #refusals = 0;
  #onIdle: (() => void) | undefined;

  constructor(deps: LinkDeps, queue: SendQueue) {
    this.#deps = deps;
    this.#queue = queue;
  }

  /** @throws MalformedBytes for a call that no correct node makes */
  onRequest(record: PeerRecord): void {
    const { limits, stats, handlers, memory, peer } = this.#deps;
    const { method, body, timeoutMs, sequence } = record;
    const size = body.length;
    this.#epoch ??= record.epoch;
    if (this.#epoch !== record.epoch) throw new MalformedBytes("the epoch changed within a stream");
    const isTooMuch =
      this.#calls >= limits.incomingCalls ||
      (this.#bytes > 0 && this.#bytes + size > limits.incomingBytes);
    if (isTooMuch) {
      stats.callsRefused += 1;
      this.#refuse(record, "OVERLOADED", "too many calls from this node are in flight");
      return;
    }
    const handler = handlers.get(method);
    if (handler === undefined) {
      this.#refuse(record, "NOT_IMPLEMENTED", `method ${method} is not served by this node`);
      return;
    }
    if (this.#running.has(sequence)) throw new MalformedBytes("duplicate call sequence number");
    const call = new IncomingCall(timeoutMs, memory && new Reservation(memory, String(peer)));
    this.#running.set(sequence, call);
    this.#calls += 1;
    this.#bytes += size;
    stats.callsServed += 1;
    const serve = () => handler(peer, body, call);
    const succeed = (result: Uint8Array) => this.#finish(record, call, size, RECORD.answer, result);
    const fail = (error: unknown) =>
      this.#finish(record, call, size, RECORD.failure, encodeError(this.#toError(error)));
    void new Promise<Uint8Array>((resolve) => {
      resolve(serve());
    }).then(succeed, (error: unknown) => {
      const { reservation } = call;
      if (reservation?.mayRetry(error) !== true) return fail(error);
      const again = (leftMs: number) => {
        call.timeoutMs = leftMs;
        return serve();
      };
      return reservation.run(reservation.wanted, call, again).then(succeed, fail);
    });
  }

  onCancel(record: PeerRecord): void {
    this.#running.get(record.sequence)?.cancel();
  }

  /** Resolves when the responses to all calls have been written to this node's outgoing stream. */
  async idle(): Promise<void> {
    if (this.#calls === 0) return;
    await new Promise<void>((resolve) => {
      this.#onIdle = resolve;
    });
  }

  /** Cancels all calls, because nobody is left to read their answers. */
  cancelAll(): void {
    for (const call of this.#running.values()) call.cancel();
  }

  #finish(
    record: PeerRecord,
    call: IncomingCall,
    size: number,
    kind: typeof RECORD.answer | typeof RECORD.failure,
    body: Uint8Array,
  ): void {
    this.#running.delete(record.sequence);
    this.#bytes -= size;
    const { reservation } = call;
    if (call.isCancelled) {
      reservation?.release();
      this.#onGone();
      return;
    }
    this.#bytes += body.length;
    reservation?.resize(body.length > UNCOUNTED_BYTES ? body.length : 0);
    this.#send(record, kind, body, () => {
      reservation?.release();
      this.#bytes -= body.length;
      this.#onGone();
    });
  }

  #onGone(): void {
    this.#calls -= 1;
    if (this.#calls === 0) this.#onIdle?.();
  }

  #refuse(record: PeerRecord, code: "OVERLOADED" | "NOT_IMPLEMENTED", message: string): void {
    if (this.#refusals >= MAX_WAITING_REFUSALS) throw new MalformedBytes("too many rejected calls");
    this.#refusals += 1;
    const body = encodeError(new KvError({ code, message }));
    this.#send(record, RECORD.failure, body, () => {
      this.#refusals -= 1;
    });
  }

  #send(
    { epoch, sequence }: PeerRecord,
    kind: QueuedRecord["kind"],
    body: Uint8Array,
    onGone: () => void,
  ): void {
    this.#queue.push({
      kind,
      epoch,
      sequence,
      method: 0,
      timeoutMs: 0,
      body,
      onSent: onGone,
      onLost: onGone,
    });
  }

  #toError(error: unknown): KvError {
    const known = toKvError(error);
    if (known !== undefined) return known;
    this.#deps.logger.error(
      { error, peer: this.#deps.peer },
      "a call from a peer failed unexpectedly",
    );
    return new KvError({
      code: "INTERNAL",
      message: "internal error on another node; its log has the details",
      outcome: "unknown",
    });
  }
}
