/**
 * Releases a server-side resource, such as a lock or snapshot, that a call may have acquired although
 * the call timed out, was aborted, or its client was closed.
 *
 * The call itself rejects on time, but a request that was already sent continues in the background.
 * Only its response says what was acquired, and a release that was sent at once could arrive before the
 * request.
 *
 * A request in flight keeps the process alive, but the pauses between requests do not. So once the
 * program has stopped using the client, a cleanup detaches the call's requests, and *drops* each
 * release that is not answered soon. If the process is still running after the next pause, the cleanup
 * continues.
 */

import { onAbort, waitFor } from "@titan/platform";
import { type CallScope, nothing, ScopeEnd } from "../model/call-scope.js";
import { detacherOf } from "../model/detached-requests.js";
import { type ClientErrorCode, isClientError } from "../model/errors.js";
import { type Clock, RpcFailure } from "../model/ports.js";
import type { CallOptions } from "../model/requests.js";
import { isUnsent } from "../model/unsent-requests.js";
import { outcomeOf } from "../transport/failure-mapping.js";

export interface HeldLease {
  /** Fires the signal and deletes what it can in time; the rest expires. Never rejects. */
  giveBack(options: CallOptions): Promise<void>;
}

export interface CleanupDeps {
  readonly clock: Clock;
  readonly holdings: Set<HeldLease>;
  /** The monotonic time at which the program last used the client. */
  readonly usedAtMs: () => number;
}

/** The setting of a client whose requests cannot be detached, but only dropped. */
export interface CleanupSettings {
  /** Whether something else keeps the process alive. The client then counts as in use. */
  readonly staysAlive?: () => boolean;
}

/** What is known about the requests of a call. */
export interface Effect<Answer> {
  /** The latest answer. */
  readonly answer: Answer | undefined;
  /** Whether a request without an answer may have been applied, or may still be. */
  readonly isUncertain: boolean;
}

/** Releases the resource, and resolves to true if there was one. It must be idempotent. */
type Release<Answer> = (effect: Effect<Answer>, options?: CallOptions) => Promise<boolean>;

/** The key under which a call's options carry the `Cleanup` that tracks its requests. */
export const CLEANUP: unique symbol = Symbol("cleanup");

/** Marks the calls that a `Cleanup` makes, which are no sign that the program is still running. */
export const IS_RELEASE: unique symbol = Symbol("release");

export interface CleanupOptions extends CallOptions {
  readonly [IS_RELEASE]?: true;
  readonly [CLEANUP]?: Pick<Cleanup<unknown>, "send"> | undefined;
}

const RETRY_MS = 1_000;
/** How long a late answer, and then a release, keep the process of an unused client alive. */
export const UNUSED_MS = 500;
/**
 * The shortest pause after a dropped release. It outlasts the probes and connection attempts that
 * the release has caused, which also keep the process alive.
 */
const SLOW_RETRY_MS = 3_000;
/**
 * Limits on the retries of one cleanup and on concurrent cleanups. Beyond them, the resource is
 * left to expire.
 */
const MAX_ROUNDS = 10;
const MAX_RUNNING = 16_384;
/** How long after its call has given up a cleanup can still use an answer. */
export const LATE_ANSWER_MS: number = (MAX_ROUNDS - 1) * RETRY_MS;
/** After one of these errors, a release would fail in the same way. */
const PERMANENT: ReadonlySet<ClientErrorCode> = new Set([
  "CLIENT_CLOSED",
  "CLIENT_NOT_FOUND",
  "CLIENT_PERMISSION_DENIED",
]);

/** The number of cleanups that each client runs in the background. */
const running = new WeakMap<CleanupDeps["holdings"], number>();

/** Create one before the call. Afterwards, call `cancel()` if it succeeded, or else `start()`. */
export class Cleanup<Answer> implements HeldLease {
  readonly #deps: CleanupDeps;
  readonly #release: Release<Answer>;
  /** The requests in flight. */
  readonly #requests = new Set<AbortController>();
  #answer: Answer | undefined;
  #hasLostAnswer = false;
  #hasDroppedRequest = false;
  #isClosing = false;
  #wake: () => void = nothing;

  constructor(deps: CleanupDeps, release: Release<Answer>) {
    this.#deps = deps;
    this.#release = release;
    deps.holdings.add(this);
  }

  /** Whether the client is closing. The resource is then released even if the call succeeded. */
  get isClosing(): boolean {
    return this.#isClosing;
  }

  /**
   * Sends one request. The result rejects when `scope` ends, but a request that has already been
   * sent continues in the background.
   */
  async send<T>(scope: CallScope, request: (signal: AbortSignal) => Promise<T>): Promise<T> {
    if (scope.end !== undefined) throw scope.end;
    return scope.race(this.#follow(scope, request));
  }

  cancel(): void {
    if (!this.#isClosing) this.#finish("answered");
  }

  /** @param error why the call has failed */
  start(error?: unknown): void {
    if (isPermanent(error)) this.cancel();
    else if (!this.#isClosing) void this.#run();
  }

  /** Settles as `call` does, and starts the cleanup if it fails. */
  async unlessDone<T>(call: Promise<T>): Promise<T> {
    try {
      const result = await call;
      this.cancel();
      return result;
    } catch (error) {
      this.start(error);
      throw error;
    }
  }

  async giveBack(options: CallOptions): Promise<void> {
    this.#isClosing = true;
    this.#wake();
    if (this.#requests.size > 0) {
      await waitFor(this.#deps.clock, options.timeoutMs ?? RETRY_MS, undefined, (wake) => {
        this.#wake = wake;
      });
    }
    await this.#release(this.#effect, options).catch(nothing);
    this.#finish("closed");
  }

  get #effect(): Effect<Answer> {
    return { answer: this.#answer, isUncertain: this.#hasLostAnswer || this.#requests.size > 0 };
  }

  async #follow<T>(scope: CallScope, request: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const controller = new AbortController();
    this.#requests.add(controller);
    let isWithdrawn = false;
    const stopListening = onAbort(scope.signal, () => {
      isWithdrawn = isUnsent(controller.signal);
      if (isWithdrawn) controller.abort(scope.end);
    });
    try {
      const answer = await request(controller.signal);
      this.#answer = answer as unknown as Answer;
      return answer;
    } catch (error) {
      const isRefused =
        error instanceof RpcFailure && !error.mayBeOfCopy && outcomeOf(error) === "not-applied";
      this.#hasLostAnswer ||= !isRefused && !isWithdrawn;
      throw error;
    } finally {
      stopListening();
      this.#requests.delete(controller);
      if (this.#requests.size === 0) this.#wake();
    }
  }

  async #run(): Promise<void> {
    const { holdings } = this.#deps;
    const others = running.get(holdings) ?? 0;
    if (others < MAX_RUNNING) {
      running.set(holdings, others + 1);
      const cancelDetach = this.#onceUnused(() => this.#detachRequests());
      await this.#releaseWithRetries();
      cancelDetach();
      running.set(holdings, (running.get(holdings) ?? 1) - 1);
    }
    if (!this.#isClosing) this.#finish("timeout");
  }

  /** Also ends the wait for their answers, so that a release is tried before the process exits. */
  #detachRequests(): void {
    if (this.#isClosing || this.#requests.size === 0) return;
    for (const request of this.#requests) {
      const detach = detacherOf(request.signal);
      if (detach === "abort") {
        this.#hasDroppedRequest = true;
        request.abort(new ScopeEnd("timeout"));
      } else {
        detach?.();
      }
    }
    this.#wake();
  }

  async #releaseWithRetries(): Promise<void> {
    let checks = 0;
    let isReleaseDropped = false;
    for (let round = 0; round < MAX_ROUNDS && !this.#isClosing; round += 1) {
      if (round > 0) await this.#pause(this.#retryDelayMs(isReleaseDropped));
      else if (this.#requests.size > 0) await this.#pause(RETRY_MS);
      if (this.#isClosing) return;
      const effect = this.#effect;
      // A dropped request may be applied at any time.
      const hasEnded = this.#requests.size === 0 && !this.#hasDroppedRequest;
      const drop = new AbortController();
      const cancelDrop = this.#onceUnused(() => drop.abort());
      const options: CleanupOptions = { signal: drop.signal, [IS_RELEASE]: true };
      try {
        if ((await this.#release(effect, options)) || !effect.isUncertain) return;
        // A request that has failed may still be on its way between nodes, so it is checked twice.
        if (hasEnded) checks += 1;
        if (checks === 2) return;
      } catch (error) {
        if (isPermanent(error)) return;
      } finally {
        cancelDrop();
      }
      isReleaseDropped = drop.signal.aborted;
    }
  }

  /**
   * The retries of unused clients begin at a multiple of their interval, after at least one interval.
   * Otherwise several cleanups could take turns at keeping the process alive.
   */
  #retryDelayMs(isReleaseDropped: boolean): number {
    if (!isReleaseDropped && this.#untilUnusedMs() > 0) return RETRY_MS;
    const intervalMs = isReleaseDropped ? SLOW_RETRY_MS : RETRY_MS;
    const nowMs = Math.floor(this.#deps.clock.monotonicMs());
    return Math.ceil((nowMs + intervalMs) / intervalMs) * intervalMs - nowMs;
  }

  #untilUnusedMs(): number {
    return Math.ceil(this.#deps.usedAtMs() + UNUSED_MS - this.#deps.clock.monotonicMs());
  }

  /**
   * Calls `callback` once `UNUSED_MS` have passed both since now and since the client's last use.
   * @returns a function that cancels the call
   */
  #onceUnused(callback: () => void): () => void {
    const check = (): void => {
      const leftMs = this.#untilUnusedMs();
      if (leftMs > 0) cancel = this.#scheduleIdle(leftMs, check);
      else callback();
    };
    let cancel = this.#scheduleIdle(UNUSED_MS, check);
    return () => cancel();
  }

  #scheduleIdle(delayMs: number, callback: () => void): () => void {
    const { clock } = this.#deps;
    return clock.scheduleIdle?.(delayMs, callback) ?? clock.schedule(delayMs, callback);
  }

  /** Waits for the next round or the last answer, without keeping the process alive. */
  #pause(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      const cancel = this.#scheduleIdle(delayMs, resolve);
      this.#wake = () => {
        cancel();
        resolve();
      };
    });
  }

  #finish(reason: ScopeEnd["kind"]): void {
    this.#deps.holdings.delete(this);
    for (const request of this.#requests) request.abort(new ScopeEnd(reason));
  }
}

function isPermanent(error: unknown): boolean {
  return isClientError(error) && PERMANENT.has(error.code);
}
