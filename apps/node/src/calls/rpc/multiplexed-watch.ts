/**
 * One of the watches that share a WatchService stream. It gets the same authorization, admission
 * control and monitoring as a KvService.Watch call, and has its own memory reservation and
 * flow-control credit. A *frame* is one message that the watch sends to its client.
 */

import { WatchRequest, type WatchStart } from "@titan/proto";
import type { Reservation, Stallable } from "../../model/memory-budget.js";
import type { Polled } from "../../routing/watch/polled.js";
import { type Admission, clientOf } from "./admission.js";
import type { CallMonitor } from "./call-monitor.js";
import type { Caller, Calls } from "./calls.js";
import { WATCH } from "./kv-service.js";
import type { WatchFrame } from "./watch-frames.js";

export interface WatchDeps {
  readonly admission: Pick<Admission, "enterStream" | "leaveStream">;
  readonly calls: Pick<Calls, "reserve">;
  readonly monitor: CallMonitor | undefined;
  open(request: WatchRequest, memory: Reservation | undefined): Polled<WatchFrame>;
}

/** The stream that carries a watch. */
export interface WatchCarrier {
  readonly caller: Caller;
  /** Called when the watch may have a frame to send. */
  onNews(watch: MultiplexedWatch): void;
  /** Called once. Without an error, the client may start the watch again. */
  onEnd(watch: MultiplexedWatch, error: unknown): void;
}

export class MultiplexedWatch implements Stallable {
  readonly id: number;
  /** Whether it is in the queue of its stream. */
  isQueued = false;
  readonly #deps: WatchDeps;
  readonly #carrier: WatchCarrier;
  readonly #request: WatchRequest;
  readonly #call: ReturnType<CallMonitor["beginCall"]> | undefined;
  readonly #memory: Reservation | undefined;
  #creditBytes: number;
  #frames: Polled<WatchFrame> | undefined;
  /** The frame to send next. */
  #frame: WatchFrame | undefined;
  #isAuthorizing = false;
  #leave: (() => void) | undefined;
  #hasEnded = false;

  constructor(deps: WatchDeps, carrier: WatchCarrier, start: WatchStart) {
    const { caller } = carrier;
    this.id = start.id;
    this.#deps = deps;
    this.#carrier = carrier;
    this.#request = start.request ?? WatchRequest.create();
    this.#creditBytes = start.creditBytes || Infinity;
    this.#call = deps.monitor?.beginCall("watch", WATCH, caller, this.#request, start);
    this.#memory = deps.calls.reserve(caller.address);
  }

  get owner(): string {
    return this.#carrier.caller.address;
  }

  /** Never rejects. */
  async begin(): Promise<void> {
    const { admission } = this.#deps;
    const { caller } = this.#carrier;
    const request = this.#request;
    try {
      const verdict = caller.authorize("watch", WATCH, request);
      if (verdict !== undefined) await verdict;
      if (this.#hasEnded) return;
      const client = clientOf(caller);
      admission.enterStream("watch", client, request);
      const release = caller.supervise("watch", WATCH, request, (error) => this.end(error));
      this.#leave = () => {
        release();
        admission.leaveStream("watch", client);
      };
      this.#frames = this.#deps.open(request, this.#memory);
      this.#frames.onNews = () => this.#carrier.onNews(this);
      this.#carrier.onNews(this);
    } catch (error) {
      this.end(error);
    }
  }

  /** The frame that may be sent now. It stays the next one until {@link MultiplexedWatch.sent}. */
  peek(): WatchFrame | undefined {
    if (this.#frame === undefined) this.#poll();
    return this.#creditBytes > 0 && !this.#isAuthorizing ? this.#frame : undefined;
  }

  sent(bytes: number): void {
    this.#frame = undefined;
    this.#creditBytes -= bytes;
    if (this.#frames?.isOver === true) this.end(undefined);
    else if (this.#creditBytes <= 0) this.#memory?.budget.supervise(this);
  }

  addCredit(bytes: number): void {
    this.#creditBytes += bytes;
    if (this.#creditBytes <= 0) return;
    this.#memory?.budget.forget(this);
    this.#carrier.onNews(this);
  }

  /** The memory budget calls this only while the watch has no flow-control credit. */
  isStalled(): boolean {
    return (this.#memory?.bytes ?? 0) > 0;
  }

  /**
   * Ends the watch to free its memory. Nothing is lost, because the client resumes it from the
   * shards' change histories.
   */
  evict(): void {
    this.end(undefined);
  }

  /** Idempotent. */
  end(error: unknown): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#frames?.stop();
    this.#frames = undefined;
    this.#frame = undefined;
    this.#leave?.();
    this.#memory?.budget.forget(this);
    this.#memory?.release();
    this.#call?.end(error);
    this.#carrier.onEnd(this, error);
  }

  #poll(): void {
    try {
      this.#frame = this.#frames?.poll();
      if (this.#frame === undefined) return;
      const verdict = this.#carrier.caller.authorize("watch", WATCH, this.#request);
      if (verdict === undefined) return;
      this.#isAuthorizing = true;
      const resume = (): void => {
        this.#isAuthorizing = false;
        this.#carrier.onNews(this);
      };
      verdict.then(resume, (error: unknown) => this.end(error));
    } catch (error) {
      this.end(error);
    }
  }
}
