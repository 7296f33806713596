/** Checks that shards have leaders and enough replicas, and that those hold the same data. */
import { counted } from "@titan/platform";
import type { ClusterStatus, ShardStatus } from "../features/admin/cluster-status.js";
import {
  damageCause,
  diskCause,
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
import { isFork } from "./fork-checks.js";
import {
  awayFrom,
  hasMajority,
  howToBringBack,
  howToRegainMajority,
  upOf,
  votersOf,
} from "./majority.js";
import { howToReplace, obstacleToMoves } from "./node-checks.js";

/**
 * A replica this many entries behind gets a warning. The cluster hands no leadership to it either.
 */
const LAG_ENTRIES = 1_000;

const plural = (shards: readonly unknown[], one: string, many: string): string =>
  shards.length === 1 ? one : many;

export function checkLeaders({ shards }: ClusterStatus): readonly Observation[] {
  const orphans = shards.filter(({ leader }) => leader === undefined);
  if (orphans.length === 0) {
    return [ok("shard-leaders", "Every shard has a leader.")];
  }
  const verb = plural(orphans, "has", "have");
  const meaning = `${shardsNamed(orphans, shards.length)} ${verb} no leader: writes and linearizable reads there fail.`;
  const advice =
    "An election takes about a second: check again. If this persists, a majority of the replicas is " +
    "down: start those nodes.";
  return [problem("shard-leaders", sentence(meaning), advice, { cause: OUTAGE })];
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
    found.push(problem("replicas", sentence(meaning), advice, rootOf(OUTAGE)));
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
        ? howToBringBack(expected, cluster, " before another node fails.")
        : howToReplace(cluster);
    found.push(warning("replicas", sentence(meaning), advice, { cause: OUTAGE }));
  }
  if (few.length > 0) found.push(tooFew(few, cluster));
  // A move has one voter too many for a moment.
  const many = shards.filter(
    (shard) => votersOf(shard).length > replicationFactor + Number(shard.move?.to !== undefined),
  );
  if (many.length > 0) found.push(tooMany(many, cluster));
  // `checkTroubles` reports damaged replicas, so the replicas must not be called fine here.
  if (cluster.nodes.some(({ troubles }) => troubles.some(({ shard }) => shard !== undefined)))
    return found;
  const each = counted(replicationFactor, "replica");
  return orFine(found, ok("replicas", `Every shard has its ${each}, and all of them answer.`));
}

/** Too few replicas are a problem if the cluster has nodes for more, and else a warning. */
function tooFew(few: readonly ShardStatus[], cluster: ClusterStatus): Observation {
  const { nodes, shards, replicationFactor, balancer } = cluster;
  const active = nodes.filter(({ state }) => state === "active").length;
  const verb = plural(few, "has", "have");
  const wanted = `fewer than the ${replicationFactor} configured replicas`;
  const meaning = `${shardsNamed(few, shards.length)} ${verb} ${wanted}: a disk failure may lose data.`;
  const isOnEveryNode = few.every((shard) => votersOf(shard).length >= active);
  const relation = isOnEveryNode ? { delaysRestart: false } : {};
  if (active < replicationFactor) {
    const advice = `The cluster has ${counted(active, "node")} for them: add nodes, with titan-node --join.`;
    return warning("replicas", sentence(meaning), advice, relation);
  }
  const advice =
    obstacleToMoves(cluster) ??
    "The balancer creates them one at a time: `titan status` shows its progress.";
  const cause = balancer.paused ? PAUSED_BALANCER : undefined;
  return problem("replicas", sentence(meaning), advice, { ...relation, cause });
}

function tooMany(
  many: readonly ShardStatus[],
  { shards, replicationFactor, balancer }: ClusterStatus,
): Observation {
  const verb = plural(many, "still has", "still have");
  const meaning = `${shardsNamed(many, shards.length)} ${verb} more replicas than the replication factor, ${replicationFactor}.`;
  const away = awayFrom(many);
  const progress =
    away.length > 0
      ? `No working replica is removed while another is down: restart ${listed(away)}, or use \`titan leave\` if the loss is permanent.`
      : "The balancer removes them one at a time: `titan replication` shows its progress.";
  const advice = balancer.paused
    ? "The paused balancer cannot remove them: run `titan balancer resume`."
    : progress;
  const cause = balancer.paused ? PAUSED_BALANCER : undefined;
  return warning("replicas", sentence(meaning), advice, { delaysRestart: false, cause });
}

export function checkLag({ shards, nodes }: ClusterStatus): readonly Observation[] {
  // A forked replica never catches up, and `checkForks` reports it.
  const forked = nodes.filter(({ troubles }) => troubles.some(isFork)).map(({ nodeId }) => nodeId);
  const behind = shards.flatMap(({ shard, replicas }) =>
    replicas
      .filter(({ lag, voter, reachable }) => lag >= LAG_ENTRIES && voter && reachable)
      .filter(({ nodeId }) => !forked.includes(nodeId))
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
    return warning("lag", meaning, advice, { cause: diskCause(nodeId) });
  });
}

export function checkDivergence({ divergent }: ClusterStatus): readonly Observation[] {
  return divergent.map(({ shard, nodeId }) => {
    const meaning = `The replica of shard ${shard} on ${nodeId} differs from the majority.`;
    const advice = `The cluster replaces it if a majority agrees. Check the disk and memory of ${nodeId}, and its log.`;
    return problem("divergence", meaning, advice, { cause: damageCause(nodeId) });
  });
}
