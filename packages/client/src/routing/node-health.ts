/**
 * Detects nodes that are frozen or partitioned from their cluster, before calls are sent to them. All
 * other nodes are *fit*.
 *
 * A write that was sent to such a node has an unknown outcome. So a node that has not responded
 * recently first gets a *probe*, a cheap health request, whose response also lists the nodes that the
 * cluster considers failed. An unfit node gets calls only as a last resort, until a probe finds it fit
 * again.
 */

import { within } from "@titan/platform";
import type { ClusterHealth } from "@titan/proto";
import { nothing } from "../model/call-scope.js";
import { type Clock, RpcFailure } from "../model/ports.js";
import { classifyFailure } from "../transport/failure-mapping.js";
import { WITHHELD } from "./cluster-identity.js";
import type { EndpointLink, Health } from "./endpoint-link.js";
import type { EndpointPool, Route } from "./endpoint-pool.js";

/** A probe is late after this time, or after a multiple of the last one's on a slow network. */
const LATE_MS = 200;
const LATE_FACTOR = 3;
/** While calls are made, the nodes that are not fit are probed at this interval. */
const RECHECK_MS = 1_000;
const ASK_INTERVAL_MS = 400;
/** How long calls wait for a connection that replaces the last fit one. */
const STAND_IN_MS = 500;
/** The other nodes may be unreachable from here, so refusals make calls wait at most this often. */
const REPLACE_INTERVAL_MS = 10_000;

interface Probe {
  /** Resolves when the probe has ended or is late. */
  readonly verdict: Promise<void>;
  /** Resolves with whether the node has answered. */
  readonly ended: Promise<boolean>;
}

export class NodeHealth {
  /** Called when a node has stopped being fit, so that calls which wait for it can move. */
  onUnfit: (link: EndpointLink) => void = nothing;
  readonly #pool: EndpointPool;
  readonly #clock: Clock;
  readonly #send: (route: Route) => Promise<void>;
  readonly #probes = new Map<Route["connection"], Probe>();
  #standIn: Promise<void> | undefined;
  /** The only fit link, whose node has turned a call away, and the search for another. */
  #replacement: { readonly link: EndpointLink; readonly ended: Promise<void> } | undefined;
  #replaceAtMs = Number.NEGATIVE_INFINITY;
  #recheckAtMs = Number.NEGATIVE_INFINITY;
  #askAtMs = Number.NEGATIVE_INFINITY;
  #probeMs = 0;
  /**
   * The addresses of the failed nodes, according to the latest report from the cluster's majority
   * side.
   */
  #failed: readonly string[] = [];

  /** @param send sends a probe within a bounded time, and passes its answer to {@link report} */
  constructor(pool: EndpointPool, clock: Clock, send: (route: Route) => Promise<void>) {
    this.#pool = pool;
    this.#clock = clock;
    this.#send = send;
  }

  /** Whether a call has to {@link check} this route, if it trusts an answer for `trustMs`. */
  isInDoubt({ link }: Route, trustMs: number): boolean {
    if (link === this.#replacement?.link) return true;
    const nowMs = this.#clock.monotonicMs();
    if (nowMs >= this.#recheckAtMs) this.#recheck(link, nowMs);
    if (link.health !== "fit") return this.#standIn !== undefined;
    return nowMs - Math.max(link.heardAtMs, link.checkedAtMs) >= trustMs && this.#pool.size > 1;
  }

  /**
   * Resolves when the route is known to be fit, or others have had their time to connect.
   * @returns whether a call should keep the route
   */
  async check(route: Route): Promise<boolean> {
    if (route.link === this.#replacement?.link) return this.#replacement.ended.then(() => false);
    if (route.link.health === "fit") await this.#probe(route).verdict;
    if (route.link.health !== "fit") await this.#standIn;
    return route.connection.isUp() && route.link.health === "fit";
  }

  /**
   * Connects to the other nodes after this one has turned a call away. If none is connected yet,
   * calls wait briefly for one, because this node might hold them until their deadline.
   * @param discovery a request for the map, if one has been sent
   */
  refused(link: EndpointLink, discovery: Promise<void> | undefined): void {
    const pool = this.#pool;
    const nowMs = this.#clock.monotonicMs();
    pool.connectAll(link);
    const dialled = discovery?.then(() => pool.connectAll(link));
    if (nowMs < this.#replaceAtMs || pool.hasFitRouteBesides(link)) return;
    if (dialled === undefined && pool.size === 1) return;
    this.#replaceAtMs = nowMs + REPLACE_INTERVAL_MS;
    const connected = Promise.resolve(dialled).then(async () => {
      if (!pool.hasFitRouteBesides(link)) await pool.connectFit();
    });
    const ended = within(this.#clock, STAND_IN_MS, connected).then(() => {
      this.#replacement = undefined;
      pool.turnFrom(link);
    });
    this.#replacement = { link, ended };
  }

  /** Probes a node. @returns whether it has answered and is fit */
  async probe(route: Route): Promise<boolean> {
    return (await this.#probe(route).ended) && route.link.health === "fit";
  }

  /** Probes a node. @returns whether it was found fit, or has answered a call in the meantime */
  async isAlive(route: Route): Promise<boolean> {
    const { link } = route;
    const sinceMs = this.#clock.monotonicMs();
    await this.#probe(route).ended;
    return Math.max(link.heardAtMs, link.checkedAtMs) >= sinceMs;
  }

  /** Whether the cluster, or the node itself, has reported that it has failed. */
  hasFailed({ endpoint, health }: EndpointLink): boolean {
    return health === "cut-off" || this.#failed.includes(endpoint.address);
  }

  /** Asks another node for a report, unless one was asked a moment ago. */
  askAbout(link: EndpointLink): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs < this.#askAtMs) return;
    this.#askAtMs = nowMs + ASK_INTERVAL_MS;
    const others = this.#pool.all().filter((route) => route.link !== link);
    const idle = others.find((route) => route.link.uploadBytes === 0) ?? others[0];
    // A new connection begins with a report.
    if (idle === undefined) this.#pool.connectAll(link);
    else this.#probe(idle);
  }

  get hasFailedNodes(): boolean {
    return this.#failed.length > 0;
  }

  /**
   * If most replicas of a shard are cut off from the cluster's majority, returns a route to one of
   * them.
   */
  strandedRoute(replicas: readonly string[], besides: readonly string[]): Route | undefined {
    const all = [...new Set(replicas)];
    const lost = all.filter((address) => this.#failed.includes(address));
    if (2 * lost.length <= all.length) return undefined;
    for (const address of lost.filter((one) => !besides.includes(one))) {
      const route = this.#pool.routeEvenIfSilent(address, "cut-off");
      if (route !== undefined) return route;
    }
    return undefined;
  }

  /** Applies the health report of the node at `address`, about itself and the other nodes. */
  report(address: string, health: ClusterHealth | undefined, tookMs: number): void {
    const own = this.#pool.find(address);
    if (own !== undefined) {
      own.reportMs = health && tookMs;
      own.servesStaleReads = health?.servesStaleReads === true;
      this.#mark(own, health?.cutOff === true ? "cut-off" : "fit");
    }
    // Ignore a partitioned node's view of the others, since it sees the healthy nodes as failed.
    if (health === undefined || health.cutOff) return;
    this.#failed = health.failed;
    for (const failed of health.failed) {
      const link = this.#pool.find(failed);
      if (link?.health === "fit" && link.up() !== undefined) this.#mark(link, "unresponsive");
    }
  }

  #recheck(chosen: EndpointLink, nowMs: number): void {
    this.#recheckAtMs = nowMs + RECHECK_MS;
    if (chosen.health !== "fit") this.#pool.connectAll();
    for (const route of this.#pool.all()) if (route.link.health !== "fit") this.#probe(route);
  }

  #probe(route: Route): Probe {
    const { link, connection } = route;
    const running = this.#probes.get(connection);
    if (running !== undefined) return running;
    const ended = this.#ask(route).finally(() => this.#probes.delete(connection));
    const verdict = new Promise<void>((resolve) => {
      const halfMs = Math.max(LATE_MS, LATE_FACTOR * this.#probeMs) / 2;
      let cancel = nothing;
      const wait = (): void => {
        const sinceMs = this.#clock.monotonicMs();
        // The second timer lets a process that was stalled read its sockets.
        cancel = this.#clock.schedule(halfMs, () => {
          cancel = this.#clock.schedule(halfMs, () => onLate(sinceMs));
        });
      };
      const onLate = (sinceMs: number): void => {
        // The answer may be queued behind a large one, or behind many others.
        if (link.heardAtMs > sinceMs || connection.isAnswering?.() === true) wait();
        else if (link.up() === connection) this.#mark(link, "unresponsive");
        resolve();
      };
      wait();
      void ended.finally(() => {
        cancel();
        resolve();
      });
    });
    const probe = { verdict, ended };
    this.#probes.set(connection, probe);
    return probe;
  }

  async #ask(route: Route): Promise<boolean> {
    const { link, connection } = route;
    const sentAtMs = this.#clock.monotonicMs();
    const wasFit = link.health === "fit";
    try {
      await this.#send(route);
      // An unfit node's response time may include its recovery, so it is not used to estimate the
      // network latency.
      if (wasFit) this.#probeMs = Math.min(LATE_MS, link.checkedAtMs - sentAtMs);
      return true;
    } catch (error) {
      if (!(error instanceof RpcFailure)) return false;
      const { endpoint } = classifyFailure(error, { writes: false, retryUnknown: false });
      if (endpoint === "broken") link.broke(connection, error.message);
      // A refusal is an answer too.
      else if (error.info !== undefined) {
        link.servesStaleReads = false;
        this.#mark(link, endpoint === "fine" ? "fit" : "cut-off");
      } else if (WITHHELD.has(error.status)) this.#mark(link, "fit");
      return false;
    }
  }

  #mark(link: EndpointLink, health: Health): void {
    const isNews = link.health === "fit" && health !== "fit";
    link.health = health;
    if (health === "fit") link.checkedAtMs = this.#clock.monotonicMs();
    if (!isNews) return;
    if (this.#pool.hasFitRoute) {
      this.onUnfit(link);
      return;
    }
    this.#standIn ??= within(this.#clock, STAND_IN_MS, this.#pool.connectFit()).finally(() => {
      this.#standIn = undefined;
    });
    void this.#standIn.then(() => this.onUnfit(link));
  }
}
