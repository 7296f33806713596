/** ClusterService, QuorumService and AlterService: the status and administration of a cluster. */
import type { GetStatusResponse, HelloRequest, HelloResponse } from "@titan/proto";
import type { ClusterParts } from "../../cluster/admin/cluster.js";
import {
  ADMIN_CHANGE,
  admitNode,
  leave,
  transferLeader,
} from "../../cluster/admin/cluster-admin.js";
import { countKeys } from "../../cluster/admin/count-keys.js";
import { createQuorumKeyspace } from "../../cluster/admin/quorum-keyspaces.js";
import { removePredecessor } from "../../cluster/admin/replace-member.js";
import type { ClusterDialer } from "../../cluster/join/cluster-dialer.js";
import { invalidField } from "../../model/kv/kv-error.js";
import { checkTtl } from "../../model/kv/limits.js";
import type { MapCommand } from "../../model/map/map-command.js";
import type { Router } from "../../routing/router.js";
import { createAlterService } from "./alter-service.js";
import type { Calls, ServiceHandlers } from "./calls.js";
import { fromClusterNode, toMapResponse, toProbeResponse } from "./cluster-codec.js";

const MAX_WAIT_MS = 60_000;

interface ClusterServiceDeps {
  readonly status: () => Promise<GetStatusResponse>;
  readonly hello: (request: HelloRequest) => HelloResponse;
  /** @throws KvError `NOT_SERVING` as long as the node belongs to no cluster */
  readonly cluster: () => ClusterParts & { readonly router: Router };
  readonly dialer: ClusterDialer;
  /** Ends the calls that wait for a newer map. */
  readonly stopping: AbortSignal;
}

export function createClusterService(
  { status, hello, cluster, dialer, stopping }: ClusterServiceDeps,
  calls: Calls,
): ServiceHandlers<"alter"> & ServiceHandlers<"cluster"> & ServiceHandlers<"quorum"> {
  const change = async (command: MapCommand) => {
    await cluster().meta.change(command, ADMIN_CHANGE);
    return {};
  };
  return {
    ...createAlterService(cluster, calls),
    getStatus: calls.read(status),
    listKeyspaces: calls.read(() => ({ keyspaces: toMapResponse(cluster()).keyspaces })),
    createKeyspace: calls.write(({ keyspace }) => {
      const { name = "", defaultTtlMs = 0 } = keyspace ?? {};
      if (keyspace?.quorum) throw invalidField("keyspace.quorum", "use CreateQuorumKeyspace");
      checkTtl(defaultTtlMs);
      return change({ type: "create-keyspace", name, defaultTtlMs });
    }),
    createQuorumKeyspace: calls.write(async ({ keyspace }) => {
      const { name = "", defaultTtlMs = 0, quorum } = keyspace ?? {};
      const levels = { r: quorum?.r || undefined, w: quorum?.w || undefined };
      await createQuorumKeyspace(cluster(), { name, defaultTtlMs, ...quorum, ...levels });
      return {};
    }),
    dropKeyspace: calls.write(async ({ name }) => {
      const count = await countKeys(cluster(), name);
      await change({ type: "drop-keyspace", name });
      // Only the audit log sees the count.
      return count;
    }),
    getClusterMap: calls.write(async ({ knownEpoch, waitMs, probe }) => {
      const { map, clock } = cluster();
      if (waitMs > 0)
        await map.reach(knownEpoch + 1, clock, Math.min(waitMs, MAX_WAIT_MS), stopping);
      return probe === true ? toProbeResponse(cluster(), knownEpoch) : toMapResponse(cluster());
    }),
    leave: calls.write(async ({ nodeId, cancel, force }) => ({
      replicas: await leave(cluster(), nodeId, cancel, force),
    })),
    setBalancer: calls.write(({ paused }) => change({ type: "pause-balancer", isPaused: paused })),
    transferLeader: calls.write(async ({ shard, nodeId }) => {
      await transferLeader(cluster(), shard, nodeId);
      return {};
    }),
    hello: calls.read(hello),
    join: calls.write(async ({ joinToken, node, clusterId, featureLevel, replace }) => {
      const parts = cluster();
      const joiner = fromClusterNode(node, joinToken);
      if (replace && clusterId === "") await removePredecessor(parts, dialer, joiner, featureLevel);
      return admitNode(parts, dialer, joiner, clusterId, featureLevel);
    }),
  };
}
