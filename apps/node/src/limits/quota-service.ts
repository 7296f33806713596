/** QuotaService: sets and lists the quotas of keyspaces. */

import type { QuotaServiceImplementation, SetQuotaRequest } from "@titan/proto";
import type { ClusterParts } from "../cluster/cluster.js";
import { ADMIN_CHANGE } from "../cluster/cluster-admin.js";
import { presentNodes } from "../cluster/map/cluster-map.js";
import { setQuotaSchema } from "../cluster/map/map-schema.js";
import { requireOperationsLevel } from "../cluster/raise-feature-level.js";
import { DEFAULT_KEYSPACE } from "../kv/keyspace.js";
import { invalidField } from "../kv/kv-error.js";
import type { Calls } from "../services/calls.js";

/** How long a change waits for a node to learn of it. */
const SYNC_LIMITS = { timeoutMs: 1_000 };

export function createQuotaService(
  cluster: () => ClusterParts,
  calls: Calls,
): QuotaServiceImplementation {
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
      "a keyspace has at most 64 characters, and a limit is below 2^53",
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
