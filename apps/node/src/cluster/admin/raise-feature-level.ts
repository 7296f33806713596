/** Raises the cluster's feature level on demand, without waiting for the balancer's next poll. */

import type { Clock } from "@titan/platform";
import { KvError } from "../../model/kv/kv-error.js";
import { FEATURE_LEVELS, featureLevelOf, howToRaiseLevel } from "../../model/map/feature-level.js";
import { sleep } from "../../model/waiting.js";
import { commonLevel } from "../balancer/cluster-balancer.js";
import type { ClusterParts } from "./cluster.js";

const LIMITS = { timeoutMs: 2_000 };
const ATTEMPTS = 3;
const BOOTSTRAP = { withinMs: 10_000, connectMs: 3_000, pauseMs: 100 };

/**
 * Raises the level to the highest that all nodes support. Nothing changes if the balancer is
 * paused, a node does not respond or the map cannot be changed, so callers must check the map
 * afterwards.
 */
export async function raiseFeatureLevel({ map, meta, reports }: ClusterParts): Promise<void> {
  for (let attempt = 0; attempt < ATTEMPTS; attempt += 1) {
    try {
      // Another node may have raised it already.
      await meta.refresh(LIMITS);
      const { current } = map;
      if (current.isBalancerPaused) return;
      const level = commonLevel(current, await reports.all());
      if (level === undefined || level <= featureLevelOf(map.current)) return;
      await meta.change({ type: "raise-feature-level", level, ifEpoch: current.epoch }, LIMITS);
      return;
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
    }
  }
}

/**
 * Wraps `raise` for a node that has just bootstrapped its cluster. Shards may serve before the meta
 * group has a leader or all initial members are connected, and early calls must not fail because of
 * that.
 * @returns a function that retries `raise` during the first seconds, until the map has changed
 */
export function whileBootstrapping(
  raise: () => Promise<void>,
  map: { readonly current: { readonly epoch: number } },
  clock: Clock,
): () => Promise<void> {
  const endMs = clock.monotonicMs() + BOOTSTRAP.withinMs;
  return async () => {
    await raise();
    while (map.current.epoch === 1 && clock.monotonicMs() < endMs) {
      await sleep(clock, BOOTSTRAP.pauseMs);
      await raise();
    }
  };
}

/** A new cluster serves once a majority is connected, but raising its level needs every node. */
async function waitForFounders({ map, calls, clock }: ClusterParts): Promise<void> {
  const isConnecting = () =>
    map.current.epoch === 1 && !map.current.nodes.every(({ number }) => calls.isReachable(number));
  const endMs = clock.monotonicMs() + BOOTSTRAP.connectMs;
  while (isConnecting() && clock.monotonicMs() < endMs) await sleep(clock, BOOTSTRAP.pauseMs);
}

export function requireOperationsLevel(cluster: ClusterParts, need: string): Promise<void> {
  return requireFeatureLevel(cluster, FEATURE_LEVELS.operations, need);
}

/** @param need begins the error's message, as in "quotas need" @throws KvError `CLUSTER_STATE` */
export async function requireFeatureLevel(
  cluster: ClusterParts,
  level: number,
  need: string,
): Promise<void> {
  const isReached = () => featureLevelOf(cluster.map.current) >= level;
  if (!isReached()) {
    await waitForFounders(cluster);
    await raiseFeatureLevel(cluster);
  }
  if (isReached()) return;
  const remedy = howToRaiseLevel(cluster.map.current, (node) => cluster.calls.isReachable(node));
  const message = `${need} feature level ${level}: ${remedy}`;
  throw new KvError({ code: "CLUSTER_STATE", message });
}
