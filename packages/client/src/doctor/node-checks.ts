/** Checks that a cluster's nodes are up, reach each other, and agree. */
import type { Trouble } from "@titan/platform/status-sentences";
import type { ClusterStatus } from "../features/admin/cluster-status.js";
import { lookupAdvice } from "./dns-checks.js";
import {
  damageCause,
  diskCause,
  type Finding,
  listed,
  nodeCause,
  type Observation,
  OUTAGE,
  ok,
  orFine,
  problem,
  type Relation,
  rootOf,
  sentence,
  type View,
  warning,
} from "./finding.js";
import { isFork } from "./fork-checks.js";
import {
  canReplace,
  hasLostMajority,
  hasMajority,
  howToRegainMajority,
  howToReplaceLost,
} from "./majority.js";

type Node = ClusterStatus["nodes"][number];

/**
 * A clock that is off by more than the first bound is a warning, and beyond the second a problem.
 */
const CLOCK_OFF_MS = 500;
const CLOCK_FAR_OFF_MS = 5_000;

/** @param views of all nodes that answered: one may reach a node that another does not */
export function checkNodes(views: readonly View[], cluster: ClusterStatus): readonly Observation[] {
  const { nodes } = cluster;
  const found = nodes.flatMap((node) => checkNode(node, views, cluster));
  const asked = listed(views.map(({ nodeId }) => nodeId));
  // `checkLeaving` reports a node that is down and leaving.
  const staying = nodes.filter(({ state, reachable }) => reachable || state !== "draining").length;
  const all = `All ${staying} nodes${staying === nodes.length ? "" : " that remain"}`;
  const fine =
    nodes.length === 1
      ? `The cluster has one node, ${asked}.`
      : `${all} are up, according to ${asked}.`;
  return orFine(found, ok("nodes", fine));
}

function checkNode(
  { nodeId, raftAddr, state }: Node,
  views: readonly View[],
  best: ClusterStatus,
): readonly Observation[] {
  const seenBy = ({ cluster }: View): Node | undefined =>
    cluster.nodes.find((node) => node.nodeId === nodeId);
  // A node whose map is old may not know it yet.
  const others = views.filter((view) => view.nodeId !== nodeId && seenBy(view) !== undefined);
  const reaches = (view: View): boolean => seenBy(view)?.reachable === true;
  const near = others.filter(reaches).map((view) => view.nodeId);
  const far = others.filter((view) => !reaches(view)).map((view) => view.nodeId);
  if (far.length === 0) return [];
  // A node that is cut off reports every other node as unreachable.
  const cutOff = isUp(nodeId, best) ? far.find((one) => !isUp(one, best)) : undefined;
  const found = (meaning: string, advice: string, cause = nodeCause(nodeId)): Observation[] => {
    const relation = cutOff === undefined ? rootOf(cause) : { cause: nodeCause(cutOff) };
    return [problem("nodes", meaning, lookupAdvice(nodeId, views) + advice, relation)];
  };
  if (near.length > 0) {
    const meaning = `${listed(near)} ${near.length === 1 ? "reaches" : "reach"} ${nodeId}, but ${listed(far)} cannot.`;
    const advice = `Check the network between ${listed(far)} and ${raftAddr}.`;
    const link = `link of ${[nodeId, ...far].toSorted().join()}`;
    return found(meaning, advice, isUp(nodeId, best) ? link : nodeCause(nodeId));
  }
  if (views.some((view) => view.nodeId === nodeId)) {
    const meaning = `${nodeId} is running, but ${listed(far)} cannot reach it: it is isolated.`;
    const advice =
      `Check the network to ${raftAddr}, and whether --advertise-raft-addr of that node is ` +
      "reachable from the others.";
    return found(meaning, advice);
  }
  // Without a majority no node can leave, and this one may hold the last copy of some data.
  const isReplaceable = canReplace(nodeId, best);
  if (state === "draining" && isReplaceable) return [];
  const replace = isReplaceable
    ? ` If it is permanently lost: ${howToReplaceLost(nodeId, best)}`
    : "";
  const meaning = `${nodeId} is down: its replicas neither vote nor answer.`;
  const advice = `Restart it; its log shows why it stopped.${replace}`;
  return found(meaning, advice);
}

function isUp(nodeId: string, { nodes }: ClusterStatus): boolean {
  return nodes.some((node) => node.nodeId === nodeId && node.reachable);
}

/** Warns of nodes whose cluster map is out of date. */
export function checkMaps(views: readonly View[], best: ClusterStatus): readonly Observation[] {
  const newest = Math.max(...views.map(({ cluster }) => cluster.epoch));
  // Each report of a backup follower changes the map, and may come between two nodes' answers.
  const slack = best.backups?.continuous.filter(({ silent }) => !silent).length ?? 0;
  return views
    .filter(({ cluster }) => cluster.epoch < newest - slack)
    .map(({ nodeId, cluster }) =>
      warning(
        "map",
        `${nodeId} lags: it has the cluster map of epoch ${cluster.epoch}, the newest is ${newest}.`,
        "Retry shortly; if this persists, check that node's log and its connection to the others.",
        { cause: isUp(nodeId, best) ? undefined : nodeCause(nodeId) },
      ),
    );
}

export function checkMetaLeader(cluster: ClusterStatus): readonly Observation[] {
  const { metaLeader, nodes } = cluster;
  if (metaLeader !== undefined) {
    return [ok("meta-leader", `${metaLeader} leads the metadata group.`)];
  }
  const meaning =
    "The metadata group has no leader: no node can join or leave, and nothing is moved.";
  const down = nodes.filter(({ reachable }) => !reachable).map(({ nodeId }) => nodeId);
  if (down.length > 0 && hasLostMajority(cluster)) {
    // This is the root cause only if all shards have a majority, since shards without one matter
    // more to the operator.
    const relation = { cause: OUTAGE, isRoot: cluster.shards.every(hasMajority) };
    return [problem("meta-leader", meaning, howToRegainMajority(down, cluster), relation)];
  }
  const advice =
    "It needs a majority of the nodes: start those that are down. An election takes about a second.";
  return [problem("meta-leader", meaning, advice, { cause: OUTAGE })];
}

export function checkLeaving(cluster: ClusterStatus): readonly Observation[] {
  return cluster.nodes
    .filter(({ state }) => state === "draining")
    .map(({ nodeId, replicas, reachable }) => {
      if (!reachable) {
        const obstacle = obstacleToMoves(cluster);
        const pending = obstacle === undefined ? "are being" : "have yet to be";
        // A node that is down reports no replicas of its own.
        const isHolder = cluster.shards.some((shard) =>
          shard.replicas.some((one) => one.nodeId === nodeId),
        );
        const progress = isHolder
          ? `its replicas ${pending} rebuilt on other nodes`
          : "it has no replicas left";
        const meaning = `${nodeId} is down and leaving the cluster; ${progress}.`;
        const force = hasQuorumData(cluster)
          ? ` It is removed only once it has handed over its quorum writes, or after \`titan leave ${nodeId} --force\`, which gives them up.`
          : "";
        return warning(
          "leaving",
          meaning,
          howToReplace(cluster) + force,
          rootOf(nodeCause(nodeId)),
        );
      }
      const meaning = `${nodeId} is leaving the cluster; ${replicas} of its replicas still have to move.`;
      const cancel = `cancel the removal: \`titan leave ${nodeId} --cancel\`.`;
      const obstacle = replicas > 0 ? obstacleToMoves(cluster) : undefined;
      const advice =
        obstacle === undefined
          ? `Leave it running until it exits, or ${cancel}`
          : `${obstacle} Or ${cancel}`;
      return warning("leaving", meaning, advice);
    });
}

/** Says what the replicas of a node that is down and leaving are waiting for. */
export function howToReplace(cluster: ClusterStatus): string {
  const progress = "`titan status` shows the progress.";
  const { balancer, nodes } = cluster;
  const mayBeStuck =
    hasQuorumData(cluster) ||
    balancer.stalls.length > 0 ||
    nodes.some(({ state, reachable }) => state === "active" && !reachable);
  return obstacleToMoves(cluster) ?? (mayBeStuck ? progress : `No action is needed: ${progress}`);
}

function hasQuorumData({ nodes }: ClusterStatus): boolean {
  return nodes.some(({ quorum }) => quorum !== undefined);
}

/** What keeps new replicas from being created, with the remedy. */
export function obstacleToMoves(cluster: ClusterStatus): string | undefined {
  const { nodes, replicationFactor, balancer } = cluster;
  if (balancer.paused)
    return "The paused balancer cannot create them: run `titan balancer resume`.";
  const active = nodes.filter(({ state, reachable }) => state === "active" && reachable).length;
  const blocked = balancer.blocked.find(
    ({ kinds }) => kinds.includes("drain") || kinds.includes("raise-replication"),
  );
  if (blocked !== undefined) return `${sentence(blocked.cause)}. ${sentence(blocked.remedy)}.`;
  const down = nodes.filter(({ reachable }) => !reachable);
  if (active < replicationFactor) {
    return "There are too few nodes for them: start a new one, with an empty --data-dir and --join.";
  }
  if (down.length === 0 || !(hasLostMajority(cluster) || cluster.metaLeader === undefined))
    return undefined;
  return `Replicas move only with a majority: restart ${listed(down.map(({ nodeId }) => nodeId))}.`;
}

export function checkVersions({ nodes }: ClusterStatus): readonly Finding[] {
  const known = nodes.filter(({ reachable, version }) => reachable && version !== "");
  const versions = [...new Set(known.map(({ version }) => version))];
  if (versions.length === 0) return [];
  if (versions.length === 1) {
    return [ok("versions", `All nodes that are up run version ${versions[0] ?? ""}.`)];
  }
  const runs = versions.map((version) => {
    const own = known.filter((node) => node.version === version).map(({ nodeId }) => nodeId);
    return `${listed(own)} ${own.length === 1 ? "runs" : "run"} ${version}`;
  });
  const meaning = `The nodes run different versions: ${runs.join("; ")}.`;
  const advice = "This is expected during an upgrade: finish it, one node at a time.";
  return [warning("versions", meaning, advice)];
}

/**
 * Reports the troubles that nodes detect themselves: full or slow disks, damaged replicas and low
 * memory.
 */
export function checkTroubles(cluster: ClusterStatus): readonly Observation[] {
  return cluster.nodes.flatMap(({ nodeId, troubles }) =>
    troubles.filter((one) => !isFork(one)).map((one) => checkTrouble(nodeId, one, cluster)),
  );
}

function checkTrouble(nodeId: string, trouble: Trouble, cluster: ClusterStatus): Observation {
  const { kind, shard } = trouble;
  const meaning = `${nodeId}: ${trouble.meaning}.`;
  const found = (advice: string, relation?: Relation): Observation =>
    problem("troubles", meaning, advice, relation);
  if (shard !== undefined) {
    const advice =
      kind === "stopped-replica"
        ? `The log of ${nodeId} says why. After a disk error the replica is reopened; otherwise restart the node, and replace it if the replica stops again.`
        : howToRepair(nodeId, shard, cluster);
    return found(advice, { ...rootOf(damageCause(nodeId)), delaysRestart: true });
  }
  if (kind === "cannot-write") {
    const advice = "Repair its disk, or replace the node, before you stop another.";
    const relation = { ...rootOf(diskCause(nodeId)), delaysRestart: true };
    return warning("troubles", meaning, advice, relation);
  }
  if (kind === "full-disk") {
    const advice =
      "Enlarge the disk or remove unrelated files, never files of the data directory. The node resumes automatically.";
    return found(advice, rootOf(diskCause(nodeId)));
  }
  if (kind === "slow-disk") {
    return found("Check that disk's health, and what else is using it.", rootOf(diskCause(nodeId)));
  }
  if (kind === "full-key-memory") {
    return found("Delete keys, or restart it with --index disk or a higher --max-key-memory.");
  }
  if (kind === "old-peer") {
    return found(
      `Stop ${trouble.peer}, and start it with this release on the same data directory.`,
    );
  }
  return found("That node's log has the details.");
}

export function checkKeptReplicas({ nodes }: ClusterStatus): readonly Observation[] {
  const advice =
    "If other nodes were rolled back, it may hold the only copy of acknowledged writes: read its store with `bitcask dump`. Otherwise check the disk. Then delete that directory.";
  return nodes.flatMap(({ nodeId, keptReplicas }) => {
    const meaning = `${nodeId}: it keeps a replica that the audit has replaced, in ${keptReplicas}.`;
    return keptReplicas === undefined ? [] : [warning("troubles", meaning, advice)];
  });
}

function howToRepair(nodeId: string, number: number, { shards }: ClusterStatus): string {
  const others = shards
    .find(({ shard }) => shard === number)
    ?.replicas.filter((one) => one.nodeId !== nodeId);
  const check = `Check the disk and the log of ${nodeId}.`;
  if (others?.length === 0) {
    return `${check} No other replica exists: rewrite the keys that fail with CORRUPT, or restore a backup into a new cluster.`;
  }
  return `${check} A damaged replica is then replaced automatically.`;
}

/** Clocks are compared with the median, as the cluster does. */
export function checkClocks({ nodes }: ClusterStatus): readonly Finding[] {
  const known = nodes.filter(({ reachable }) => reachable);
  if (known.length < 2) return [];
  const sorted = known.map(({ clockOffsetMs }) => clockOffsetMs).toSorted((a, b) => a - b);
  const middle = sorted[Math.floor((sorted.length - 1) / 2)] ?? 0;
  const found = known.flatMap(({ nodeId, clockOffsetMs }) => {
    const offMs = clockOffsetMs - middle;
    if (Math.abs(offMs) <= CLOCK_OFF_MS) return [];
    const how = `${Math.abs(offMs)} ms ${offMs > 0 ? "ahead of" : "behind"} the others`;
    const meaning = `The clock of ${nodeId} is ${how}. This affects log timestamps, but not expiry.`;
    const toFinding = Math.abs(offMs) > CLOCK_FAR_OFF_MS ? problem : warning;
    return [toFinding("clocks", meaning, "Synchronize that machine's clock with NTP.")];
  });
  const apart = Math.max(...sorted) - Math.min(...sorted);
  return orFine(found, ok("clocks", `Clocks differ by ${apart} ms at most.`));
}
