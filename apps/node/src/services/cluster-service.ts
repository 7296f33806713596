/** ClusterService: what the node and its cluster are and how they are, and what administers them. */
import type {
  ClusterServiceImplementation,
  GetClusterMapResponse,
  GetStatusResponse,
  HelloRequest,
  HelloResponse,
} from "@titan/proto";
import type { ClusterAdmin } from "../cluster/cluster-admin.js";
import type { Calls } from "./calls.js";
import { fromClusterNode, toMapResponse } from "./cluster-codec.js";

interface ClusterServiceDeps {
  readonly status: () => Promise<GetStatusResponse>;
  readonly hello: (request: HelloRequest) => HelloResponse;
  /** @throws KvError `NOT_SERVING` as long as the node belongs to no cluster */
  readonly admin: () => ClusterAdmin;
}

const MAX_WAIT_MS = 60_000;

export function createClusterService(
  { status, hello, admin }: ClusterServiceDeps,
  calls: Calls,
): ClusterServiceImplementation {
  return {
    getStatus: calls.read(status),
    listKeyspaces: calls.read(() => ({ keyspaces: toMapResponse(admin().view()).keyspaces })),
    createKeyspace: calls.write(async ({ keyspace }) => {
      await admin().createKeyspace(keyspace?.name ?? "", keyspace?.defaultTtlMs ?? 0);
      return {};
    }),
    dropKeyspace: calls.write(async ({ name }) => {
      await admin().dropKeyspace(name);
      return {};
    }),
    getClusterMap: calls.write(async ({ knownEpoch, waitMs }): Promise<GetClusterMapResponse> => {
      if (waitMs > 0) await admin().waitBeyond(knownEpoch, Math.min(waitMs, MAX_WAIT_MS));
      return toMapResponse(admin().view());
    }),
    leave: calls.write(async ({ nodeId, cancel }) => ({
      replicas: await admin().leave(nodeId, cancel),
    })),
    setBalancer: calls.write(async ({ paused }) => {
      await admin().pauseBalancer(paused);
      return {};
    }),
    transferLeader: calls.write(async ({ shard, nodeId }) => {
      await admin().transferLeader(shard, nodeId);
      return {};
    }),
    hello: calls.read(hello),
    join: calls.write(({ joinToken, node, clusterId, featureLevel }) =>
      admin().join(fromClusterNode(node, joinToken), clusterId, featureLevel),
    ),
  };
}
