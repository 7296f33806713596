/** Checks that shards have leaders and enough replicas, and that those hold the same data. */
import type { ClusterStatus, ShardStatus } from "../admin/cluster-status.js";
import {
  damageCause,
  diskCause,
  dueTo,
  listed,
  type Observation,
  OUTAGE,
  ok,
  orFine,
  PAUSED_BALANCER,
  problem,
  rootOf,
  sentence,
  shardsNamed,
  warning,
} from "./finding.js";
import { awayFrom, hasMajority, howToRegainMajority, upOf, votersOf } from "./majority.js";
import { howToReplace, isOfReplica } from "./node-checks.js";

/**
 * A replica this many entries behind gets a warning. The cluster hands no leadership to it either.
 */
const LAG_ENTRIES = 1_000;

const plural = (shards: readonly unknown[], one: string, many: string): string =>
  shards.length === 1 ? one : many;

export function checkLeaders({ shards }: ClusterStatus): readonly Observation[] {
  const orphans = shards.filter(({ leader }) => leader === undefined);
  if (orphans.length === 0) {
    return [ok("shard-leaders", `All ${shards.length} shards have a leader.`)];
  }
  const verb = plural(orphans, "has", "have");
  return [
    dueTo(
      OUTAGE,
      problem(
        "shard-leaders",
        sentence(
          `${shardsNamed(orphans, shards.length)} ${verb} no leader: writes and linearizable reads there fail.`,
        ),
        "An election takes about a second: check again. If this persists, a majority of the replicas is " +
          "down: start those nodes.",
      ),
    ),
  ];
}

/** Reports shards that have lost their majority, lack a replica, or have fewer than wanted. */
export function checkReplicas(cluster: ClusterStatus): readonly Observation[] {
  const { shards, replicationFactor } = cluster;
  const isWhole = (shard: ShardStatus): boolean => upOf(shard) === votersOf(shard).length;
  const lost = shards.filter((shard) => !hasMajority(shard));
  const thin = shards.filter((shard) => hasMajority(shard) && !isWhole(shard));
  const few = shards.filter((shard) => votersOf(shard).length < replicationFactor);
  const found: Observation[] = [];
  if (lost.length > 0) {
    const verb = plural(lost, "has lost the majority of its", "have lost the majority of their");
    const meaning = `${shardsNamed(lost, shards.length)} ${verb} replicas: no writes.`;
    const advice = howToRegainMajority(awayFrom(lost), cluster);
    found.push(rootOf(OUTAGE, problem("replicas", sentence(meaning), advice)));
  }
  if (thin.length > 0) {
    const verb = plural(thin, "lacks some of its", "lack some of their");
    const meaning = `${shardsNamed(thin, shards.length)} ${verb} replicas: fewer failures can be tolerated.`;
    const leaving = new Set(
      cluster.nodes.filter(({ state }) => state === "draining").map(({ nodeId }) => nodeId),
    );
    const expected = awayFrom(thin).filter((nodeId) => !leaving.has(nodeId));
    const advice =
      expected.length > 0
        ? `Restart ${listed(expected)} before another node fails.`
        : howToReplace(cluster);
    found.push(dueTo(OUTAGE, warning("replicas", sentence(meaning), advice)));
  }
  if (few.length > 0) found.push(tooFew(few, cluster));
  // `checkTroubles` reports damaged replicas, so the replicas must not be called fine here.
  if (cluster.nodes.some(({ troubles }) => troubles?.some(isOfReplica))) return found;
  const each = `${replicationFactor} ${replicationFactor === 1 ? "replica" : "replicas"}`;
  return orFine(found, ok("replicas", `Every shard has its ${each}, and all of them answer.`));
}

/** Too few replicas are a problem if the cluster has nodes for more, and else a warning. */
function tooFew(
  few: readonly ShardStatus[],
  { nodes, shards, replicationFactor, balancer }: ClusterStatus,
): Observation {
  const active = nodes.filter(({ state }) => state === "active").length;
  const verb = plural(few, "has", "have");
  const wanted = `fewer than the ${replicationFactor} configured replicas`;
  const meaning = `${shardsNamed(few, shards.length)} ${verb} ${wanted}: a disk failure may lose data.`;
  const advice =
    active < replicationFactor
      ? `The cluster has ${active} ${active === 1 ? "node" : "nodes"} for them: add nodes, with titan-node --join.`
      : balancer.paused
        ? "The paused balancer cannot create them: run `titan balancer resume`."
        : "The balancer creates them one at a time: `titan status` shows its progress.";
  const judge = active < replicationFactor ? warning : problem;
  const isPaused = balancer.paused && active >= replicationFactor;
  const finding = dueTo(
    isPaused ? PAUSED_BALANCER : undefined,
    judge("replicas", sentence(meaning), advice),
  );
  const isOnEveryNode = few.every((shard) => votersOf(shard).length >= active);
  return isOnEveryNode ? { ...finding, delaysRestart: false } : finding;
}

export function checkLag({ shards }: ClusterStatus): readonly Observation[] {
  const behind = shards.flatMap(({ shard, replicas }) =>
    replicas
      .filter(({ lag, voter, reachable }) => lag >= LAG_ENTRIES && voter && reachable)
      .map(({ nodeId, lag }) => ({ shard, nodeId, lag })),
  );
  if (behind.length === 0) return [ok("lag", "No replica is far behind its leader.")];
  const nodeIds = [...new Set(behind.map(({ nodeId }) => nodeId))].toSorted();
  return nodeIds.map((nodeId) => {
    const own = behind.filter((one) => one.nodeId === nodeId);
    const most = Math.max(...own.map(({ lag }) => lag));
    const what = `${shardsNamed(own, shards.length)}, by up to ${most} entries`;
    const meaning = `${nodeId} is behind on ${what}: reads there wait.`;
    const advice =
      "It catches up automatically after a restart. If the lag does not shrink, its disk, CPU or " +
      "network is too slow.";
    return dueTo(diskCause(nodeId), warning("lag", meaning, advice));
  });
}

export function checkDivergence({ divergent }: ClusterStatus): readonly Observation[] {
  return divergent.map(({ shard, nodeId }) =>
    dueTo(
      damageCause(nodeId),
      problem(
        "divergence",
        `The replica of shard ${shard} on ${nodeId} differs from the majority.`,
        `The cluster replaces it if a majority agrees. Check the disk and memory of ${nodeId}, and its log.`,
      ),
    ),
  );
}
