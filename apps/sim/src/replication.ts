/** A fault that changes the cluster's replication factor while the run's other faults are active. */
import { SimClient } from "./cluster/sim-client.js";
import type { SimCluster } from "./cluster/sim-cluster.js";
import type { FaultContext } from "./faults.js";

const CHANGE_WITHIN_MS = 15_000;

export function hasReplicas({ replicas }: SimCluster, count: number): boolean {
  return (replicas.map?.shards ?? []).every(
    (shard) => shard.replicas.length === count && shard.move === undefined,
  );
}

/** Does what `titan replication` does. It retries for a while, and may give up under faults. */
export async function setFactor(cluster: SimCluster, factor: number): Promise<void> {
  const operator = new SimClient(cluster, "operator");
  const endMs = operator.nowMs + CHANGE_WITHIN_MS;
  operator.run(async () => {
    while (cluster.replicas.map?.replicationFactor !== factor && operator.nowMs < endMs) {
      await operator.call(`replication ${factor}`, (sdk) =>
        sdk.alter.replicationFactor(factor, { force: true }),
      );
      await operator.sleep(200);
    }
    await operator.close();
  });
  await cluster.until(() => !operator.isBusy);
}

export const REPLICATION_FAULTS = {
  /** Raises the factor from 3 to 5 and lowers it again, sometimes before the first change is done. */
  async "replication factor"({ cluster, random, report }: FaultContext) {
    const withinMs = random.chance(0.25) ? random.nextInt(2_000) : CHANGE_WITHIN_MS;
    report("5");
    await setFactor(cluster, 5);
    const isRaised = await cluster.until(() => hasReplicas(cluster, 5), withinMs);
    report("3");
    await setFactor(cluster, 3);
    const isLowered = await cluster.until(() => hasReplicas(cluster, 3), CHANGE_WITHIN_MS);
    if (isRaised && isLowered) cluster.count("replication factor: 3 to 5 to 3");
  },
};
