/**
 * The base class of transactions and queries. It waits for a slot in the call's *line*, the queue
 * that limits concurrent calls (see `scheduling/admission.ts`), and enforces the call's deadline.
 *
 * The *default deadline* begins when the call is admitted, and is paused while the call waits for
 * others that make progress. An *own deadline*, which the caller gave as `timeoutMs`, begins at
 * once and covers all waits.
 */

import { Deadline, onAbort, reasonOf } from "@titan/platform";
import { classifyError } from "../api/errors.js";
import { ON_THROTTLED, type RunOptions } from "../calls/collections-contract.js";
import { statedTimeoutMs } from "../calls/partial-call.js";
import type { Admission } from "../scheduling/admission.js";
import type { Applicant, Ticket } from "../scheduling/ticket.js";
import type { TransactionErrorFactory, TransactionHost } from "./backend.js";

const TOO_MANY_CALLS = "the program has too many calls in flight";

export abstract class AdmittedCall extends Deadline implements Applicant {
  readonly error: TransactionErrorFactory;
  readonly signal: AbortSignal | undefined;
  readonly ownTimeoutMs: number | undefined;
  readonly statedTimeoutMs: number;
  protected ended: { readonly error: Error } | undefined;
  /** Fails the call while its work is still running. */
  protected reject: ((error: unknown) => void) | undefined;
  /** The `maxWaitMs` of the store or client, unless this call is exempt from it. */
  protected maxWaitMs: number | undefined;
  readonly #host: TransactionHost;
  readonly #line: Admission;
  readonly #reportThrottling: (() => void) | undefined;
  readonly #madeMs: number;
  #ticket: Ticket | undefined;
  #hasStarted = false;
  #isThrottled = false;
  #slot: Promise<void> | undefined;
  #wake: (() => void) | undefined;
  /** The line group's `busyMs` when the deadline began. */
  #busyMs = 0;
  /**
   * The host's `stoppedMs` when the deadline began. Before that, it is the value from when the call
   * was made.
   */
  #earlierStopsMs: number;
  /** When the call's current wait for other calls began, if it is waiting. */
  #waitingSinceMs: number | undefined;
  /** The duration of its earlier waits, which counts toward `maxWaitMs`. */
  #waitedMs = 0;
  #cancelTimer: (() => void) | undefined;
  #cancelRefusal: (() => void) | undefined;
  #cancelAbort: (() => void) | undefined;

  constructor(host: TransactionHost, line: Admission, options: RunOptions) {
    const { timeoutMs, signal } = options;
    super(host.clock, timeoutMs ?? host.timeoutMs, signal);
    this.error = host.error;
    this.signal = signal;
    this.ownTimeoutMs = timeoutMs;
    this.statedTimeoutMs = statedTimeoutMs(options) ?? host.timeoutMs;
    this.maxWaitMs = host.maxWaitMs;
    this.#host = host;
    this.#earlierStopsMs = host.stoppedMs?.() ?? 0;
    this.#line = line;
    this.#reportThrottling = options[ON_THROTTLED];
    this.#madeMs = this.endMs - this.timeoutMs;
  }

  /** What the call is waiting for, unless that is an answer of the store. */
  protected abstract readonly idleReason: "callback" | "keys" | undefined;
  /** Fails the call. If the call has not ended yet, this must set `ended` and call `leave`. */
  abstract end(error: Error): void;
  /** The error of a call that ran out of time, other than while it waited for its first slot. */
  protected abstract timeoutError(): Error;

  get waitsFor(): Applicant["waitsFor"] {
    return this.idleReason ?? (this.#isThrottled ? "line" : "request");
  }

  /** Whether its line has had more calls than slots since this call was made. */
  protected get isCrowded(): boolean {
    return this.#line.isCrowded(this.#ticket as Ticket);
  }

  /** Whether it waits for earlier writes of its records. */
  protected get isBlocked(): boolean {
    return this.#ticket?.state === "blocked";
  }

  /** Describes, for an error message, the calls that block this one. */
  protected get blocker(): string {
    return "earlier writes of its record";
  }

  /** When the shard leader's queue for the keys that this call waits for last advanced. */
  protected get keysMovedMs(): number {
    return Number.NEGATIVE_INFINITY;
  }

  protected get ageMs(): number {
    return this.clock.monotonicMs() - this.#madeMs;
  }

  override remainingMs(): number {
    if (this.ownTimeoutMs !== undefined || !this.#hasStarted) return super.remainingMs();
    const movedMs = this.#line.group.outsideQueue.movedMs(this.#ticket as Ticket);
    if (movedMs !== undefined && this.#waitingSinceMs === undefined) this.#restartAt(movedMs);
    const busyMs = this.#line.group.busyMs - this.#busyMs;
    const latestMs = this.#madeMs + (this.maxWaitMs ?? Number.POSITIVE_INFINITY) + this.timeoutMs;
    const endMs =
      Math.min(this.endMs + this.#stoodStillMs() + this.#stoppedMs(), latestMs) + busyMs;
    return Math.max(0, endMs - this.clock.monotonicMs());
  }

  /** @throws if the call has ended */
  check(): void {
    if (this.ended === undefined && this.remainingMs() === 0) this.#expire();
    if (this.ended !== undefined) throw this.ended.error;
  }

  /**
   * Takes a slot again if the call was parked. It must precede each request.
   * @param isAwaited whether others wait for this call, which then gets a slot at once
   * @returns a promise if the call has to wait. The caller must `check` after that wait.
   */
  resume(isAwaited = false): Promise<void> | undefined {
    if (this.#line.resume(this.#ticket as Ticket, isAwaited)) return undefined;
    return this.#waitForSlot();
  }

  /** Call it when the store has answered all requests that were in progress. */
  onAnswer(): void {
    this.#isThrottled = false;
    this.#line.noteAnswer(this.#ticket as Ticket);
  }

  /**
   * Notes that a rate quota has refused a request. If the line is crowded, the other calls are
   * using up the quota, so the default deadline restarts from the line's last progress.
   */
  onThrottled(): void {
    this.#isThrottled = true;
    this.#reportThrottling?.();
    if (this.ownTimeoutMs === undefined && this.ended === undefined && this.isCrowded)
      this.#restartAt(this.#line.movedMs);
  }

  onSlot(): void {
    this.endWait();
    if (!this.#hasStarted) this.#start();
    this.#slot = undefined;
    this.#wake?.();
  }

  onUrgent(): void {
    if (this.#ticket !== undefined) this.#line.urge(this.#ticket);
  }

  onStall(): void {
    const stoppedMs = this.#stoppedMs();
    if (stoppedMs > 0 && this.ageMs - stoppedMs < this.timeoutMs) return;
    if (this.ownTimeoutMs === undefined) this.#expire();
  }

  /** Notes that the call begins to wait for other calls. */
  beginWait(): void {
    if (this.#waitingSinceMs !== undefined || this.ended !== undefined) return;
    this.#waitingSinceMs = this.#hasStarted ? this.clock.monotonicMs() : this.#madeMs;
    if (this.maxWaitMs === undefined) return;
    const leftMs = Math.max(0, Math.ceil(this.maxWaitMs - this.#waitedMs));
    this.#cancelRefusal = this.clock.schedule(leftMs, () => this.#refuse(), true);
  }

  endWait(): void {
    if (this.#waitingSinceMs === undefined) return;
    if (this.ownTimeoutMs === undefined) this.endMs += this.#stoodStillMs();
    if (this.maxWaitMs !== undefined)
      this.#waitedMs += this.clock.monotonicMs() - this.#waitingSinceMs;
    this.#waitingSinceMs = undefined;
    this.#cancelRefusal?.();
  }

  /** Extends the default deadline. A deadline that the caller gave does not change. */
  extend(byMs: number): void {
    if (this.ownTimeoutMs === undefined) this.endMs += byMs;
  }

  /**
   * Returns how long the call can afford to wait. If it has its own deadline, `neededMs` of that is
   * reserved for its work.
   */
  spareMs(neededMs: number): number {
    const keptMs = this.ownTimeoutMs === undefined ? 0 : neededMs;
    const leftMs = Math.max(0, this.remainingMs() - keptMs);
    return Math.min(leftMs, this.maxWaitMs ?? leftMs);
  }

  /**
   * Accounts for a wait in the leader's queue, once the answer shows that the queue has moved. The
   * time extends the default deadline, and counts toward `maxWaitMs`.
   * @param isOver whether the turn was granted, in which case the call is not refused
   */
  countWait(waitedMs: number, isOver: boolean): void {
    this.extend(waitedMs);
    this.#line.noteProgress(this.clock.monotonicMs());
    this.#waitedMs += waitedMs;
    if (!isOver && this.#waitedMs >= (this.maxWaitMs ?? Number.POSITIVE_INFINITY)) this.#refuse();
  }

  /**
   * Starts `work` when the call is admitted or has ended, in the async context of the caller. A burst
   * keeps many waiting calls in memory, so none of them holds a suspended function.
   * @param isBlocked whether the call must not start before `unblock`
   */
  protected whenAdmitted<T>(work: () => Promise<T>, isBlocked = false): Promise<T> {
    const start = (): Promise<T> =>
      new Promise((resolve, reject) => {
        this.reject = reject;
        work().then(resolve, reject);
      });
    return this.#enter(isBlocked)?.then(start) ?? start();
  }

  protected unblock(): void {
    if (this.isBlocked) this.#line.unblock(this.#ticket as Ticket);
  }

  /**
   * Cancels the call's timers, and removes it from its line. Idempotent.
   * @param error the error of the store or of the deadline, if the call has failed
   */
  protected leave(error?: unknown): void {
    this.#cancelTimer?.();
    this.#cancelRefusal?.();
    this.#cancelAbort?.();
    this.#wake?.();
    // A call that has waited is in the garbage collector's old generation. Even when it is dead,
    // its references would keep these closures alive until the next full collection.
    this.#cancelTimer = this.#cancelRefusal = this.#cancelAbort = this.reject = undefined;
    if (this.#ticket !== undefined) this.#line.leave(this.#ticket, error);
  }

  /** Whether a request has timed out only because the program was busy queueing calls. */
  protected isEarlyTimeout(error: unknown): boolean {
    const busyMs = this.#line.group.busyMs - this.#busyMs;
    const wasBusy = busyMs > this.timeoutMs / 2;
    if (!wasBusy || this.ownTimeoutMs !== undefined || this.ended !== undefined) return false;
    this.endMs += busyMs;
    this.#busyMs += busyMs;
    const { kind } = classifyError(error);
    return kind === "timeout" || kind === "unavailable";
  }

  #enter(isBlocked: boolean): Promise<void> | undefined {
    const { signal, ownTimeoutMs } = this;
    if (signal !== undefined) this.#cancelAbort = onAbort(signal, () => this.#expire());
    if (this.ended !== undefined) return undefined;
    if (ownTimeoutMs !== undefined) this.#arm(ownTimeoutMs);
    this.#ticket = this.#line.enter(this, this.#madeMs, isBlocked);
    if (this.#ticket.state !== "running") return this.#waitForSlot();
    this.#start();
    return undefined;
  }

  #waitForSlot(): Promise<void> {
    this.beginWait();
    this.#slot ??= new Promise((resolve) => {
      this.#wake = resolve;
    });
    return this.#slot;
  }

  #start(): void {
    this.#hasStarted = true;
    if (this.ownTimeoutMs !== undefined) return;
    this.endMs = (this.#ticket as Ticket).sinceMs + this.timeoutMs;
    this.#busyMs = this.#line.group.busyMs;
    this.#earlierStopsMs += this.#stoppedMs();
    this.#arm(this.timeoutMs);
  }

  /**
   * Returns how long the default deadline has been paused in the current wait. That is the time
   * from the start of the wait to the last progress of the line, or of the leader's queue.
   */
  #stoodStillMs(): number {
    const sinceMs = this.#waitingSinceMs;
    if (sinceMs === undefined) return 0;
    const isOnlyForKeys = this.idleReason === "keys" && !this.isCrowded;
    return Math.max(0, (isOnlyForKeys ? this.keysMovedMs : this.#line.movedMs) - sinceMs);
  }

  #stoppedMs(): number {
    return (this.#host.stoppedMs?.() ?? 0) - this.#earlierStopsMs;
  }

  #restartAt(startMs: number): void {
    this.endMs = Math.max(this.endMs, startMs + this.timeoutMs);
  }

  #arm(delayMs: number): void {
    const onTimer = (): void => {
      const leftMs = this.ownTimeoutMs === undefined ? this.remainingMs() : 0;
      if (leftMs >= 1) this.#arm(Math.ceil(leftMs));
      else this.#expire();
    };
    this.#cancelTimer = this.clock.schedule(delayMs, onTimer, true);
  }

  #refuse(): void {
    let awaited = this.#line.isFull ? "others to end (maxConcurrentTransactions)" : "other calls";
    if (this.isBlocked) awaited = this.blocker;
    else if (this.idleReason === "keys") awaited = "others on the same keys";
    const message = `the call waited ${this.maxWaitMs} ms (maxWaitMs) for ${awaited}: ${TOO_MANY_CALLS}`;
    this.end(this.error("OVERLOADED", message, { cause: this.#line.failure }));
  }

  #expire(): void {
    const isQueued = this.#ticket !== undefined && !this.#hasStarted && !this.isBlocked;
    const reason = TOO_MANY_CALLS + (this.#line.isFull ? " (maxConcurrentTransactions)" : "");
    if (this.isAborted) {
      const message = `the transaction was aborted${isQueued ? ` before it could start: ${reason}` : ""}`;
      this.end(this.error("ABORTED", message, { cause: this.signal?.reason }));
    } else if (isQueued) {
      const cause = this.#line.failure;
      const earlier = cause === undefined ? "" : `, and earlier ones fail (${reasonOf(cause)})`;
      const message = `the transaction did not start within ${this.statedTimeoutMs} ms: ${reason}${earlier}`;
      this.end(this.error("TIMEOUT", message, { cause }));
    } else {
      this.end(this.timeoutError());
    }
  }
}
