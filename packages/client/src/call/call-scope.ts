/** The life of one call: its deadline, the caller's signal and the client's close, as one signal. */

import { onAbort } from "@titan/platform";
import type { UnaryCalls } from "../gen/unary-calls.js";
import type { Clock, Connection } from "../ports.js";

/** Why a call was ended from this side. `"answered"`: by another try, which was made beside it. */
export type ScopeEndKind = "timeout" | "aborted" | "closed" | "answered";

/** Milliseconds until a call is looked after for the first time; each later look takes twice as long to come. */
const FIRST_CHECK_MS = 1_000;
/** A call with a short deadline is looked after sooner, but no server counts as silent after less. */
const SOONEST_CHECK_MS = 200;
/** A timer that is later than so many milliseconds shows that this process stood still. */
const STALL_MS = 200;
/** No timer of any clock is too short for it. */
const LONGEST_CHECK_MS = 86_400_000;
/** A server answers a little before the deadline that it was told: for so long at least a try has to last. */
const LEAST_TRY_MS = 100;
const LEAST_TRY_SHARE = 0.1;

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

/**
 * One call's scope. Begins with its deadline running. `finish()` must be called when the call has settled;
 * it frees the timer and the listener.
 */
export class CallScope {
  readonly #clock: Clock;
  readonly #userSignal: AbortSignal | undefined;
  readonly #open: Set<CallScope>;
  /** Made when first asked for: a signal would be a third of the cost of a pipelined call. */
  #controller: AbortController | undefined;
  #end: ScopeEnd | undefined;
  /** Told when the call is to end. It serves the one try under way in place of the signal. */
  onEnd: ((reason: ScopeEnd) => void) | undefined;
  #deadlineMs = 0;
  #checkMs = 0;
  /** When the next look is due. */
  #checkAtMs = 0;
  #companion: CallScope | undefined;
  /** There was no time left for something that was to be tried. */
  ranOut = false;
  #cancelTimer: (() => void) | undefined;
  readonly #cancelUser: (() => void) | undefined;
  /** Told now and then while the call takes long: its server may stand still. */
  onSlow: (() => void) | undefined;

  constructor(
    clock: Clock,
    readonly timeoutMs: number,
    userSignal: AbortSignal | undefined,
    open: Set<CallScope>,
  ) {
    this.#clock = clock;
    this.#userSignal = userSignal;
    this.#open = open;
    open.add(this);
    this.arm();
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

  /** Milliseconds until the deadline. */
  remainingMs(): number {
    return this.#deadlineMs - this.#clock.monotonicMs();
  }

  /** Whether a try after `delayMs` can be answered yet. One that is cut off would only hide why the call failed. */
  hasTimeFor(delayMs: number): boolean {
    const leastMs = Math.min(LEAST_TRY_MS, this.timeoutMs * LEAST_TRY_SHARE);
    const hasTime = delayMs + leastMs < this.remainingMs();
    this.ranOut ||= !hasTime;
    return hasTime;
  }

  /** Begins the deadline anew: `timeoutMs` from now. @param firstCheckMs from now to the first look */
  arm(firstCheckMs: number = firstCheckOf(this.timeoutMs)): void {
    this.#cancelTimer?.();
    const nowMs = this.#clock.monotonicMs();
    this.#deadlineMs = nowMs + this.timeoutMs;
    this.#checkMs = firstCheckMs;
    this.#wake(this.timeoutMs, nowMs);
  }

  /** Stops the deadline, for as long as it is the caller who takes the time. */
  disarm(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
  }

  /** Settles as `promise` does, or rejects with the {@link ScopeEnd} when that comes first. */
  race<T>(promise: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const onEnd = (): void => reject(this.signal.reason as ScopeEnd);
      if (this.signal.aborted) onEnd();
      else this.signal.addEventListener("abort", onEnd, { once: true });
      promise.then(resolve, reject).finally(() => {
        this.signal.removeEventListener("abort", onEnd);
      });
    });
  }

  /** Resolves after `delayMs`; rejects with the {@link ScopeEnd} when that comes first. */
  async sleep(delayMs: number): Promise<void> {
    let cancel: (() => void) | undefined;
    try {
      await this.race(
        new Promise<void>((resolve) => {
          cancel = this.#clock.schedule(delayMs, resolve);
        }),
      );
    } finally {
      cancel?.();
    }
  }

  /** Ends the call because the client closes. */
  close(): void {
    this.#abort(new ScopeEnd("closed"));
  }

  /** Ends the call because a try beside it got `answer`, which is the cause of the {@link ScopeEnd}. */
  answer(answer: unknown): void {
    this.#abort(new ScopeEnd("answered", { cause: answer }));
  }

  /** Whether another try is under way beside the call. */
  get hasCompanion(): boolean {
    return this.#companion !== undefined && this.#open.has(this.#companion);
  }

  /** A scope that ends with this one at the latest. */
  inner(): CallScope {
    return new CallScope(this.#clock, wholeMs(this.remainingMs()), this.signal, this.#open);
  }

  /** The scope of a try beside the call. */
  openCompanion(): CallScope {
    this.#companion = this.inner();
    this.#companion.arm(this.#checkMs);
    return this.#companion;
  }

  /** The call has settled. */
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

  /** One timer does for the looks and the deadline. */
  #wake(leftMs: number, nowMs = this.#clock.monotonicMs()): void {
    this.#checkAtMs = nowMs + this.#checkMs;
    this.#cancelTimer = this.#clock.schedule(Math.min(leftMs, this.#checkMs), this.#onTimer);
  }

  readonly #onTimer = (): void => {
    const leftMs = this.remainingMs();
    if (leftMs <= 0) {
      this.#abort(new ScopeEnd("timeout"));
      return;
    }
    // Who stood still has neither sent nor read anything meanwhile, so only the next look can tell who is silent.
    const hasStalled = this.#clock.monotonicMs() - this.#checkAtMs > STALL_MS;
    if (!hasStalled) this.#checkMs = Math.min(LONGEST_CHECK_MS, 2 * this.#checkMs);
    this.#wake(leftMs);
    if (!hasStalled) this.onSlow?.();
  };

  readonly #onUserAbort = (): void => {
    const reason: unknown = this.#userSignal?.reason;
    // A scope within another one ends for the same reason.
    const isOuter = reason instanceof ScopeEnd;
    this.#abort(isOuter ? reason : new ScopeEnd("aborted", { cause: reason }));
  };
}

/** What ends a try. */
export type CallEnd = AbortSignal | CallScope;

/** Rounds the time that is left up to a valid timeout, which is a whole number of at least 1. */
export function wholeMs(leftMs: number): number {
  return Math.max(1, Math.ceil(leftMs));
}

export function signalOf(end: CallEnd): AbortSignal {
  return end instanceof CallScope ? end.signal : end;
}

/** A connection of this package, which takes the scope and asks for its signal only if it needs one. */
interface ScopedConnection extends Connection {
  readonly takesScopes: true;
  call<M extends keyof UnaryCalls>(
    method: M,
    request: UnaryCalls[M][0],
    end: CallEnd,
    timeLeftMs: number,
  ): Promise<UnaryCalls[M][1]>;
}

export function takesScopes(connection: Connection): connection is ScopedConnection {
  return "takesScopes" in connection;
}

/** Two thirds of the time are left for a try elsewhere. */
function firstCheckOf(timeoutMs: number): number {
  return Math.min(FIRST_CHECK_MS, Math.max(SOONEST_CHECK_MS, Math.ceil(timeoutMs / 3)));
}

/** Stands in for a callback that is not set, and swallows an error that nobody can act on. */
export function nothing(): void {}
