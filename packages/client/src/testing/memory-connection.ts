/** A connection from a client to a test server, within the process. */

import { onAbort, throwIfAborted, waitFor } from "@titan/platform";
import {
  CALLS,
  METHODS,
  type MessageType,
  type ScanRequest,
  type ScanResponse,
  type WatchRequest,
  type WatchResponse,
} from "@titan/proto";
import type { UnaryCalls } from "../gen/unary-calls.js";
import type { Connection } from "../model/ports.js";
import { isWrite, type TestMethod } from "./fault-plan.js";
import { HANDLERS, type Handlers } from "./memory-calls.js";
import { checkKind } from "./memory-quorum.js";
import { scanPage } from "./memory-ranges.js";
import type { MemoryState } from "./memory-store.js";
import { watchFrames } from "./memory-watch.js";
import { checkMessage, disconnected, failureOf, Refusal } from "./refusal.js";

export class MemoryConnection implements Connection {
  readonly #state: MemoryState;
  /** Aborted when the server stops. */
  readonly #stopped: AbortSignal;
  #isClosed = false;

  constructor(state: MemoryState, stopped: AbortSignal) {
    this.#state = state;
    this.#stopped = stopped;
  }

  isUp(): boolean {
    return !this.#isClosed && !this.#stopped.aborted;
  }

  close(): void {
    this.#isClosed = true;
  }

  async call<M extends keyof UnaryCalls>(
    method: M,
    request: UnaryCalls[M][0],
    signal: AbortSignal,
  ): Promise<UnaryCalls[M][1]> {
    const { requestType, responseType } = METHODS[method] as unknown as CodecsOf<M>;
    this.#requireUp(signal);
    // The client fetches the map on its own, which must not use up a test's planned failures.
    const failure = method === "getClusterMap" ? undefined : this.#state.faults.take(method);
    const call = (HANDLERS as Partial<Handlers>)[method] ?? notImplemented;
    // The call is done before any delay, so calls take effect in the order that they are made.
    const answer =
      failure === undefined || failure.isApplied
        ? this.#serve(method, request, () => {
            const received = this.#received(requestType, request);
            this.#state.store.sessions.begin(method, received);
            return call(this.#state, received);
          })
        : undefined;
    await this.#delay(signal);
    if (failure !== undefined) throw failure.error;
    if (answer === undefined) throw new Error("assertion: a call that is done has an answer");
    return copyOf(responseType, answer);
  }

  async *scan(request: ScanRequest, signal: AbortSignal): AsyncGenerator<ScanResponse, void> {
    this.#begin("scan", signal);
    const received = this.#received(METHODS.scan.requestType, request);
    for (;;) {
      const page = this.#serve("scan", request, () => scanPage(this.#state, received));
      await this.#delay(signal);
      yield copyOf(METHODS.scan.responseType, page);
      const isLast = received.limit > 0 && page.entries.length >= received.limit;
      if (page.cursor.length === 0 || isLast) return;
      if (received.limit > 0) received.limit -= page.entries.length;
      received.cursor = page.cursor;
      this.#requireUp(signal);
    }
  }

  async *watch(request: WatchRequest, signal: AbortSignal): AsyncGenerator<WatchResponse, void> {
    this.#begin("watch", signal);
    const received = this.#received(METHODS.watch.requestType, request);
    const ends = new AbortController();
    const forgets = [signal, this.#stopped].map((one) => onAbort(one, () => ends.abort()));
    try {
      checkKind(this.#state, "watch", request);
      for await (const frame of watchFrames(this.#state, received, ends.signal)) {
        yield copyOf(METHODS.watch.responseType, frame);
      }
    } catch (error) {
      throw toFailure(error, "watch");
    } finally {
      for (const forget of forgets) forget();
    }
    this.#requireUp(signal);
  }

  #begin(method: TestMethod, signal: AbortSignal): void {
    this.#requireUp(signal);
    const failure = this.#state.faults.take(method);
    if (failure !== undefined) throw failure.error;
  }

  #requireUp(signal: AbortSignal): void {
    throwIfAborted(signal);
    if (!this.isUp()) throw disconnected(true);
  }

  #serve<Answer>(method: TestMethod, request: object, call: () => Answer): Answer {
    try {
      return this.#state.store.serve(() => {
        if (CALLS[method].isOnKeys) checkKind(this.#state, method, request);
        return call();
      });
    } catch (error) {
      throw toFailure(error, method);
    }
  }

  /** Copies a request through the codec, and checks its size as a server does. */
  #received<Message>(type: MessageType<Message, never>, message: Message): Message {
    const bytes = type.encode(message).finish();
    checkMessage(bytes.length, this.#state.limits);
    return type.decode(bytes);
  }

  async #delay(signal: AbortSignal): Promise<void> {
    const { clock, faults } = this.#state;
    if (faults.delayMs === 0) return;
    await waitFor(clock, faults.delayMs, signal, (wake) => onAbort(this.#stopped, wake));
    throwIfAborted(signal);
    if (this.#stopped.aborted) throw disconnected(false);
  }
}

function notImplemented(): never {
  throw new Refusal(
    "NOT_IMPLEMENTED",
    "the test server does not implement this call; use a real node",
  );
}

interface CodecsOf<M extends keyof UnaryCalls> {
  readonly requestType: MessageType<UnaryCalls[M][0], never>;
  readonly responseType: MessageType<UnaryCalls[M][1], never>;
}

/** Copies a message through the codec, so that no client shares bytes with the server. */
function copyOf<Message>(type: MessageType<Message, never>, message: Message): Message {
  return type.decode(type.encode(message).finish());
}

function toFailure(error: unknown, method: TestMethod): unknown {
  return error instanceof Refusal ? failureOf(error, isWrite(method)) : error;
}
