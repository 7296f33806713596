/**
 * Keeps calls from being sent on pooled connections that died while idle. `fetch` does not expose its
 * pool, so the only way to remove a dead connection is to send a request on it that fails or is
 * aborted. A *probe* is a harmless request for that purpose. A *sweep* sends probes in growing rounds
 * until one is answered.
 */

import { onAbort, throwIfAborted, within } from "@titan/platform";
import { type Clock, RpcFailure } from "../model/ports.js";
import { connectionLost } from "../transport/failure-mapping.js";
import { isNetworkFailure, isSilence } from "./failures.js";
import type { ResolvedFetchOptions } from "./fetch-options.js";

/** A connection is trusted for this long after an answer, as in the gRPC client. */
const TRUST_MS = 1_000;
/** A request is late after this time, or after up to twice as long on a slow network. */
const LATE_MS = 300;
/** While nothing answers, sweeps are this far apart. */
const SWEEP_INTERVAL_MS = 10_000;
/** The number of probes in each round. Browsers and Workers open only six connections. */
const ROUNDS = { pool: [1, 8, 16, 32, 64], six: [1, 6, 6], single: [1, 1, 1] } as const;

export class Liveness {
  /** Whether the last request that ended got no answer from a node. */
  isInDoubt = false;
  readonly #options: ResolvedFetchOptions;
  readonly #clock: Clock;
  readonly #interruptible = new Set<AbortController>();
  /**
   * Whether a sweep may abort running calls. Slow calls can look like dead connections, so after
   * one interruption, all calls must end before the next.
   */
  #mayInterrupt = true;
  #heardAtMs: number | undefined;
  /** This field and the next two are reset by each answer. */
  #waitingSinceMs: number | undefined;
  #networkFailures = 0;
  #sweptAtMs = -Infinity;
  #lateMs = LATE_MS;

  constructor(options: ResolvedFetchOptions, clock: Clock) {
    this.#options = options;
    this.#clock = clock;
  }

  /**
   * Whether the connections may have been idle. That includes a new client on the global `fetch`,
   * whose idle connections it inherits.
   */
  get isIdle(): boolean {
    if (this.#heardAtMs === undefined) return this.#options.fetch === undefined;
    return this.#clock.monotonicMs() - this.#heardAtMs >= TRUST_MS;
  }

  /**
   * Whether requests seem to be hitting dead connections. It is false for a while after a sweep
   * that did not help.
   */
  get needsSweep(): boolean {
    if (this.#waitingSinceMs === undefined) return false;
    const sinceSweepMs = this.#clock.monotonicMs() - this.#sweptAtMs;
    if (sinceSweepMs > 5 * this.#lateMs && sinceSweepMs < SWEEP_INTERVAL_MS) return false;
    if (this.#networkFailures > 1) return true;
    return !this.isInDoubt && this.#clock.monotonicMs() - this.#waitingSinceMs > this.#lateMs;
  }

  sent(): void {
    this.#waitingSinceMs ??= this.#clock.monotonicMs();
  }

  heard(): void {
    this.#heardAtMs = this.#clock.monotonicMs();
    this.#waitingSinceMs = undefined;
    this.#networkFailures = 0;
    this.#sweptAtMs = -Infinity;
    this.isInDoubt = false;
  }

  failed(failure: RpcFailure): void {
    if (!isSilence(failure)) return this.heard();
    this.isInDoubt = true;
    if (isNetworkFailure(failure)) this.#networkFailures += 1;
  }

  /**
   * Runs a request that is safe to retry. In a browser, a sweep may abort it to free its connection
   * for probes.
   */
  async interruptibly<T>(
    signal: AbortSignal,
    send: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const { isBrowser, retry } = this.#options;
    if (!isBrowser || retry.maxAttempts !== Infinity || retry.budget === 0) return send(signal);
    const stop = new AbortController();
    const unlisten = onAbort(signal, () => stop.abort(signal.reason));
    this.#interruptible.add(stop);
    try {
      const answer = await send(stop.signal);
      this.#mayInterrupt ||= this.#interruptible.size === 1;
      return answer;
    } finally {
      this.#interruptible.delete(stop);
      unlisten();
    }
  }

  /**
   * Probes until a node answers. One call sweeps the pool with many probes, the others send few.
   * @param isBusy whether a large transfer may be what delays the probes
   * @returns the failure if none does; "late" if the probes got no response at all
   */
  async check(
    probe: (signal: AbortSignal) => Promise<unknown>,
    signal: AbortSignal,
    isBusy: () => boolean,
  ): Promise<RpcFailure | "late" | undefined> {
    const nowMs = this.#clock.monotonicMs();
    const sweeps = nowMs - this.#sweptAtMs >= SWEEP_INTERVAL_MS && !isBusy();
    if (sweeps) this.#sweptAtMs = nowMs;
    const hasSix = this.#options.isBrowser || this.#options.isolatesCalls === true;
    const many = hasSix ? ROUNDS.six : ROUNDS.pool;
    const stops: AbortController[] = [];
    const stopAll = (): void => stops.forEach((stop) => stop.abort());
    const unlisten = onAbort(signal, stopAll);
    const send = async (): Promise<undefined> => {
      const stop = new AbortController();
      const isFirst = stops.push(stop) === 1;
      const sentAtMs = this.#clock.monotonicMs();
      await probe(stop.signal).catch((error: unknown) => {
        if (!(error instanceof RpcFailure) || isSilence(error)) throw error;
      });
      // An abort could close the connection that has just proved to work.
      stops.splice(stops.indexOf(stop), 1);
      // Only the first probe is timed, since the later ones delay each other.
      if (!isFirst) return;
      const tookMs = this.#clock.monotonicMs() - sentAtMs;
      this.#lateMs = Math.max(LATE_MS, Math.min(2 * LATE_MS, 2 * tookMs));
    };
    try {
      const probes: Promise<undefined>[] = [];
      let failure: RpcFailure | undefined;
      const rounds = sweeps ? many : ROUNDS.single;
      for (const [round, count] of rounds.entries()) {
        throwIfAborted(signal);
        if (round === 2 && hasSix) {
          stopAll();
          if (sweeps && !isBusy()) this.#interrupt();
        }
        probes.push(...Array.from({ length: count }, send));
        const ended = Promise.any(probes).then(
          () => "answered" as const,
          ({ errors }: AggregateError) => errors.at(-1) as RpcFailure,
        );
        const waitMs = this.#lateMs + (round === rounds.length - 1 ? TRUST_MS : 0);
        const result = await within(this.#clock, waitMs, ended);
        throwIfAborted(signal);
        if (result === "answered") return undefined;
        failure = result;
        if (failure !== undefined && !(sweeps && isNetworkFailure(failure))) break;
      }
      return failure ?? "late";
    } finally {
      unlisten();
      stopAll();
    }
  }

  #interrupt(): void {
    if (!this.#mayInterrupt) return;
    this.#mayInterrupt = this.#interruptible.size === 0;
    for (const stop of this.#interruptible) stop.abort(connectionLost("the connection is silent"));
  }
}
