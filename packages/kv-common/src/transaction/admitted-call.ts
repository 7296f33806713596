/**
 * A call that runs once it is admitted. Its default deadline begins then, and stands still while it
 * waits for other calls that make progress. A deadline that the caller gave covers all waits.
 */

import { Deadline, onAbort, reasonOf } from "@titan/platform";
import type { Admission, Applicant, Ticket } from "../admission.js";
import { classifyError } from "../api/errors.js";
import type { CallOptions } from "../api/requests.js";
import type { TransactionErrorFactory, TransactionHost } from "./backend.js";

export abstract class AdmittedCall extends Deadline implements Applicant {
  readonly error: TransactionErrorFactory;
  readonly signal: AbortSignal | undefined;
  readonly ownTimeoutMs: number | undefined;
  protected readonly admission: Admission;
  protected ended: { readonly error: Error } | undefined;
  /** Fails the call while its work is still running. */
  protected reject: ((error: unknown) => void) | undefined;
  readonly #hasDefaultDeadline: boolean;
  #ticket: Ticket | undefined;
  #hasRun = false;
  #slot: Promise<void> | undefined;
  #wake: (() => void) | undefined;
  /** The admission's `blockedMs` when the deadline began. */
  #blockedMs = 0;
  #waitingSinceMs: number | undefined;
  #isSuspended = false;
  #cancelTimer: (() => void) | undefined;
  #cancelAbort: (() => void) | undefined;

  constructor(host: TransactionHost, admission: Admission, { timeoutMs, signal }: CallOptions) {
    super(host.clock, timeoutMs ?? host.timeoutMs, signal);
    this.error = host.error;
    this.signal = signal;
    this.ownTimeoutMs = timeoutMs;
    this.admission = admission;
    this.#hasDefaultDeadline = timeoutMs === undefined;
  }

  abstract readonly isIdle: boolean;
  /** Fails the call. Unless it has ended, it must set `ended` and call `leave`. */
  abstract end(error: Error): void;
  /** The error of a call that ran out of time after it was admitted. */
  protected abstract timeoutError(): Error;

  /** Whether this call or a later one has had to wait. */
  protected get isInBurst(): boolean {
    return this.admission.lastQueued >= (this.#ticket as Ticket).number;
  }

  /** Calls are admitted in the order in which they were made. */
  protected onAdmitted(): void {}

  override remainingMs(): number {
    const blockedMs = this.#hasDefaultDeadline ? this.admission.blockedMs - this.#blockedMs : 0;
    return Math.max(0, this.endMs + blockedMs + this.#waitedMs() - this.clock.monotonicMs());
  }

  /** @throws if the call has ended */
  check(): void {
    // A loop over rows that it has already read is not idle either.
    if (this.#ticket !== undefined) this.#ticket.idleTicks = 0;
    if (this.ended === undefined && this.remainingMs() === 0) this.#expire();
    if (this.ended !== undefined) throw this.ended.error;
  }

  /** Call it before each request. @returns a promise if the call must wait, and `check` afterwards */
  resume(isAwaited = false): Promise<void> | undefined {
    if (this.admission.resume(this.#ticket as Ticket, isAwaited)) return undefined;
    if (this.#slot === undefined) this.beginWait();
    return this.#waitForSlot();
  }

  onSlot(): void {
    if (this.#hasRun) this.endWait();
    else this.#begin();
    this.#slot = undefined;
    this.#wake?.();
  }

  onStall(): void {
    if (this.#hasDefaultDeadline) this.#expire();
  }

  /**
   * Starts `work` when the call is admitted or has ended. A burst keeps many waiting calls in memory,
   * so none of them holds a suspended function.
   */
  protected whenAdmitted<T>(work: () => Promise<T>, isAwaited = false): Promise<T> {
    const start = (): Promise<T> =>
      new Promise((resolve, reject) => {
        this.reject = reject;
        work().then(resolve, reject);
      });
    return this.#enter(isAwaited)?.then(start) ?? start();
  }

  #enter(isAwaited: boolean): Promise<void> | undefined {
    const { signal, timeoutMs } = this;
    if (signal !== undefined) this.#cancelAbort = onAbort(signal, () => this.#expire());
    if (this.ended !== undefined) return undefined;
    if (!this.#hasDefaultDeadline) this.#arm(timeoutMs);
    this.#ticket = this.admission.enter(this, this.endMs - timeoutMs, isAwaited);
    if (this.#ticket.state === "queued") return this.#waitForSlot();
    this.#begin();
    return undefined;
  }

  /** Idempotent. @param error that of the store or of the call's deadline, if it failed */
  protected leave(error?: unknown): void {
    this.#cancelTimer?.();
    this.#cancelAbort?.();
    this.#wake?.();
    // A call that has waited is in the old generation, where it would keep young garbage alive.
    this.#cancelTimer = this.#cancelAbort = this.reject = undefined;
    if (this.#ticket !== undefined) this.admission.leave(this.#ticket, error);
  }

  /** @param isSuspended whether the wait is bounded otherwise, so that none of it is counted */
  protected beginWait(isSuspended = false): void {
    this.#isSuspended = isSuspended;
    this.#waitingSinceMs ??= this.clock.monotonicMs();
  }

  protected endWait(): void {
    this.endMs += this.#waitedMs();
    this.#waitingSinceMs = undefined;
  }

  /** Whether a request has timed out only because the program was busy queueing calls. */
  protected isEarlyTimeout(error: unknown): boolean {
    const { kind } = classifyError(error);
    const wasBlocked = this.admission.blockedMs - this.#blockedMs > this.timeoutMs / 2;
    if (!wasBlocked || !this.#hasDefaultDeadline || this.ended !== undefined) return false;
    this.endMs += this.admission.blockedMs - this.#blockedMs;
    this.#blockedMs = this.admission.blockedMs;
    return kind === "timeout" || kind === "unavailable";
  }

  #waitedMs(): number {
    if (this.#waitingSinceMs === undefined || !this.#hasDefaultDeadline) return 0;
    const untilMs = this.#isSuspended ? this.clock.monotonicMs() : this.admission.movedMs;
    return Math.max(0, untilMs - this.#waitingSinceMs);
  }

  #waitForSlot(): Promise<void> {
    this.#slot ??= new Promise((resolve) => {
      this.#wake = resolve;
    });
    return this.#slot;
  }

  #begin(): void {
    this.#hasRun = true;
    if (this.#hasDefaultDeadline) {
      this.endMs = (this.#ticket as Ticket).sinceMs + this.timeoutMs;
      this.#blockedMs = this.admission.blockedMs;
      this.#arm(this.timeoutMs);
    }
    this.onAdmitted();
  }

  #arm(delayMs: number): void {
    const onTimer = (): void => {
      const leftMs = this.#hasDefaultDeadline ? this.remainingMs() : 0;
      if (leftMs >= 1) this.#arm(Math.ceil(leftMs));
      else this.#expire();
    };
    this.#cancelTimer = this.clock.schedule(delayMs, onTimer, true);
  }

  #expire(): void {
    const isQueued = this.#ticket?.state === "queued";
    const advice = "the program has too many calls in flight";
    if (this.isAborted) {
      const message = `the transaction was aborted${isQueued ? ` before it could start: ${advice}` : ""}`;
      this.end(this.error("ABORTED", message, { cause: this.signal?.reason }));
    } else if (isQueued) {
      const cause = this.admission.failure;
      const earlier = cause === undefined ? "" : `, and earlier ones fail (${reasonOf(cause)})`;
      const message = `the transaction did not start within ${this.timeoutMs} ms: ${advice}${earlier}`;
      this.end(this.error("TIMEOUT", message, { cause }));
    } else {
      this.end(this.timeoutError());
    }
  }
}
