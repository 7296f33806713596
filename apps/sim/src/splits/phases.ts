/** The steps that a run with splits adds before and after the faults. */
import { type ClusterMap, FIRST_SHARD_GROUP, internalsOf } from "../cluster/replica-checker.js";
import { SimClient } from "../cluster/sim-client.js";
import type { SimCluster } from "../cluster/sim-cluster.js";
import { runClient } from "../quorum/phases.js";

const REQUEST_WITHIN_MS = 15_000;
const GROW_WITHIN_MS = 120_000;

/** The number of shards that the cluster has, or is growing to. */
export function wantedShards({ replicas: { map }, scenario }: SimCluster): number {
  return map?.growth?.target ?? map?.shards.length ?? scenario.settings.shards;
}

/** `titan shards grow`, repeated for a while. The faults may keep the cluster from accepting it. */
export function requestShards(cluster: SimCluster, count: number, withinMs = REQUEST_WITHIN_MS) {
  const operator = new SimClient(cluster, "operator");
  const endMs = operator.nowMs + withinMs;
  return runClient(operator, async () => {
    while (wantedShards(cluster) < count && operator.nowMs < endMs) {
      const result = await operator.call(`grow to ${count} shards`, (sdk, options) =>
        sdk.alter.growShards(count, options).catch((error: unknown) => {
          // Another request may have overtaken this one, and a smaller count is refused.
          if ((cluster.replicas.map?.shards.length ?? 0) <= count) throw error;
        }),
      );
      if (result.outcome !== "ok") await operator.sleep(500);
    }
  });
}

export function turnOnAutoSplit(cluster: SimCluster): Promise<void> {
  const operator = new SimClient(cluster, "operator");
  return runClient(operator, () =>
    operator.retryUntilOk("shards auto", (sdk) => sdk.alter.autoSplit(true)),
  );
}

/** If the faults have refused every request, a healed cluster must accept one. */
export async function ensureSplit(cluster: SimCluster): Promise<void> {
  const count = cluster.scenario.settings.shards + 1;
  if (wantedShards(cluster) >= count) return;
  await requestShards(cluster, count, GROW_WITHIN_MS);
  if (wantedShards(cluster) < count) cluster.world.fail("heals", "the cluster refuses to grow");
}

/**
 * Yields a problem unless every requested split has finished on all replicas, and each half has
 * deleted the other half's keys.
 */
export function* splitProblems({ nodes }: SimCluster, map: ClusterMap): Generator<string, void> {
  const { shards, growth } = map;
  if (growth !== undefined) yield `there are ${shards.length} of ${growth.target} shards`;
  for (const [shard, { split, origin }] of shards.entries()) {
    if (split !== undefined) yield `shard ${shard} is being split`;
    const generation = Math.max(
      0,
      shards.findLastIndex((other) => other.origin?.parent === shard),
    );
    for (const node of nodes) {
      const replica = internalsOf(node, FIRST_SHARD_GROUP + shard);
      if (replica === undefined || node.raft?.group(FIRST_SHARD_GROUP + shard) === undefined)
        continue;
      const { layout } = replica;
      const name = `shard ${shard} on ${node.id}`;
      if (origin !== undefined && layout === undefined) yield `${name} has no state`;
      if (layout?.seal !== undefined) yield `${name} is sealed`;
      if ((layout?.generation ?? 0) !== generation) yield `${name} has an old range`;
      if (layout?.trim !== undefined) yield `${name} is not trimmed`;
    }
  }
}

/** A hash tag for each of `count` equal token ranges, so that splits separate them. */
export function tagsOfRanges({ releases }: SimCluster, count: number): string[] {
  const ranges = releases.checkout.TokenRanges.even(count);
  const tags = new Map<number, string>();
  for (let at = 0; tags.size < count; at++) tags.set(ranges.rangeOf(`{${at}}`), `{${at}}`);
  return Array.from({ length: count }, (_, position) => tags.get(position) as string);
}
