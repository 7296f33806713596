/**
 * Where a call is best sent: to the leader of its key's shard where one is known and reached, else to the pool's choice.
 *
 * The cluster's map is asked for behind the first call that succeeds, and again when something shows that it is out of
 * date: a leader that it does not name, a node that failed, or its age. Calls never wait for it.
 */
import type { GetClusterMapResponse } from "@titan/proto";
import { type ClusterIdentity, WrongCluster } from "./cluster-identity.js";
import type { EndpointPool, Route } from "./endpoint-pool.js";
import type { Logger } from "./log.js";
import type { Clock } from "./ports.js";
import { Topology } from "./topology.js";

/** Milliseconds until a map is asked for anew that nothing speaks against. */
const MAP_AGE_MS = 30_000;
/** Least milliseconds between two askings, and after one that failed. */
const PAUSE_MS = 250;
const FAILED_PAUSE_MS = 5_000;
/** Milliseconds that an answer may take. */
const ASK_MS = 2_000;
const WITHOUT_WAITING = { knownEpoch: 0, waitMs: 0 };

export interface LeaderRoutesOptions {
  /** Whether to go by the map; without it that only tells which cluster it is, and all else is left to the pool. */
  readonly discovery: boolean;
  readonly logger: Logger;
}

export class LeaderRoutes {
  readonly #pool: EndpointPool;
  readonly #identity: ClusterIdentity;
  readonly #clock: Clock;
  readonly #options: LeaderRoutesOptions;
  readonly #topology = new Topology();
  readonly #closing = new AbortController();
  #isAsking = false;
  /** Something shows that the map is out of date. */
  #isOutdated = true;
  #notBeforeMs = Number.NEGATIVE_INFINITY;
  #renewAtMs = Number.NEGATIVE_INFINITY;

  constructor(
    pool: EndpointPool,
    identity: ClusterIdentity,
    clock: Clock,
    options: LeaderRoutesOptions,
  ) {
    this.#pool = pool;
    this.#identity = identity;
    this.#clock = clock;
    this.#options = options;
  }

  /**
   * Where to send a call on `key` at this moment, if anywhere. Connects to its leader meanwhile, if need be.
   * @param besides addresses that are silent
   */
  current(key: Uint8Array | undefined, besides: readonly string[] = []): Route | undefined {
    const leader = key === undefined ? undefined : this.#topology.leaderOf(key)?.address;
    const isFit = leader !== undefined && !besides.includes(leader);
    return (isFit ? this.#pool.routeIfUp(leader) : undefined) ?? this.#pool.current(besides);
  }

  /** A call on `route` succeeded. */
  succeeded(route: Route): void {
    if (this.#isAsking || (!this.#options.discovery && this.#identity.isKnown)) return;
    const nowMs = route.link.heardAtMs;
    if (!this.#isOutdated && nowMs < this.#renewAtMs) return;
    if (nowMs >= this.#notBeforeMs) void this.#ask(route);
  }

  /** The node at the end of `route` does not work. */
  failed(route: Route): void {
    this.#topology.forget(route.link.endpoint.address);
    this.#isOutdated = true;
  }

  /** A call on `key` is better made elsewhere. */
  turnedAway(key: Uint8Array | undefined): void {
    if (key !== undefined) this.#topology.forgetLeaderOf(key);
  }

  /** A node has said who leads a shard. */
  heardOfLeader(shard: number, node: number): void {
    if (!this.#topology.hint(shard, node)) this.#isOutdated = true;
  }

  close(): void {
    this.#closing.abort();
  }

  /** @throws WrongCluster */
  #learn(address: string, map: GetClusterMapResponse): void {
    const { discovery, logger } = this.#options;
    this.#identity.accept(address, map.clusterId);
    if (!discovery) return;
    this.#topology.learn(map);
    this.#pool.learn(this.#topology.endpoints);
    const names = this.#topology.endpoints.map((endpoint) => endpoint.address);
    const message = `learned the cluster's nodes: ${names.join(", ")}`;
    logger({ level: "debug", event: "map-learned", endpoint: address, message });
  }

  async #ask({ connection, link }: Route): Promise<void> {
    this.#isAsking = true;
    const stop = new AbortController();
    const onClosing = (): void => stop.abort();
    const cancelTimer = this.#clock.schedule(ASK_MS, onClosing);
    this.#closing.signal.addEventListener("abort", onClosing, { once: true });
    let pauseMs = FAILED_PAUSE_MS;
    try {
      // What shows meanwhile that it is out of date may be news to it.
      this.#isOutdated = false;
      const map = await connection.call("getClusterMap", WITHOUT_WAITING, stop.signal, ASK_MS);
      if (stop.signal.aborted) return;
      this.#learn(link.endpoint.address, map);
      pauseMs = PAUSE_MS;
    } catch (error) {
      // Calls take the detour meanwhile.
      this.#isOutdated = true;
      // Behind an address that stands for several nodes another one may answer than when the connection was checked.
      if (error instanceof WrongCluster) link.broke(connection, error.message);
    } finally {
      cancelTimer();
      this.#closing.signal.removeEventListener("abort", onClosing);
      const nowMs = this.#clock.monotonicMs();
      this.#notBeforeMs = nowMs + pauseMs;
      this.#renewAtMs = nowMs + MAP_AGE_MS;
      this.#isAsking = false;
    }
  }
}
