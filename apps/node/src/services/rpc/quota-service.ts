/** QuotaService: sets and lists the quotas of keyspaces. */

import type { SetQuotaRequest } from "@titan/proto";
import { DEFAULT_KEYSPACE } from "../../model/kv/keyspace.js";
import { invalidField } from "../../model/kv/kv-error.js";
import { presentNodes } from "../../model/map/cluster-map.js";
import { setQuotaSchema } from "../../model/map/map-schema.js";
import type { ClusterParts } from "../admin/cluster.js";
import { ADMIN_CHANGE } from "../admin/cluster-admin.js";
import { requireOperationsLevel } from "../admin/raise-feature-level.js";
import type { Calls, ServiceHandlers } from "./calls.js";

/** How long a change waits for a node to learn of it. */
const SYNC_LIMITS = { timeoutMs: 1_000 };

export function createQuotaService(
  cluster: () => ClusterParts,
  calls: Calls,
): ServiceHandlers<"quota"> {
  return {
    setQuota: calls.write(async (request: SetQuotaRequest) => {
      await changeQuota(cluster(), request);
      return {};
    }),
    listQuotas: calls.read(async () => {
      const { quotas } = cluster();
      await quotas.refresh();
      return { quotas: quotas.list() };
    }),
  };
}

async function changeQuota(cluster: ClusterParts, request: SetQuotaRequest): Promise<void> {
  const keyspace = request.keyspace || DEFAULT_KEYSPACE;
  const command = setQuotaSchema.safeParse({ ...request, keyspace, type: "set-quota" });
  if (!command.success) {
    throw invalidField(
      "request",
      "a keyspace name must have at most 64 characters, and a limit must be below 2^53",
    );
  }
  await requireOperationsLevel(cluster, "quotas need");
  await cluster.meta.change(command.data, ADMIN_CHANGE);
  // A node that has not heard of the quota would admit a whole burst.
  const { map, meta, calls, self } = cluster;
  await Promise.allSettled(
    presentNodes(map.current).map(async ({ number }) =>
      number === self
        ? meta.refresh(SYNC_LIMITS)
        : calls.call(number, "syncMap", new Uint8Array(0), SYNC_LIMITS),
    ),
  );
}
