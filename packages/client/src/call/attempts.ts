/**
 * Decides where each try of a call goes, whether there is another, and what error ends the call.
 *
 * - Temporary failures are retried until the deadline, or `maxAttempts` times.
 * - A retry of a call that reached a server takes a token from the retry budget.
 * - A write whose outcome is unknown is sent again only if its retry policy allows that.
 * - Once any try of a write had an unknown outcome, so has the error of the call.
 *
 * A *try* is one request to one node, over a *route*: an endpoint with its open connection. A *copy* is
 * a hedged try that runs in parallel with a slow one. The call's *scope* holds its deadline and abort
 * signal. A node is *fit* if it answers health probes and is in contact with its cluster.
 */
import { equalJitterMs, fullJitterMs, reasonOf } from "@titan/platform";
import { Consistency, type GetRequest } from "@titan/proto";
import type { CallScope } from "../model/call-scope.js";
import {
  abortedError,
  ClientError,
  type ClientErrorInit,
  closedError,
  type Outcome,
} from "../model/errors.js";
import { type Clock, type Logger, type Random, RpcFailure } from "../model/ports.js";
import { ConnectFailure, type EndpointPool, type Route } from "../routing/endpoint-pool.js";
import type { LeaderRoutes } from "../routing/leader-routes.js";
import { classifyFailure, type RetryPolicy, toClientError } from "../transport/failure-mapping.js";
import type { RetryBudget } from "./backoff.js";

/** A server counts as silent after this time or this share of the timeout, whichever is less. */
const SILENT_MS = 500;
const SILENT_SHARE = 0.25;
/**
 * Nothing shows how far an upload has come, and a probe waits behind it. So its bytes count as moving for
 * a second per this many, which suffices at 256 kbit/s.
 */
const UPLOAD_BYTES_PER_SECOND = 32 * 1024;
/** A node that has not been heard for this long is probed before it gets a call. */
const TRUST_MS = 1_000;
/**
 * A shorter limit for quorum writes that cannot be resent elsewhere, since no election would unblock
 * them.
 */
const QUORUM_TRUST_MS = 250;
/** A try waits for the probes of at most this many nodes. */
const MAX_CHECKS = 4;
/** How many parallel tries through a load balancer may themselves be repeated without a longer wait. */
const PROMPT_COPIES = 3;
/** A try is *overdue* after this time without an answer, once only this share of the timeout is left. */
const OVERDUE_MS = 15_000;
const OVERDUE_SHARE = 0.25;

/** What all calls of a client share. */
export interface CallContext {
  readonly clock: Clock;
  readonly random: Random;
  readonly pool: EndpointPool;
  readonly routes: LeaderRoutes;
  readonly budget: RetryBudget;
  readonly logger: Logger;
  readonly retry: {
    readonly maxAttempts: number;
    readonly countsRateLimited?: boolean | undefined;
    readonly limitsUnknown?: boolean | undefined;
    readonly baseMs: number;
    readonly maxMs: number;
  };
}

/** Where a call should go. Without a target or a key, any endpoint will do. */
export interface Destination {
  /** The only address that may take the call. Connecting to it is tried once. */
  readonly target?: string | undefined;
  /** The call prefers the leader of this key's shard. */
  readonly key?: Uint8Array | undefined;
  /** The key is in a quorum keyspace, so any of its replicas will do. */
  readonly isQuorum?: boolean;
  /** Set for a read that any replica serves without its peers. */
  readonly stale?: { readonly key: Uint8Array | undefined } | undefined;
  /** The call goes here if this address is connected and fit, until a try fails. */
  readonly prefers?: string | undefined;
  /** These addresses were silent, so any other is preferred. */
  readonly besides?: readonly string[];
  /** A lower limit on tries, for a caller that does its own retrying. */
  readonly maxAttempts?: number;
}

/** The `stale` of a request's destination. A read with a bound on its age may need the leader. */
export function staleReadOf({
  key,
  read,
}: Partial<Pick<GetRequest, "key" | "read">>): Destination["stale"] {
  const isBounded = read !== undefined && (read.maxStalenessMs > 0 || read.atLeast.length > 0);
  return read?.consistency === Consistency.STALE && !isBounded ? { key } : undefined;
}

export class Attempts {
  readonly #context: CallContext;
  #scope: CallScope;
  readonly #policy: RetryPolicy;
  readonly #destination: Destination;
  #count = 0;
  /** The tries that do not count toward the limit. */
  #uncounted = 0;
  #last: ClientError | undefined;
  #uncertain = false;
  /** The number of parallel tries of a write that may have been applied. */
  #copies = 0;
  #prefers: string | undefined;
  #sentAtMs = 0;
  #lastEndpoint: string | undefined;
  /** Where the try that is in flight was sent; undefined when there is none. */
  #inFlight: Route | undefined;
  /** Whether {@link leaveSilent} has abandoned the latest try. */
  #hasLeft = false;

  constructor(
    context: CallContext,
    scope: CallScope,
    policy: RetryPolicy,
    destination: Destination = {},
  ) {
    this.#context = context;
    this.#scope = scope;
    this.#policy = policy;
    this.#destination = destination;
    this.#prefers = destination.prefers;
  }

  get #maxAttempts(): number {
    const { maxAttempts, limitsUnknown = true } = this.#context.retry;
    const isInDoubt = this.mayOverlap && (this.#uncertain || this.#copies > 0);
    const limit = isInDoubt && !limitsUnknown ? Infinity : maxAttempts + this.#uncounted;
    return Math.min(limit, this.#destination.maxAttempts ?? Infinity);
  }

  /** Chooses where the next try goes and counts it, so the caller must then send it. */
  route(): Route | Promise<Route> {
    const route = this.#choose();
    if (route === undefined) return this.#find(undefined);
    if (this.#isInDoubt(route)) {
      // A read that can be hedged does not wait for the probe. It is sent elsewhere if the probe is
      // late.
      const canMove = !this.#policy.writes && this.#scope.onSlow !== undefined;
      if (!canMove || route.link.health !== "fit") return this.#find(route);
      void this.#context.routes.health.check(route);
    }
    this.#begin(route);
    return route;
  }

  /** As {@link route}, but undefined if the try would have to wait for a connection or a probe. */
  routeAtOnce(): Route | undefined {
    const route = this.#choose();
    if (route === undefined || this.#isInDoubt(route)) return undefined;
    this.#begin(route);
    return route;
  }

  /** Moves the call to its own scope, after a first try in a scope shared with other calls. */
  moveTo(scope: CallScope): void {
    this.#scope = scope;
  }

  succeeded(route: Route): void {
    route.link.heard();
    this.#context.budget.refill();
    this.#context.routes.succeeded(route);
    if (!this.isQuorum) return;
    this.#context.routes.replicas.answered(route, route.link.heardAtMs - this.#sentAtMs);
  }

  /** Starts timing how long the server on this route takes to answer. */
  awaits({ link }: Route): void {
    this.#sentAtMs = this.#context.clock.monotonicMs();
    link.asked(this.#sentAtMs);
  }

  /** Counts a write with an ID that is sent on a route, or with negative `bytes`, that has ended. */
  uploads({ link }: Route, bytes: number): void {
    link.uploadBytes += bytes;
  }

  /** Resets the count of tries and the last error, after the call has made progress. */
  restart(): void {
    this.#count = 0;
    this.#uncounted = 0;
    this.#last = undefined;
  }

  /** Handles a failed try. Resolves when the next one is due, or throws the call's error. */
  async recover(error: unknown, route: Route): Promise<void> {
    const scope = this.#scope;
    const context = this.#context;
    const endpoint = route.link.endpoint.address;
    this.#inFlight = undefined;
    this.#prefers = undefined;
    if (scope.end !== undefined) {
      if (scope.end.kind === "timeout" && this.#metSilence(route)) {
        const problem = "no response before the deadline of a call";
        if (!this.#dropUnlessBusy(route, problem)) this.#dropConnection(route, problem);
      }
      if (scope.end.kind === "timeout" && this.#destination.target === undefined)
        context.routes.timedOut(route);
      throw this.ended("sent", endpoint);
    }
    if (!(error instanceof RpcFailure)) throw this.#defect(error, endpoint);

    const verdict = classifyFailure(error, this.#policy);
    // A scan cancels a try that it abandons, and that failure does not mean that the connection is
    // broken.
    const mayBeCancelled = this.#hasLeft && error.info === undefined && route.connection.isUp();
    if (verdict.endpoint !== "broken") route.link.heard();
    else if (!mayBeCancelled || !this.#dropUnlessBusy(route, error.message))
      this.#dropConnection(route, error.message);
    if (verdict.endpoint !== "fine") {
      context.pool.turnFrom(route.link);
      context.routes.skipScanTurn(endpoint);
    }
    if (verdict.endpoint === "elsewhere") {
      if (this.isQuorum) context.routes.replicas.avoid(route, route.link.heardAtMs);
      else context.routes.turnedAway(this.#destination.key);
      if (this.#destination.target === undefined) context.routes.refused(route);
    }
    const outcome = this.#outcomeWith(verdict.outcome);
    this.#last = toClientError(error, { ...verdict, outcome }, { endpoint, attempts: this.#count });
    const isThrottled = this.#last.reason === "RATE_LIMITED";
    if (isThrottled && context.retry.countsRateLimited === false) this.#uncounted += 1;
    if (!verdict.retry || this.#count >= this.#maxAttempts) throw this.#last;

    const jitterMs = fullJitterMs(context.random, this.#count, context.retry);
    const delayMs = Math.max(error.retryAfterMs ?? 0, jitterMs);
    if (isThrottled) scope.onThrottled();
    if (!scope.hasTimeFor(delayMs)) throw this.#last;
    if (isThrottled) scope.slot?.pause();
    await this.#takeToken(this.#last, isThrottled);
    const { code, message, attempts } = this.#last;
    context.logger({ level: "debug", event: "retry", message, endpoint, code, attempts, delayMs });
    if (delayMs > 0) await this.#wait(delayMs);
    if (isThrottled) await this.#regainSlot();
  }

  async #regainSlot(): Promise<void> {
    try {
      await this.#scope.slot?.acquire(this.#scope);
    } catch {
      throw this.ended("pausing");
    }
  }

  /**
   * Returns another node to which a read may be hedged now. That adds load, so it takes a retry
   * token.
   */
  takeHedge(): string | undefined {
    const { pool, budget } = this.#context;
    const target = this.#policy.writes ? undefined : pool.besides(this.#lastEndpoint);
    return target && this.#scope.remainingMs() >= 1 && budget.take() ? target : undefined;
  }

  /**
   * Gives up on the current try's server if it has been silent for too long.
   * @returns whether to try elsewhere too, while the current try may still be answered
   */
  leaveSilent(): boolean {
    const { clock, budget, pool } = this.#context;
    const route = this.#inFlight;
    if (route === undefined) return false;
    const silentMs = clock.monotonicMs() - this.#sentAtMs;
    if (!this.isOnUnfitNode) {
      // Behind a load balancer, other calls may have been answered by other nodes.
      if (!route.link.isBalanced && route.link.heardAtMs > this.#sentAtMs) return false;
      if (silentMs < Math.min(SILENT_MS, SILENT_SHARE * this.#scope.timeoutMs)) return false;
      if (route.connection.isAnswering?.() === true) return false;
    }
    if (this.#count >= this.#maxAttempts) return false;
    // If there is another endpoint to use, this connection stays open and is probed periodically.
    const isOnlyEndpoint = pool.besides(route.link.endpoint.address) === undefined;
    const problem = `no response for ${Math.round(silentMs)} ms`;
    if (isOnlyEndpoint && this.#dropUnlessBusy(route, problem)) return false;
    if (this.#mayBeUploading(route) || !budget.take()) return false;
    // Either try may be applied, until both have been refused.
    this.#copies += Number(this.#policy.writes);
    if (isOnlyEndpoint) this.#dropConnection(route, problem);
    this.#hasLeft = true;
    return true;
  }

  /**
   * Whether this write may still be on its way, so that a copy would only compete with it for the link.
   * Only the other nodes can then tell that its node has failed, so one of them is asked.
   */
  #mayBeUploading({ link }: Route): boolean {
    const { clock, routes } = this.#context;
    const allowedMs = 1_000 * Math.floor(link.uploadBytes / UPLOAD_BYTES_PER_SECOND);
    const sinceMs = link.isBalanced ? this.#sentAtMs : Math.max(this.#sentAtMs, link.heardAtMs);
    const waitedMs = clock.monotonicMs() - sinceMs;
    if (!this.#policy.writes || waitedMs >= allowedMs || routes.health.hasFailed(link))
      return false;
    if (!link.isBalanced) routes.health.askAbout(link);
    this.#scope.checkWithin(SILENT_MS);
    return true;
  }

  /**
   * As {@link leaveSilent}, but much sooner, since another replica can take over at once. Later
   * calls avoid the slow node even if this one has to wait for it.
   */
  leaveSlowReplica(): boolean {
    const { clock, budget, pool, routes } = this.#context;
    const route = this.#inFlight;
    const nowMs = clock.monotonicMs();
    // The call may have spent most of its time in the queue.
    if (route === undefined || nowMs - this.#sentAtMs < routes.replicas.slowMs / 2) return false;
    if (route.connection.isAnswering?.() === true) return false;
    routes.replicas.avoid(route, nowMs);
    if (!this.mayOverlap) return false;
    const tried = [route.link.endpoint.address, ...(this.#destination.besides ?? [])];
    const hasOther = pool.all().some(({ link }) => !tried.includes(link.endpoint.address));
    if (!hasOther) return this.leaveSilent();
    if (this.#count >= this.#maxAttempts || !budget.take()) return false;
    this.#uncertain ||= this.#policy.writes;
    return true;
  }

  /**
   * Finds an overdue try whose connection has been dropped. Behind an upload, neither a probe nor
   * the keepalive can tell a lost connection from a slow one, so the try continues.
   * @returns whether to send a copy on another connection
   */
  leaveOverdue(): boolean {
    const route = this.#inFlight;
    if (route === undefined || route.link.isBalanced || !this.mayOverlap) return false;
    if (route.connection.isAnswering?.() === true) return false;
    const scope = this.#scope;
    const nowMs = this.#context.clock.monotonicMs();
    const isUp = route.connection.isUp();
    const { heardAtMs } = route.link;
    // `leaveSilent` probes no server that has answered another call since this try began.
    if (isUp && heardAtMs > this.#sentAtMs && nowMs - heardAtMs >= OVERDUE_MS / 3)
      this.#dropUnlessBusy(route, `no response for ${Math.round(nowMs - heardAtMs)} ms`);
    const overdueInMs = Math.max(
      this.#sentAtMs + OVERDUE_MS - nowMs,
      scope.remainingMs() - OVERDUE_SHARE * scope.timeoutMs,
    );
    if (overdueInMs > 0) scope.checkWithin(overdueInMs);
    if (overdueInMs > 0 || isUp) return false;
    if (this.#count >= this.#maxAttempts || !this.#context.budget.take()) return false;
    this.#copies += Number(this.#policy.writes);
    return true;
  }

  /** Whether the current try's node has failed, and a fit one could take the call. */
  get isOnUnfitNode(): boolean {
    const health = this.#inFlight?.link.health ?? "fit";
    return health !== "fit" && this.#context.pool.hasFitRoute;
  }

  get isQuorum(): boolean {
    return this.#destination.isQuorum === true;
  }

  /** Forces a new connection, since the server may have vanished without closing this one. */
  #dropConnection(route: Route, problem: string): void {
    route.link.broke(route.connection, problem);
    this.#context.routes.failed(route);
  }

  /**
   * Probes the server, and drops the connection only if it is dead. Silence alone proves nothing,
   * since all calls may be waiting for locks or have short timeouts.
   * @returns false if no probe was sent
   */
  #dropUnlessBusy(route: Route, problem: string): boolean {
    if (route.link.isBalanced) return false;
    void this.#context.routes.health.isAlive(route).then((isAlive) => {
      if (!isAlive) this.#dropConnection(route, problem);
    });
    return true;
  }

  /** Waits for a token of the retry budget. @throws `error` if none will come in time */
  async #takeToken(error: ClientError, isThrottled: boolean): Promise<void> {
    const { budget, random, retry } = this.#context;
    while (!budget.take(isThrottled)) {
      if (isThrottled) this.#scope.onThrottled();
      const pauseMs = equalJitterMs(random, this.#count, retry);
      if (!budget.isRenewed || !this.#scope.hasTimeFor(pauseMs)) throw error;
      await this.#wait(pauseMs);
    }
  }

  /** Whether two tries may be in flight at once, on different endpoints. */
  get mayOverlap(): boolean {
    return this.#policy.mayOverlap === true && this.#destination.target === undefined;
  }

  /** Makes the attempts for a parallel try, which avoids the silent endpoints. */
  beside(scope: CallScope, target?: string): Attempts {
    // Choosing a route would also move later calls away from a node that may be fine.
    if (target !== undefined) return new Attempts(this.#context, scope, this.#policy, { target });
    const { besides = [] } = this.#destination;
    const silent = this.#lastEndpoint === undefined ? besides : [...besides, this.#lastEndpoint];
    const destination = { ...this.#destination, besides: silent };
    return new Attempts(this.#context, scope, this.#policy, destination);
  }

  /**
   * Whether the next parallel try should wait longer. The first few through a load balancer do not,
   * since it may have picked the silent node again.
   */
  get backsOff(): boolean {
    const earlierCopies = this.#destination.besides?.length ?? 0;
    return this.#inFlight?.link.isBalanced !== true || earlierCopies >= PROMPT_COPIES;
  }

  /** Whether the outcome is unknown only because a parallel try may have been applied. */
  get dependsOnCopy(): boolean {
    return !this.#uncertain && this.#copies > 0;
  }

  copyWasRefused(): void {
    if (this.#copies > 0) this.#copies -= 1;
  }

  get tries(): number {
    return this.#count;
  }

  /** Makes the error of a call that timed out, was aborted or was closed in this phase. */
  ended(
    phase: "queued" | "connecting" | "opening" | "pausing" | "sent",
    endpoint?: string,
  ): ClientError {
    const { end } = this.#scope;
    const sent = phase === "sent" && this.#policy.writes;
    const outcome = this.#outcomeWith(sent ? "unknown" : "not-applied");
    const init = { outcome, endpoint, attempts: this.#count, cause: end?.cause ?? this.#last };
    if (end?.kind === "closed") return closedError(init);
    return end?.kind === "aborted" ? abortedError(init) : this.#timedOut(phase, init);
  }

  #timedOut(phase: string, init: Omit<ClientErrorInit, "code" | "message">): ClientError {
    const within = `within ${this.#scope.statedTimeoutMs} ms`;
    if (phase === "sent") {
      const before = this.#last === undefined ? "" : `; previous attempt: ${this.#last.message}`;
      const message = `${init.endpoint ?? "the server"} did not answer ${within}${before}`;
      // A node that answers late sends no timeout error, so the client supplies that error's details.
      const { reason, metadata } = this.#policy.answersLate
        ? { reason: "TIMED_OUT", metadata: { outcome: init.outcome } }
        : (this.#last ?? {});
      const why = { reason, ...(metadata && { metadata }) };
      return new ClientError({ ...init, ...why, code: "CLIENT_TIMEOUT", message });
    }
    const { suffix: why, metadata } = this.#context.pool.problem();
    if (phase === "queued") {
      const message = `not started ${within}: too many concurrent calls${why}`;
      return new ClientError({ ...init, code: "CLIENT_TIMEOUT", message, metadata });
    }
    if (this.#last !== undefined) return this.#last;
    const missing = phase === "opening" ? "no session for the write" : "no connection";
    const message = `${missing} ${within}${why}`;
    return new ClientError({ ...init, code: "CLIENT_UNAVAILABLE", message, metadata });
  }

  /** Whether the server has sent nothing since this try began, and for at least half of the timeout. */
  #metSilence({ link }: Route): boolean {
    const sentForMs = this.#context.clock.monotonicMs() - this.#sentAtMs;
    return link.heardAtMs < this.#sentAtMs && 2 * sentForMs >= this.#scope.timeoutMs;
  }

  #begin(route: Route): void {
    this.#count += 1;
    this.#inFlight = route;
    this.#hasLeft = false;
    this.#lastEndpoint = route.link.endpoint.address;
    this.#scope.sentTo = this.#lastEndpoint;
    this.awaits(route);
  }

  #choose(): Route | undefined {
    const { target, key, besides, isQuorum, stale } = this.#destination;
    if (target !== undefined) return undefined;
    const { routes, pool } = this.#context;
    const preferred = this.#prefers === undefined ? undefined : pool.routeIfUp(this.#prefers);
    if (preferred !== undefined) return preferred;
    if (stale !== undefined && this.#last === undefined)
      return routes.currentForStale(stale.key, besides);
    return isQuorum ? routes.currentReplica(key, besides) : routes.current(key, besides);
  }

  #isInDoubt(route: Route): boolean {
    if (this.#destination.target !== undefined) return false;
    const trustMs = this.isQuorum && !this.mayOverlap ? QUORUM_TRUST_MS : TRUST_MS;
    return this.#context.routes.health.isInDoubt(route, trustMs);
  }

  /** Connects or probes as necessary, beginning with the route that was chosen. */
  async #find(chosen: Route | undefined): Promise<Route> {
    const { routes } = this.#context;
    let route = chosen ?? (await this.#connect());
    for (let checks = 0; checks < MAX_CHECKS && this.#isInDoubt(route); checks += 1) {
      const isFit = await this.#scope.race(routes.health.check(route)).catch(() => {
        throw this.ended("connecting");
      });
      if (isFit) break;
      route = this.#choose() ?? (await this.#connect());
    }
    routes.touch();
    this.#begin(route);
    return route;
  }

  async #connect(): Promise<Route> {
    const { pool } = this.#context;
    const { target } = this.#destination;
    for (;;) {
      try {
        const toTarget = target === undefined ? undefined : pool.routeTo(target);
        return await this.#scope.race(toTarget ?? pool.connect());
      } catch (error) {
        if (this.#scope.end !== undefined) throw this.ended("connecting");
        this.#count += 1;
        this.#last = this.#unconnected(error);
        // All calls share the pool's back-off for connecting, so this takes no pause or token.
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
    const metadata = cause instanceof ConnectFailure ? cause.failedLayer : undefined;
    return new ClientError({
      ...init,
      code: "CLIENT_UNAVAILABLE",
      message: reasonOf(cause),
      metadata,
    });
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
    return this.#uncertain || this.#copies > 0 ? "unknown" : "not-applied";
  }

  /** Wraps an error that the transport should never throw. */
  #defect(cause: unknown, endpoint: string): ClientError {
    return new ClientError({
      code: "CLIENT_INTERNAL",
      outcome: this.#outcomeWith(this.#policy.writes ? "unknown" : "not-applied"),
      message: `${endpoint}: ${reasonOf(cause)}`,
      endpoint,
      attempts: this.#count,
      cause,
    });
  }
}
