/**
 * Keeps a client with the first cluster that it meets. Each new connection is asked for its cluster
 * id before it takes calls, except the first one of a client with a single endpoint.
 */

import { onTimeoutOrAbort } from "@titan/platform";
import type { GetClusterMapRequest, GetClusterMapResponse } from "@titan/proto";
import { nothing } from "../model/call-scope.js";
import { ClientError, type ClientErrorInit } from "../model/errors.js";
import { type ClientPorts, type Connection, type Endpoint, RpcFailure } from "../model/ports.js";
import { STATUS } from "../transport/failure-mapping.js";

/** A node belongs to another cluster than the client, or than another endpoint. */
export class WrongCluster extends Error {
  override readonly name: string = "WrongCluster";

  constructor(
    readonly expected: string,
    readonly found: string,
    message: string,
  ) {
    super(message);
  }

  toClientError(init: Omit<ClientErrorInit, "code" | "message">): ClientError {
    return new ClientError({
      ...init,
      code: "CLIENT_FAILED_PRECONDITION",
      reason: "WRONG_CLUSTER",
      metadata: { cluster_id: this.found, expected: this.expected },
      message: this.message,
    });
  }
}

/** How long a request for the cluster map may take. */
export const MAP_TIMEOUT_MS = 2_000;
/** How long a new client waits for endpoints that the first node's map does not list. */
const COMPARE_TIMEOUT_MS = 500;
/** A node or gateway that answers with these will not show its map, and is taken on trust. */
export const WITHHELD: ReadonlySet<number> = new Set([
  STATUS.PERMISSION_DENIED,
  STATUS.UNIMPLEMENTED,
  STATUS.UNAUTHENTICATED,
]);
/** Asks for the cluster map as it is, without waiting for a newer one. */
export const WITHOUT_WAITING = { knownEpoch: 0, waitMs: 0 };

/** Asks for the nodes' health, and for the map unless it is still that of `knownEpoch`. */
export function probeRequest(knownEpoch: number): GetClusterMapRequest {
  return { knownEpoch, waitMs: 0, probe: true };
}

export class ClusterIdentity {
  readonly #endpoints: readonly Endpoint[];
  readonly #ports: ClientPorts;
  #id = "";

  /** @param endpoints those that the user gave */
  constructor(endpoints: readonly Endpoint[], ports: ClientPorts) {
    this.#endpoints = endpoints;
    this.#ports = ports;
  }

  /** Whether the client has met a cluster. */
  get isKnown(): boolean {
    return this.#id !== "";
  }

  /**
   * Rejects a connection to a node of another cluster, with {@link WrongCluster}.
   * @returns the node's map, if it was asked and showed it
   */
  async check(
    address: string,
    connection: Connection,
    signal: AbortSignal,
  ): Promise<GetClusterMapResponse | undefined> {
    if (this.#id === "" && this.#endpoints.length === 1) return undefined;
    const map = await askForMap(connection, signal);
    if (map === undefined) return undefined;
    if (this.#id === "") await this.#compareEndpoints(address, map, signal);
    this.accept(address, map.clusterId);
    return map;
  }

  /** Adopts the first cluster id that a node reports. @throws WrongCluster for another one */
  accept(address: string, clusterId: string): void {
    if (this.#id === "") this.#id = clusterId;
    if (this.#id === clusterId) return;
    throw new WrongCluster(
      this.#id,
      clusterId,
      `${address} belongs to cluster ${clusterId}, and this client to ${this.#id}: ` +
        "if the cluster was recreated on purpose, create a new client or restart the program; " +
        "otherwise an address is wrong, or a node has lost its data",
    );
  }

  /**
   * Checks that all configured endpoints belong to one cluster. Otherwise chance would pick the
   * cluster.
   */
  async #compareEndpoints(
    address: string,
    { clusterId, nodes }: GetClusterMapResponse,
    signal: AbortSignal,
  ): Promise<void> {
    const known = new Set([address, ...nodes.map(({ grpcAddr }) => grpcAddr)]);
    const others = this.#endpoints.filter((endpoint) => !known.has(endpoint.address));
    if (others.length === 0) return;
    const stop = new AbortController();
    const { clock } = this.#ports;
    const cancel = onTimeoutOrAbort(clock, COMPARE_TIMEOUT_MS, signal, () => stop.abort());
    const found = await Promise.all(others.map((other) => this.#clusterAt(other, stop.signal)));
    cancel();
    for (const [at, other] of others.entries()) {
      const otherId = found[at];
      if (otherId === undefined || otherId === clusterId) continue;
      throw new WrongCluster(
        clusterId,
        otherId,
        `the endpoints belong to different clusters, ${address} to ${clusterId} ` +
          `and ${other.address} to ${otherId}: specify endpoints of one cluster`,
      );
    }
  }

  /** @returns undefined if the endpoint does not name its cluster in time */
  async #clusterAt(endpoint: Endpoint, signal: AbortSignal): Promise<string | undefined> {
    try {
      const connection = await this.#ports.transport.connect(endpoint, signal, nothing);
      try {
        return (await askForMap(connection, signal))?.clusterId;
      } finally {
        connection.close();
      }
    } catch {
      return undefined;
    }
  }
}

/** @returns undefined if the node withholds the map */
async function askForMap(
  connection: Connection,
  signal: AbortSignal,
): Promise<GetClusterMapResponse | undefined> {
  try {
    return await connection.call("getClusterMap", probeRequest(0), signal, MAP_TIMEOUT_MS);
  } catch (error) {
    if (error instanceof RpcFailure && WITHHELD.has(error.status)) return undefined;
    throw error;
  }
}
