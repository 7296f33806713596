/** ClusterService, QuorumService and AlterService: the status and administration of a cluster. */
import type { Clock } from "@titan/platform";
import type { GetStatusResponse, HelloRequest, HelloResponse } from "@titan/proto";
import { beginRestore } from "../../cluster/admin/begin-restore.js";
import type { ClusterParts } from "../../cluster/admin/cluster.js";
import {
  ADMIN_CHANGE,
  admitNode,
  changeEverywhere,
  leave,
  transferLeader,
} from "../../cluster/admin/cluster-admin.js";
import { countKeys } from "../../cluster/admin/count-keys.js";
import { createQuorumKeyspace } from "../../cluster/admin/quorum-keyspaces.js";
import { removePredecessor } from "../../cluster/admin/replace-member.js";
import type { ClusterDialer } from "../../cluster/join/cluster-dialer.js";
import { invalidField } from "../../model/kv/kv-error.js";
import { checkTtl } from "../../model/kv/limits.js";
import { RESTORE_KEYSPACE } from "../../model/map/apply-map-command.js";
import type { MapCommand } from "../../model/map/map-command.js";
import type { Router } from "../../routing/router.js";
import { ANY_USER, keyspaceAdmin, STATUS } from "./access-rules.js";
import { createAlterService } from "./alter-service.js";
import { ADMIN_CALL, type CallRules } from "./call-definition.js";
import type { Calls, RequestContext, RequestOf, ServiceHandlers } from "./calls.js";
import { fromClusterNode, toMapResponse, toProbeResponse } from "./cluster-codec.js";
import { siteReader } from "./cluster-site.js";
import { INIT_CALL, type InitDeps, initCluster } from "./init-cluster.js";

const MAX_WAIT_MS = 60_000;

export const MAP_POLL: CallRules = { access: STATUS, onStandby: "allow", pacing: "poll" };
const JOIN: CallRules = { access: { callers: "joiningNodes", audit: "admin" }, onStandby: "allow" };
const CREATE: CallRules<RequestOf<"createKeyspace">> = {
  access: {
    callers: "users",
    needs: "admin on the whole keyspace, and for a restore the role admin",
    allows: (rights, { keyspace, restore }) =>
      restore ? rights.isAdmin : rights.in(keyspace?.name ?? "").admin.isAll,
    audit: "admin",
  },
  onStandby: "refuse",
};
const CREATE_QUORUM: CallRules<RequestOf<"createQuorumKeyspace">> = {
  access: {
    callers: "users",
    needs: "admin on the whole keyspace, and for saved rules the role admin",
    allows: (rights, { keyspace }) =>
      keyspace?.quorum?.savedRules ? rights.isAdmin : rights.in(keyspace?.name ?? "").admin.isAll,
    audit: "admin",
  },
  onStandby: "refuse",
};
const DROP = keyspaceAdmin<RequestOf<"dropKeyspace">>(({ name }) => name, "drop");

export interface ClusterServiceDeps extends InitDeps {
  /** Without a request, it returns what any user may see. */
  readonly status: (
    request?: RequestOf<"getStatus">,
    context?: RequestContext,
  ) => Promise<GetStatusResponse>;
  readonly hello: (request: HelloRequest) => HelloResponse;
  /** @throws KvError `NOT_SERVING` as long as the node belongs to no cluster */
  readonly cluster: () => ClusterParts & { readonly router: Router };
  readonly dialer: ClusterDialer;
  /** Ends the calls that wait for a newer map. */
  readonly stopping: AbortSignal;
}

export function createClusterService(
  deps: ClusterServiceDeps & { readonly ports: { readonly clock: Clock } },
  calls: Calls,
): ServiceHandlers<"alter"> & ServiceHandlers<"cluster"> & ServiceHandlers<"quorum"> {
  const { status, hello, cluster, dialer, ports, stopping } = deps;
  const siteOf = siteReader(ports.clock);
  const change = async (command: MapCommand) => {
    await cluster().meta.change(command, ADMIN_CHANGE);
    return {};
  };
  return {
    ...createAlterService(cluster, calls),
    getStatus: calls.read({ access: STATUS, onStandby: "allow" }, status),
    listKeyspaces: calls.read({ access: ANY_USER, onStandby: "allow" }, () => ({
      keyspaces: toMapResponse(cluster()).keyspaces,
    })),
    createKeyspace: calls.write(CREATE, async ({ keyspace, restore }) => {
      const { name = "", defaultTtlMs = 0 } = keyspace ?? {};
      if (keyspace?.quorum) throw invalidField("keyspace.quorum", "use CreateQuorumKeyspace");
      checkTtl(defaultTtlMs);
      if (restore === undefined) return change({ type: "create-keyspace", name, defaultTtlMs });
      await beginRestore(cluster(), name, restore);
      return {};
    }),
    createQuorumKeyspace: calls.write(CREATE_QUORUM, async ({ keyspace }) => {
      const { name = "", defaultTtlMs = 0, quorum } = keyspace ?? {};
      const levels = { r: quorum?.r || undefined, w: quorum?.w || undefined };
      await createQuorumKeyspace(cluster(), { name, defaultTtlMs, ...quorum, ...levels });
      return {};
    }),
    dropKeyspace: calls.write({ access: DROP, onStandby: "refuse" }, async ({ name }) => {
      const count = await countKeys(cluster(), name);
      const drop = { type: "drop-keyspace", name } as const;
      // This ends a restore, whose keyspaces must then be served by every node.
      await (RESTORE_KEYSPACE.test(name) ? changeEverywhere(cluster(), drop) : change(drop));
      // The count is returned only for the audit log. The client's response does not include it.
      return count;
    }),
    getClusterMap: calls.write(MAP_POLL, async ({ knownEpoch, waitMs, probe, site }) => {
      const { map, clock } = cluster();
      if (waitMs > 0)
        await map.reach(knownEpoch + 1, clock, Math.min(waitMs, MAX_WAIT_MS), stopping);
      if (site) return { ...toMapResponse(cluster()), shards: [], site: siteOf(cluster()) };
      if (probe !== true) return toMapResponse(cluster());
      return toProbeResponse(cluster(), knownEpoch);
    }),
    leave: calls.write(ADMIN_CALL, async ({ nodeId, cancel, force }) => ({
      replicas: await leave(cluster(), nodeId, cancel, force),
    })),
    setBalancer: calls.write(ADMIN_CALL, ({ paused }) =>
      change({ type: "pause-balancer", isPaused: paused }),
    ),
    transferLeader: calls.write(ADMIN_CALL, async ({ shard, nodeId }) => {
      await transferLeader(cluster(), shard, nodeId);
      return {};
    }),
    initCluster: calls.write(INIT_CALL, (request) => initCluster(deps, request)),
    hello: calls.read({ access: { callers: "nodes" }, onStandby: "allow" }, hello),
    join: calls.write(JOIN, async ({ joinToken, node, clusterId, featureLevel, replace }) => {
      const parts = cluster();
      const joiner = fromClusterNode(node, joinToken);
      if (replace && clusterId === "") await removePredecessor(parts, dialer, joiner, featureLevel);
      return admitNode(parts, dialer, joiner, clusterId, featureLevel);
    }),
  };
}
