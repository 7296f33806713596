/**
 * Counts the tries of a call, and decides whether there is another and what outcome the call has.
 * `route-choice.ts` says where a try goes, and `call-errors.ts` words the errors.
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
import { equalJitterMs, fullJitterMs } from "@titan/platform";
import type { CallScope } from "../model/call-scope.js";
import type { ClientError, Outcome } from "../model/errors.js";
import { type Clock, type Logger, type Random, RpcFailure } from "../model/ports.js";
import type { EndpointPool, Route } from "../routing/endpoint-pool.js";
import type { LeaderRoutes } from "../routing/leader-routes.js";
import { classifyFailure, type RetryPolicy, toClientError } from "../transport/failure-mapping.js";
import type { RetryBudget } from "./backoff.js";
import { defectError, endedError, type Phase, unconnectedError } from "./call-errors.js";
import { chooseRoute, type Destination, needsProbe } from "./route-choice.js";

/** A server counts as silent after this time or this share of the timeout, whichever is less. */
const SILENT_MS = 500;
const SILENT_SHARE = 0.25;
/**
 * Nothing shows how far an upload has come, and a probe waits behind it. So its bytes count as moving for
 * a second per this many, which suffices at 256 kbit/s.
 */
const UPLOAD_BYTES_PER_SECOND = 32 * 1024;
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
    if (!(error instanceof RpcFailure)) {
      const outcome = this.#outcomeWith(this.#policy.writes ? "unknown" : "not-applied");
      throw defectError(error, { outcome, endpoint, attempts: this.#count });
    }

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
  ended(phase: Phase, endpoint?: string): ClientError {
    const sent = phase === "sent" && this.#policy.writes;
    const outcome = this.#outcomeWith(sent ? "unknown" : "not-applied");
    const { answersLate = false } = this.#policy;
    const { pool } = this.#context;
    const call = { scope: this.#scope, phase, pool, last: this.#last, answersLate };
    return endedError(call, { outcome, endpoint, attempts: this.#count });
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
    return chooseRoute(this.#context, this.#destination, this.#prefers, this.#last !== undefined);
  }

  #isInDoubt(route: Route): boolean {
    return needsProbe(this.#context.routes, route, this.#destination, this.mayOverlap);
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
        const outcome = this.#outcomeWith("not-applied");
        this.#last = unconnectedError(error, { outcome, endpoint: target, attempts: this.#count });
        // All calls share the pool's back-off for connecting, so this takes no pause or token.
        const mayRetry = target === undefined && this.#count < this.#maxAttempts;
        if (!mayRetry || pool.isClosed || pool.isElsewhere) throw this.#last;
      }
    }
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
}
