/**
 * Where a call is best sent: to the leader of its key's shard where one is known and reached, else to the pool's choice.
 *
 * The cluster's map is asked for behind the first call that succeeds, and again when something shows that it is out of
 * date: a leader that it does not name, a node that failed, or its age. Calls never wait for it.
 */

import type { GetClusterMapResponse } from "@titan/proto";
import { TokenRanges, toToken } from "@titan/ring";
import type { ResolvedOptions } from "../options.js";
import type { Clock, Endpoint } from "../ports.js";
import {
  type ClusterIdentity,
  MAP_TIMEOUT_MS,
  WITHOUT_WAITING,
  WrongCluster,
} from "./cluster-identity.js";
import { parseEndpoint } from "./endpoint-address.js";
import type { EndpointPool, Route } from "./endpoint-pool.js";

/** Milliseconds until a map is asked for anew that nothing speaks against. */
const MAP_AGE_MS = 30_000;
/** Least milliseconds between two askings, and after one that failed. */
const PAUSE_MS = 250;
const FAILED_PAUSE_MS = 5_000;

export class LeaderRoutes {
  readonly #pool: EndpointPool;
  readonly #identity: ClusterIdentity;
  readonly #clock: Clock;
  readonly #options: ResolvedOptions;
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
    options: ResolvedOptions,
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
    const abort = (): void => stop.abort();
    const cancelTimer = this.#clock.schedule(MAP_TIMEOUT_MS, abort);
    this.#closing.signal.addEventListener("abort", abort, { once: true });
    let pauseMs = FAILED_PAUSE_MS;
    try {
      // What shows meanwhile that it is out of date may be news to it.
      this.#isOutdated = false;
      const map = await connection.call(
        "getClusterMap",
        WITHOUT_WAITING,
        stop.signal,
        MAP_TIMEOUT_MS,
      );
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
      this.#closing.signal.removeEventListener("abort", abort);
      const nowMs = this.#clock.monotonicMs();
      this.#notBeforeMs = nowMs + pauseMs;
      this.#renewAtMs = nowMs + MAP_AGE_MS;
      this.#isAsking = false;
    }
  }
}

/**
 * Knows which node leads the shard of a key, from the cluster map and from later hints. Any node
 * takes any call, so knowledge that is out of date only costs a detour.
 */
export class Topology {
  #epoch = -1;
  #ranges = TokenRanges.even(1);
  /** Numbers of nodes, by shard; 0: it is not known. */
  #leaders: number[] = [];
  /** By number. */
  #nodes: ReadonlyMap<number, Endpoint> = new Map();

  /** Nodes of the cluster, in order of number. Empty until a map was learned. */
  get endpoints(): readonly Endpoint[] {
    return [...this.#nodes.values()];
  }

  /** Takes a map, unless a later one is known. @throws RangeError, SyntaxError for one that is none */
  learn(map: GetClusterMapResponse): void {
    if (map.epoch < this.#epoch) return;
    const ranges = shardRangesOf(map);
    const nodes = map.nodes.flatMap(({ number, grpcAddr }) => {
      const endpoint = reachable(grpcAddr);
      return endpoint === undefined ? [] : [[number, endpoint] as const];
    });
    this.#epoch = map.epoch;
    this.#ranges = ranges;
    this.#nodes = new Map(nodes);
    // A node that does not know who leads tells nothing new.
    this.#leaders = map.shards.map(({ leader }, shard) => {
      const before = this.#leaders[shard] ?? 0;
      return leader === 0 && this.#nodes.has(before) ? before : leader;
    });
  }

  /** Where the leader of `key`'s shard is reached; undefined when that is not known, or makes no difference. */
  leaderOf(key: Uint8Array): Endpoint | undefined {
    if (this.#nodes.size < 2) return undefined;
    return this.#nodes.get(this.#leaders[this.#ranges.rangeOf(key)] ?? 0);
  }

  /** A node has said who leads a shard. @returns false when the map knows no such shard or node: it is out of date */
  hint(shard: number, node: number): boolean {
    if (shard >= this.#leaders.length || !this.#nodes.has(node)) return false;
    this.#leaders[shard] = node;
    return true;
  }

  /** Nobody is known to lead the shard of `key` until somebody says so again. */
  forgetLeaderOf(key: Uint8Array): void {
    const shard = this.#ranges.rangeOf(key);
    if (shard < this.#leaders.length) this.#leaders[shard] = 0;
  }

  /** Whoever is reached at `address` leads nothing any more, until somebody says so again. */
  forget(address: string): void {
    for (const [number, endpoint] of this.#nodes) {
      if (endpoint.address !== address) continue;
      this.#leaders = this.#leaders.map((leader) => (leader === number ? 0 : leader));
    }
  }
}

export function shardRangesOf({ shards }: GetClusterMapResponse): TokenRanges {
  return new TokenRanges(shards.map(({ start }) => toToken(BigInt(`0x${start}`))));
}

/** What a node says of itself may be of no use from here. */
function reachable(address: string): Endpoint | undefined {
  try {
    return parseEndpoint(address);
  } catch {
    return undefined;
  }
}
