/** Serves QuotaService. */

import type { QuotaServiceImplementation, SetQuotaRequest } from "@titan/proto";
import type { ClusterParts } from "../cluster/cluster.js";
import { FEATURE_LEVELS, featureLevelOf } from "../cluster/map/feature-level.js";
import { raiseFeatureLevel } from "../cluster/raise-feature-level.js";
import { DEFAULT_KEYSPACE } from "../kv/keyspace.js";
import { invalidField, KvError } from "../kv/kv-error.js";
import type { Calls } from "../services/calls.js";
import { setQuotaSchema } from "./set-quota.js";

const CHANGE = { timeoutMs: 10_000 };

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
  const keyspace = request.keyspace === "" ? DEFAULT_KEYSPACE : request.keyspace;
  const command = setQuotaSchema.safeParse({ ...request, keyspace, type: "set-quota" });
  if (!command.success) {
    throw invalidField(
      "request",
      "a keyspace has at most 64 characters, and a limit is below 2^53",
    );
  }
  const isKnownToAll = () => featureLevelOf(cluster.map.current) >= FEATURE_LEVELS.operations;
  if (!isKnownToAll()) await raiseFeatureLevel(cluster);
  if (!isKnownToAll()) {
    const message =
      `quotas need feature level ${FEATURE_LEVELS.operations}: upgrade and start every node, and resume ` +
      "the balancer if it is paused";
    throw new KvError({ code: "CLUSTER_STATE", message });
  }
  await cluster.meta.change(command.data, CHANGE);
}
