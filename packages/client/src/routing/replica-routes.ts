/**
 * Chooses the node that coordinates a call on a quorum (leaderless) keyspace: the key's first replica
 * that responds promptly. Always using the same node keeps the key's version vector small and makes
 * batches larger. A node that was slow or could not reach a quorum is avoided until it answers a probe
 * in time.
 */

import { type Clock, type Connection, RpcFailure } from "../model/ports.js";
import { MAP_TIMEOUT_MS, WITHOUT_WAITING } from "./cluster-identity.js";
import type { EndpointPool, Route } from "./endpoint-pool.js";

/** A call is slow after this multiple of the average latency, rounded up to whole steps. */
const SLOW_FACTOR = 3;
const SLOW_STEP_MS = 50;
const MAX_SLOW_MS = 1_000;
const LATENCY_WEIGHT = 1 / 64;
/** The interval of probes, and of attempts to connect to the nodes that are not in use. */
const PROBE_MS = 1_000;

interface Avoided {
  readonly sinceMs: number;
  probeAtMs: number;
}

export class ReplicaRoutes {
  readonly #pool: EndpointPool;
  readonly #clock: Clock;
  readonly #avoided = new WeakMap<Connection, Avoided>();
  #latencyMs = 1;
  #connectAtMs = Number.NEGATIVE_INFINITY;

  constructor(pool: EndpointPool, clock: Clock) {
    this.#pool = pool;
    this.#clock = clock;
  }

  /** After this time without an answer, another replica is likely to be faster. */
  get slowMs(): number {
    const steps = Math.ceil((SLOW_FACTOR * this.#latencyMs) / SLOW_STEP_MS) || 1;
    return Math.min(MAX_SLOW_MS, steps * SLOW_STEP_MS);
  }

  /** Prefers `replicas`, in their order, to other nodes, which have to forward the call. */
  current(replicas: readonly string[], besides: readonly string[]): Route | undefined {
    for (const address of replicas) {
      const route = this.#pool.routeEvenIfSilent(address);
      if (route && !besides.includes(address) && !this.#isAvoided(route)) return route;
    }
    const routes = this.#pool
      .fittest()
      .filter(({ link }) => !besides.includes(link.endpoint.address));
    return routes.find((route) => !this.#isAvoided(route)) ?? this.#bestAvoided(routes);
  }

  answered({ link }: Route, latencyMs: number): void {
    // The cap keeps one late answer from hiding the next stall.
    this.#latencyMs += LATENCY_WEIGHT * (Math.min(latencyMs, this.slowMs) - this.#latencyMs);
    if (link.heardAtMs < this.#connectAtMs) return;
    // Failover must not have to wait for a handshake.
    this.#connectAtMs = link.heardAtMs + PROBE_MS;
    this.#pool.connectAll();
  }

  avoid({ connection, link }: Route, sinceMs: number): void {
    if (link.isBalanced) return;
    this.#avoided.set(connection, { sinceMs, probeAtMs: sinceMs + PROBE_MS });
  }

  /** Of the nodes that still answer, the one whose problem is oldest. */
  #bestAvoided(routes: readonly Route[]): Route | undefined {
    const sinceMs = ({ connection }: Route): number => this.#avoided.get(connection)?.sinceMs ?? 0;
    const sorted = routes.toSorted((a, b) => sinceMs(a) - sinceMs(b));
    return sorted.find((route) => route.link.heardAtMs >= sinceMs(route)) ?? sorted[0];
  }

  #isAvoided(route: Route): boolean {
    const avoided = this.#avoided.get(route.connection);
    if (avoided === undefined) return false;
    const nowMs = this.#clock.monotonicMs();
    if (nowMs >= avoided.probeAtMs) {
      avoided.probeAtMs = nowMs + PROBE_MS;
      void this.#probe(route);
    }
    return true;
  }

  /**
   * Probes with a request for the map. A user's write to a frozen node would have an unknown outcome.
   */
  async #probe({ link, connection }: Route): Promise<void> {
    const stop = new AbortController();
    const cancel = this.#clock.schedule(this.slowMs, () => stop.abort());
    try {
      await connection.call("getClusterMap", WITHOUT_WAITING, stop.signal, MAP_TIMEOUT_MS);
    } catch (error) {
      // A refusal is an answer too.
      if (stop.signal.aborted || !(error instanceof RpcFailure) || !connection.isUp()) return;
    } finally {
      cancel();
    }
    link.heard();
    this.#avoided.delete(connection);
  }
}
