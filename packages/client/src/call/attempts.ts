/**
 * The tries of one call: where the next one goes, whether there is one, and with what error it ends.
 *
 *     route() ──connection──▶ send ──failure──▶ recover() ──▶ route() …
 *        │                                         │
 *        └── throws ClientError                    └── throws ClientError
 *
 * Invariants: what may pass by itself is tried again until the deadline, or `maxAttempts` times where the user set that; a
 * retry of a call that reached a server takes a token of the budget; a write whose outcome is unknown is sent again only
 * when the caller said so; once any try of a write had an unknown outcome, the error of the call says "unknown".
 */
import { reasonOf } from "@titan/platform";
import {
  abortedError,
  ClientError,
  type ClientErrorInit,
  closedError,
  type Outcome,
} from "../errors.js";
import { type Clock, type Logger, type Random, RpcFailure } from "../ports.js";
import { ConnectFailure, type EndpointPool, type Route } from "../routing/endpoint-pool.js";
import type { LeaderRoutes } from "../routing/leader-routes.js";
import { equalJitterMs, fullJitterMs, type RetryBudget } from "./backoff.js";
import type { CallScope } from "./call-scope.js";
import { type CallNature, judge, toClientError } from "./failure-mapping.js";

/** A server is silent when it says nothing for so many milliseconds, or this share of the call's time if that is less. */
const SILENT_MS = 500;
const SILENT_SHARE = 0.25;

/** What all calls of a client share. */
export interface CallContext {
  readonly clock: Clock;
  readonly random: Random;
  readonly pool: EndpointPool;
  readonly routes: LeaderRoutes;
  readonly budget: RetryBudget;
  readonly logger: Logger;
  readonly retry: { readonly maxAttempts: number; readonly baseMs: number; readonly maxMs: number };
}

/** Where a call is to be made; anywhere without either. */
export interface Destination {
  /** Address of the only endpoint that will do; it is tried once. */
  readonly target?: string | undefined;
  /** The leader of this key's shard does it best. */
  readonly key?: Uint8Array | undefined;
  /** Addresses that are silent: any other one will do better. */
  readonly besides?: readonly string[];
  /** Tries at most, for who goes on by itself after a failure. */
  readonly maxAttempts?: number;
}

export class Attempts {
  readonly #context: CallContext;
  readonly #scope: CallScope;
  readonly #nature: CallNature;
  readonly #destination: Destination;
  #count = 0;
  #last: ClientError | undefined;
  #uncertain = false;
  #sentAtMs = 0;
  #lastEndpoint: string | undefined;
  /** Where the try that is under way was sent; undefined when there is none. */
  #underWay: Route | undefined;

  constructor(
    context: CallContext,
    scope: CallScope,
    nature: CallNature,
    destination: Destination = {},
  ) {
    this.#context = context;
    this.#scope = scope;
    this.#nature = nature;
    this.#destination = destination;
  }

  get #maxAttempts(): number {
    const { maxAttempts } = this.#context.retry;
    return Math.min(maxAttempts, this.#destination.maxAttempts ?? maxAttempts);
  }

  /** Where to send the next try. Must be followed by sending it. */
  route(): Route | Promise<Route> {
    const { target, key, besides } = this.#destination;
    const route = target === undefined ? this.#context.routes.current(key, besides) : undefined;
    if (route === undefined) return this.#connect();
    this.#begin(route);
    return route;
  }

  /** The try on `route` succeeded. */
  succeeded(route: Route): void {
    route.link.heard();
    this.#context.budget.refill();
    this.#context.routes.succeeded(route);
  }

  /** From now on the server at the end of `route` is to say something. */
  awaits({ link }: Route): void {
    this.#sentAtMs = this.#context.clock.monotonicMs();
    link.asked(this.#sentAtMs);
  }

  /** The tries so far got somewhere: what follows counts anew. */
  restart(): void {
    this.#count = 0;
    this.#last = undefined;
  }

  /** The try on `route` failed with `error`: resolves when it is time for the next one, or throws. */
  async recover(error: unknown, route: Route): Promise<void> {
    const scope = this.#scope;
    const context = this.#context;
    const endpoint = route.link.endpoint.address;
    this.#underWay = undefined;
    if (scope.end !== undefined) {
      if (scope.end.kind === "timeout" && this.#metSilence(route)) {
        this.#dropConnection(route, "silent until the deadline of a call");
      }
      throw this.ended("sent", endpoint);
    }
    if (!(error instanceof RpcFailure)) throw this.#defect(error, endpoint);

    const verdict = judge(error, this.#nature);
    if (verdict.endpoint === "broken") route.link.broke(route.connection, error.message);
    else route.link.heard();
    if (verdict.endpoint !== "fine") {
      context.pool.turnFrom(route.link);
      if (verdict.endpoint === "broken") context.routes.failed(route);
      else context.routes.turnedAway(this.#destination.key);
    }
    const outcome = this.#outcomeWith(verdict.outcome);
    this.#last = toClientError(error, { ...verdict, outcome }, { endpoint, attempts: this.#count });
    if (!verdict.retry || this.#count >= this.#maxAttempts) throw this.#last;

    const jitterMs = fullJitterMs(context.random, this.#count, context.retry);
    const delayMs = Math.max(error.retryAfterMs ?? 0, jitterMs);
    if (!scope.hasTimeFor(delayMs)) throw this.#last;
    await this.#takeToken(this.#last);
    const { code, message, attempts } = this.#last;
    context.logger({ level: "debug", event: "retry", message, endpoint, code, attempts, delayMs });
    if (delayMs > 0) await this.#wait(delayMs);
  }

  /**
   * Gives up on the server of the try that is under way, when that was sent a while ago and nothing was heard since.
   * @returns whether the call is to be made elsewhere, beside the try, which may be answered yet
   */
  leaveSilent(): boolean {
    const { clock, budget, pool } = this.#context;
    const route = this.#underWay;
    if (route === undefined || route.link.heardAtMs > this.#sentAtMs) return false;
    const silentMs = clock.monotonicMs() - this.#sentAtMs;
    if (silentMs < Math.min(SILENT_MS, SILENT_SHARE * this.#scope.timeoutMs)) return false;
    if (route.connection.isAnswering?.() === true) return false;
    if (this.#count >= this.#maxAttempts || !budget.take()) return false;
    // The try may be applied yet, whatever comes of the next one.
    this.#uncertain ||= this.#nature.writes;
    // Where another one is at hand it is enough to go there; this one is asked again now and then.
    if (pool.besides(route.link.endpoint.address) === undefined) {
      this.#dropConnection(route, `silent for ${Math.round(silentMs)} ms`);
    }
    return true;
  }

  /** Finds out anew whether there is a server at the end of `route`: it may be gone without a word. */
  #dropConnection(route: Route, problem: string): void {
    route.link.broke(route.connection, problem);
    this.#context.routes.failed(route);
  }

  /** @throws `error` when the budget allows no retry, and will not in time */
  async #takeToken(error: ClientError): Promise<void> {
    const { budget, random, retry } = this.#context;
    while (!budget.take()) {
      const pauseMs = equalJitterMs(random, this.#count, retry);
      if (!budget.isRenewed || !this.#scope.hasTimeFor(pauseMs)) throw error;
      await this.#wait(pauseMs);
    }
  }

  /** Whether two tries may be under way at once, wherever they are made. */
  get mayOverlap(): boolean {
    return this.#nature.mayOverlap === true && this.#destination.target === undefined;
  }

  /** Tries of the same call beside the one that is under way, within another scope. */
  beside(scope: CallScope): Attempts {
    const { besides = [] } = this.#destination;
    const silent = this.#lastEndpoint === undefined ? besides : [...besides, this.#lastEndpoint];
    const destination = { ...this.#destination, besides: silent };
    return new Attempts(this.#context, scope, this.#nature, destination);
  }

  /** How often it was tried. */
  get tries(): number {
    return this.#count;
  }

  /** Address of the endpoint of the last try, if there was one. */
  get endpoint(): string | undefined {
    return this.#lastEndpoint;
  }

  /** The error of a call that ended from this side while it was waiting for something. */
  ended(
    phase: "queued" | "connecting" | "opening" | "pausing" | "sent",
    endpoint?: string,
  ): ClientError {
    const { end } = this.#scope;
    const sent = phase === "sent" && this.#nature.writes;
    const outcome = this.#outcomeWith(sent ? "unknown" : "not-applied");
    const init = { outcome, endpoint, attempts: this.#count, cause: end?.cause ?? this.#last };
    if (end?.kind === "closed") return closedError(init);
    return end?.kind === "aborted" ? abortedError(init) : this.#timedOut(phase, init);
  }

  #timedOut(phase: string, init: Omit<ClientErrorInit, "code" | "message">): ClientError {
    const within = `within ${this.#scope.timeoutMs} ms`;
    if (phase === "sent") {
      const before = this.#last === undefined ? "" : `; the try before: ${this.#last.message}`;
      const message = `${init.endpoint ?? "the server"} did not answer ${within}${before}`;
      const { reason, metadata } = this.#last ?? {};
      const why = { reason, ...(metadata && { metadata }) };
      return new ClientError({ ...init, ...why, code: "CLIENT_TIMEOUT", message });
    }
    const why = this.#context.pool.problemSuffix();
    if (phase === "queued") {
      const message = `no turn ${within}: too many calls at once${why}`;
      return new ClientError({ ...init, code: "CLIENT_TIMEOUT", message });
    }
    if (this.#last !== undefined) return this.#last;
    const missing = phase === "opening" ? "no session for the write" : "no connection";
    const message = `${missing} ${within}${why}`;
    return new ClientError({ ...init, code: "CLIENT_UNAVAILABLE", message });
  }

  /**
   * Whether nothing was heard from the server for most of the call's time. A call that stood in line until
   * shortly before its deadline says nothing about the server.
   */
  #metSilence({ link }: Route): boolean {
    const sentForMs = this.#context.clock.monotonicMs() - this.#sentAtMs;
    return link.heardAtMs < this.#sentAtMs && 2 * sentForMs >= this.#scope.timeoutMs;
  }

  #begin(route: Route): void {
    this.#count += 1;
    this.#underWay = route;
    this.#lastEndpoint = route.link.endpoint.address;
    this.awaits(route);
  }

  async #connect(): Promise<Route> {
    const { pool } = this.#context;
    const { target } = this.#destination;
    for (;;) {
      try {
        const toTarget = target === undefined ? undefined : pool.routeTo(target);
        const route = await this.#scope.race(toTarget ?? pool.connect());
        this.#begin(route);
        return route;
      } catch (error) {
        if (this.#scope.end !== undefined) throw this.ended("connecting");
        this.#count += 1;
        this.#last = this.#unconnected(error);
        // The pool spaces its attempts, and all calls share them: no wait and no token here.
        const mayRetry = target === undefined && this.#count < this.#maxAttempts;
        if (!mayRetry || pool.isClosed || pool.isElsewhere) throw this.#last;
      }
    }
  }

  #unconnected(cause: unknown): ClientError {
    const outcome = this.#outcomeWith("not-applied");
    const init = { outcome, endpoint: this.#destination.target, attempts: this.#count, cause };
    if (cause instanceof ConnectFailure && cause.wrongCluster !== undefined) {
      return cause.wrongCluster.toClientError(init);
    }
    return new ClientError({ ...init, code: "CLIENT_UNAVAILABLE", message: reasonOf(cause) });
  }

  async #wait(delayMs: number): Promise<void> {
    try {
      await this.#scope.sleep(delayMs);
    } catch {
      throw this.ended("pausing");
    }
  }

  #outcomeWith(outcome: Outcome): Outcome {
    this.#uncertain ||= outcome === "unknown";
    return this.#uncertain ? "unknown" : "not-applied";
  }

  /** The transport threw something that it should not. */
  #defect(cause: unknown, endpoint: string): ClientError {
    return new ClientError({
      code: "CLIENT_INTERNAL",
      outcome: this.#outcomeWith(this.#nature.writes ? "unknown" : "not-applied"),
      message: `${endpoint}: ${reasonOf(cause)}`,
      endpoint,
      attempts: this.#count,
      cause,
    });
  }
}
