/** Whether the nodes of a cluster are there, reach each other, and agree. */
import type { ClusterStatus } from "../admin/cluster-status.js";
import { type Finding, listed, ok, orFine, problem, type View, warning } from "./finding.js";

type Node = ClusterStatus["nodes"][number];

/**
 * A clock that is off by more than the first bound is a warning, and beyond the second a problem.
 */
const CLOCK_OFF_MS = 500;
const CLOCK_FAR_OFF_MS = 5_000;

/** @param views of all nodes that answered: one may reach a node that another does not */
export function checkNodes(
  views: readonly View[],
  { nodes, metaLeader }: ClusterStatus,
): readonly Finding[] {
  const found = nodes.flatMap((node) => checkNode(node, views, metaLeader !== undefined));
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
  canReplace: boolean,
): readonly Finding[] {
  const seenBy = ({ cluster }: View): Node | undefined =>
    cluster.nodes.find((node) => node.nodeId === nodeId);
  // A node whose map is old may not know it yet.
  const others = views.filter((view) => view.nodeId !== nodeId && seenBy(view) !== undefined);
  const reaches = (view: View): boolean => seenBy(view)?.reachable === true;
  const near = others.filter(reaches).map((view) => view.nodeId);
  const far = others.filter((view) => !reaches(view)).map((view) => view.nodeId);
  if (far.length === 0) return [];
  if (near.length > 0) {
    const meaning = `${listed(near)} ${near.length === 1 ? "reaches" : "reach"} ${nodeId}, but ${listed(far)} cannot.`;
    const advice = `Check the network between ${listed(far)} and ${raftAddr}.`;
    return [problem("nodes", meaning, advice)];
  }
  if (views.some((view) => view.nodeId === nodeId)) {
    const meaning = `${nodeId} is running, but ${listed(far)} cannot reach it: it is isolated.`;
    const advice =
      `Check the network to ${raftAddr}, and whether --advertise-raft-addr of that node is ` +
      "reachable from the others.";
    return [problem("nodes", meaning, advice)];
  }
  // Without a majority no node can leave, and this one may hold the last copy of some data.
  if (state === "draining" && canReplace) return [];
  return [
    problem(
      "nodes",
      `${nodeId} is down: its replicas neither vote nor answer.`,
      `Restart it; its log shows why it stopped.${canReplace ? replacing(nodeId) : ""}`,
    ),
  ];
}

function replacing(nodeId: string): string {
  return (
    ` If it is permanently lost: \`titan leave ${nodeId}\`, then start a new node with another id, an empty ` +
    "directory and --join."
  );
}

/** Warns of nodes whose cluster map is out of date. */
export function checkMaps(views: readonly View[]): readonly Finding[] {
  const newest = Math.max(...views.map(({ cluster }) => cluster.epoch));
  return views
    .filter(({ cluster }) => cluster.epoch < newest)
    .map(({ nodeId, cluster }) =>
      warning(
        "map",
        `${nodeId} lags: it has the cluster map of epoch ${cluster.epoch}, the newest is ${newest}.`,
        "Retry shortly; if this persists, check that node's log and its connection to the others.",
      ),
    );
}

export function checkMetaLeader({ metaLeader }: ClusterStatus): readonly Finding[] {
  if (metaLeader !== undefined) {
    return [ok("meta-leader", `${metaLeader} leads the metadata group.`)];
  }
  return [
    problem(
      "meta-leader",
      "The metadata group has no leader: no node can join or leave, and nothing is moved.",
      "It needs a majority of the nodes: start those that are down. An election takes about a second.",
    ),
  ];
}

export function checkLeaving(cluster: ClusterStatus): readonly Finding[] {
  return cluster.nodes
    .filter(({ state }) => state === "draining")
    .map(({ nodeId, replicas, reachable }) =>
      reachable
        ? warning(
            "leaving",
            `${nodeId} is leaving the cluster; ${replicas} of its replicas still have to move.`,
            `Leave it running until it exits, or cancel the removal: \`titan leave ${nodeId} --cancel\`.`,
          )
        : warning(
            "leaving",
            `${nodeId} is down and leaving the cluster; its replicas are being rebuilt on other nodes.`,
            howToReplace(cluster),
          ),
    );
}

/** Says what the replicas of a node that is down and leaving are waiting for. */
export function howToReplace({ nodes, replicationFactor, balancer }: ClusterStatus): string {
  if (balancer.paused)
    return "The paused balancer cannot create them: run `titan balancer resume`.";
  const active = nodes.filter(({ state, reachable }) => state === "active" && reachable).length;
  return active < replicationFactor
    ? "There are too few nodes for them: start a new one, with an empty --data-dir and --join."
    : "No action is needed: `titan status` shows the progress.";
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

/** What nodes say of themselves: full and slow disks, damaged replicas, memory that is short. */
export function checkTroubles({ nodes }: ClusterStatus): readonly Finding[] {
  return nodes.flatMap(({ nodeId, troubles = [] }) =>
    troubles.map((trouble) => {
      const advice = "Fix this on that machine; its log has the details.";
      const finding = problem("troubles", `${nodeId}: ${trouble}.`, advice);
      return isOfReplica(trouble) ? { ...finding, delaysRestart: true } : finding;
    }),
  );
}

/** A node's report on a replica that is damaged, lost or does not open begins with the shard. */
export function isOfReplica(trouble: string): boolean {
  return /^shard \d+ /.test(trouble);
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
    const judge = Math.abs(offMs) > CLOCK_FAR_OFF_MS ? problem : warning;
    return [judge("clocks", meaning, "Synchronize that machine's clock with NTP.")];
  });
  const apart = Math.max(...sorted) - Math.min(...sorted);
  return orFine(found, ok("clocks", `Clocks differ by ${apart} ms at most.`));
}
