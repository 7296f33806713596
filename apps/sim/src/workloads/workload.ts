import type { TitanClient } from "@titan/client";
import type { SimClient } from "../cluster/sim-client.js";
import type { SimCluster } from "../cluster/sim-cluster.js";

/**
 * Starts a workload on the cluster's clients.
 * @returns the check to run after the cluster has healed
 */
export type Workload = (cluster: SimCluster) => (checker: SimClient) => Promise<void>;

/** Keys and values in the order in which a scan gives them. */
export async function scanAll(sdk: TitanClient, prefix: string): Promise<[string, string][]> {
  const entries: [string, string][] = [];
  const options = { prefix, timeoutMs: 2_000 };
  for await (const { key, value } of sdk.entries(options)) entries.push([key, value]);
  return entries;
}
