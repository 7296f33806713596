/** QuotaService: sets and lists the quotas of keyspaces. */

import type { QuotaServiceImplementation, SetQuotaRequest } from "@titan/proto";
import type { ClusterParts } from "../cluster/cluster.js";
import { ADMIN_CHANGE } from "../cluster/cluster-admin.js";
import { setQuotaSchema } from "../cluster/map/map-schema.js";
import { requireOperationsLevel } from "../cluster/raise-feature-level.js";
import { DEFAULT_KEYSPACE } from "../kv/keyspace.js";
import { invalidField } from "../kv/kv-error.js";
import type { Calls } from "../services/calls.js";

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
}
