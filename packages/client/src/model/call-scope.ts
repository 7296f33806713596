/** Combines a call's deadline, its caller's signal and the client's close into one cancellation. */

import { type WholeCall } from "@titan/kv-common";
import {
  type ChurnSet,
  Deadline,
  onAbort,
  throwIfAborted,
  unlessAborted,
  waitFor,
} from "@titan/platform";
import type { ScanRequest, ScanResponse } from "@titan/proto";
import type { UnaryCalls } from "../gen/unary-calls.js";
import type { Clock, Connection } from "./ports.js";

/** Why this side ended a call. `"answered"` means that a parallel attempt got the answer. */
export type ScopeEndKind = "timeout" | "aborted" | "closed" | "answered";

/** A call is first checked for a silent server after this time. The interval then doubles. */
const FIRST_CHECK_MS = 1_000;
/** A call with a short deadline is checked sooner, but not before this time. */
const MIN_CHECK_MS = 200;
/** A timer that fires this late shows that the process itself was stalled. */
const STALL_MS = 200;
/** The interval between checks is capped so that every clock's timers can wait for it. */
const MAX_CHECK_MS = 86_400_000;
/** An attempt needs at least this long, since servers give up a little before their deadline. */
const MIN_ATTEMPT_MS = 100;
const MIN_ATTEMPT_SHARE = 0.1;

/** The option that marks a call as {@link CallScope.isUrgent}. */
export const IS_URGENT: unique symbol = Symbol("urgent");

/** The reason of a scope's signal. Never leaves the package. */
export class ScopeEnd extends Error {
  override readonly name: string = "ScopeEnd";

  constructor(
    readonly kind: ScopeEndKind,
    options?: ErrorOptions,
  ) {
    super(kind, options);
  }
}

/** The deadline runs from construction. Call `finish()` to free the timer and the listener. */
export class CallScope extends Deadline {
  readonly #open: ChurnSet<CallScope>;
  /** This is made lazily, because a signal would be a third of the cost of a pipelined call. */
  #controller: AbortController | undefined;
  #end: ScopeEnd | undefined;
  /** Called when the call is to end. {@link listenTo} sets it, which avoids creating a signal. */
  onEnd: ((reason: ScopeEnd) => void) | undefined;
  #checkMs = 0;
  #checkAtMs = 0;
  #companion: CallScope | undefined;
  /** Whether the call keeps a lock, lease or snapshot alive, and so overtakes the queued calls. */
  isUrgent = false;
  #cancelTimer: (() => void) | undefined;
  readonly #cancelUser: (() => void) | undefined;
  /** Called at each check of a call that takes long, since its server may be stalled. */
  onSlow: (() => void) | undefined;
  /** The address of the latest attempt. */
  sentTo: string | undefined;
  /** The program's call, if this one is only a part of it. */
  whole: WholeCall | undefined;
  /**
   * The call's unit of the concurrency limit, which it releases while it waits for a rate quota.
   */
  slot: { pause(): void; acquire(scope: CallScope): Promise<void> } | undefined;

  constructor(
    clock: Clock,
    timeoutMs: number,
    userSignal: AbortSignal | undefined,
    open: ChurnSet<CallScope>,
    firstCheckMs?: number,
  ) {
    const nowMs = clock.monotonicMs();
    super(clock, timeoutMs, userSignal, nowMs);
    this.#open = open;
    open.add(this);
    this.arm(firstCheckMs, nowMs);
    if (userSignal !== undefined) this.#cancelUser = onAbort(userSignal, this.#onUserAbort);
  }

  /** Fires when the call is to end; its reason is a {@link ScopeEnd}. */
  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    if (this.#end !== undefined) this.#controller.abort(this.#end);
    return this.#controller.signal;
  }

  /** Why the call is to end; `undefined` while it is not. */
  get end(): ScopeEnd | undefined {
    return this.#end;
  }

  /** The timeout to state in an error message. */
  get statedTimeoutMs(): number {
    return this.whole?.statedTimeoutMs ?? this.timeoutMs;
  }

  /** Reports that a rate quota has refused a try. If the whole call gets more time, so does this part. */
  onThrottled(): void {
    this.whole?.onThrottled?.();
    const leftMs = this.whole?.remainingMs?.() ?? 0;
    this.endMs = Math.max(this.endMs, this.clock.monotonicMs() + leftMs);
  }

  /** Whether an attempt after `delayMs` could finish. A timeout would only hide the real failure. */
  hasTimeFor(delayMs: number): boolean {
    const minMs = Math.min(MIN_ATTEMPT_MS, this.timeoutMs * MIN_ATTEMPT_SHARE);
    return delayMs + minMs < this.remainingMs();
  }

  /** Restarts the deadline at `timeoutMs` from now. */
  arm(
    firstCheckMs: number = firstCheckOf(this.timeoutMs),
    nowMs: number = this.clock.monotonicMs(),
  ): void {
    this.#cancelTimer?.();
    this.endMs = nowMs + this.timeoutMs;
    this.#checkMs = firstCheckMs;
    this.#wake(this.timeoutMs, nowMs);
  }

  /** Takes over the deadline of a scope that began earlier. */
  endWith(earlier: CallScope): void {
    this.#cancelTimer?.();
    this.endMs = earlier.endMs;
    this.#wake(Math.max(0, this.remainingMs()));
  }

  /** Stops the deadline, for while a stream waits for its reader. */
  disarm(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
  }

  /** Runs the slow-call check at once if the call is waiting for the server at `address`. */
  suspect(address: string): void {
    const isWaiting = this.#cancelTimer !== undefined && this.#end === undefined;
    if (isWaiting && this.sentTo === address) this.onSlow?.();
  }

  /** Brings the next slow-call check forward, if it would come later than `delayMs` from now. */
  checkWithin(delayMs: number): void {
    const nowMs = this.clock.monotonicMs();
    if (this.#cancelTimer === undefined || nowMs + delayMs >= this.#checkAtMs) return;
    this.#cancelTimer();
    this.#wake(this.remainingMs(), nowMs, wholeMs(delayMs));
  }

  /** Settles as `promise` does, or rejects with the {@link ScopeEnd} when that comes first. */
  race<T>(promise: Promise<T>): Promise<T> {
    return unlessAborted(promise, this.signal);
  }

  /** Resolves after `delayMs`; rejects with the {@link ScopeEnd} when that comes first. */
  async sleep(delayMs: number): Promise<void> {
    await waitFor(this.clock, delayMs, this.signal);
    throwIfAborted(this.signal);
  }

  /** Ends the call because the client closes. */
  close(): void {
    this.#abort(new ScopeEnd("closed"));
  }

  /** Ends the call because a parallel attempt got `answer`, which becomes the end's `cause`. */
  answer(answer: unknown): void {
    this.#abort(new ScopeEnd("answered", { cause: answer }));
  }

  /** Whether a parallel attempt is in flight. */
  get hasCompanion(): boolean {
    return this.#companion !== undefined && this.#open.has(this.#companion);
  }

  /** Opens a scope that ends with this one at the latest. */
  inner(timeoutMs: number = wholeMs(this.remainingMs())): CallScope {
    const inner = new CallScope(this.clock, timeoutMs, this.signal, this.#open);
    inner.whole = this;
    return inner;
  }

  /** Opens the scope of a parallel attempt. @param backsOff whether its first check comes later */
  openCompanion(backsOff: boolean): CallScope {
    this.#companion = this.inner();
    this.#companion.arm(backsOff ? this.#checkMs : Math.min(this.#checkMs, FIRST_CHECK_MS));
    return this.#companion;
  }

  finish(): void {
    this.#companion?.close();
    this.disarm();
    this.#cancelUser?.();
    this.#open.delete(this);
  }

  #abort(reason: ScopeEnd): void {
    if (this.#end !== undefined) return;
    this.#end = reason;
    this.onEnd?.(reason);
    this.#controller?.abort(reason);
  }

  /** One timer serves both the checks and the deadline. */
  #wake(leftMs: number, nowMs = this.clock.monotonicMs(), checkMs = this.#checkMs): void {
    this.#checkAtMs = nowMs + checkMs;
    this.#cancelTimer = this.clock.schedule(Math.min(leftMs, checkMs), this.#onTimer);
  }

  readonly #onTimer = (): void => {
    const leftMs = this.remainingMs();
    if (leftMs <= 0) {
      this.#abort(new ScopeEnd("timeout"));
      return;
    }
    // A stalled process has not read its sockets, so only the next check can detect silence.
    const nowMs = this.clock.monotonicMs();
    if (nowMs - this.#checkAtMs > STALL_MS) {
      this.#wake(leftMs, nowMs, Math.min(this.#checkMs, FIRST_CHECK_MS));
      return;
    }
    this.#checkMs = Math.min(MAX_CHECK_MS, 2 * this.#checkMs);
    this.#wake(leftMs, nowMs);
    this.onSlow?.();
  };

  readonly #onUserAbort = (): void => {
    const reason: unknown = this.callerSignal?.reason;
    // A scope within another one ends for the same reason.
    const isOuter = reason instanceof ScopeEnd;
    this.#abort(isOuter ? reason : new ScopeEnd("aborted", { cause: reason }));
  };
}

/** Of the calls that share a request, the scope with the most time left. There must be at least one. */
export function latestDeadlineScope(calls: readonly { readonly scope: CallScope }[]): CallScope {
  return calls
    .map(({ scope }) => scope)
    .reduce((most, scope) => (scope.remainingMs() > most.remainingMs() ? scope : most));
}

/** An attempt is ended by a signal, or more cheaply by its scope. */
export type CallEnd = AbortSignal | CallScope;

/** Rounds the time that is left up to a valid timeout, which is a whole number of at least 1. */
export function wholeMs(leftMs: number): number {
  return Math.max(1, Math.ceil(leftMs));
}

/**
 * Calls `onEnd` when the scope ends or the signal aborts. A scope has only one listener, which
 * stays until the next replaces it.
 * @returns a function that stops listening to a signal
 * @throws the reason, if `end` has already ended
 */
export function listenTo(end: CallEnd, onEnd: (reason: Error) => void): () => void {
  if (end instanceof CallScope) {
    if (end.end !== undefined) throw end.end;
    end.onEnd = onEnd;
    return nothing;
  }
  throwIfAborted(end);
  return onAbort(end, () => onEnd(end.reason as Error));
}

export function signalOf(end: CallEnd): AbortSignal {
  return end instanceof CallScope ? end.signal : end;
}

/**
 * Completes a pipelined attempt that has not succeeded. It settles as `Connection.call` would have.
 */
export type FinishTry = (end: CallEnd) => Promise<unknown>;

/** This package's own connections take the scope, and make a signal only if they need one. */
interface ScopedConnection extends Connection {
  readonly takesScopes: true;
  call<M extends keyof UnaryCalls>(
    method: M,
    request: UnaryCalls[M][0],
    end: CallEnd,
    timeLeftMs: number,
  ): Promise<UnaryCalls[M][1]>;
  /**
   * Sends a put without a promise or a scope of its own.
   * @param onEnd is called once, and without an argument if the put was applied
   * @returns what ends it early; undefined, with nothing sent, if it needs an ordinary call
   */
  beginPut?(
    request: UnaryCalls["put"][0],
    timeLeftMs: number,
    onEnd: (finishTry?: FinishTry) => void,
  ): ((reason: Error) => void) | undefined;
  /** Reads the first page of a scan. @returns undefined if that needs a stream */
  scanPage(
    request: ScanRequest,
    end: CallEnd,
    timeLeftMs: number,
  ): Promise<ScanResponse | undefined>;
}

export function takesScopes(connection: Connection): connection is ScopedConnection {
  return "takesScopes" in connection;
}

/** The first check leaves two thirds of the time for an attempt elsewhere. */
function firstCheckOf(timeoutMs: number): number {
  return Math.min(FIRST_CHECK_MS, Math.max(MIN_CHECK_MS, Math.ceil(timeoutMs / 3)));
}

/** No-op callback. */
export function nothing(): void {}
