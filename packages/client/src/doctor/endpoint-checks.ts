/** Checks that endpoints respond, and the status that they report. */

import { formatCount, formatDuration, formatSize } from "@titan/platform";
import type { ClusterStatus, NodeStatus } from "../features/admin/cluster-status.js";
import { nameServerAdvice } from "./dns-checks.js";
import {
  diskCause,
  type Finding,
  listed,
  nodeCause,
  type Observation,
  ok,
  orFine,
  problem,
  rootOf,
  type StatusAnswer,
  type View,
  warning,
} from "./finding.js";
import { canReplace, howToReplaceLost } from "./majority.js";

const MIB = 1024 * 1024;
/** Below this a node refuses writes, unless --min-free-bytes says otherwise. */
const FULL_BYTES = 256 * MIB;
const SCARCE_BYTES = 1024 * MIB;
/** A node that uses this share of its limit on concurrent requests gets a warning. */
const BUSY_SHARE = 0.8;

export function checkEndpoints(
  answers: readonly StatusAnswer[],
  views: readonly View[],
): readonly Observation[] {
  return answers.map((answer) => {
    if (answer.kind === "status") {
      const { nodeId, endpoint, version, uptimeMs } = answer.status;
      const details = `version ${version}, up for ${formatDuration(uptimeMs)}`;
      return ok("endpoint", `${nodeId} answers at ${endpoint} (${details}).`);
    }
    const { endpoint, failure } = answer;
    if (failure.reason === "UNAUTHENTICATED") {
      const refusal = `${endpoint} answers, but denies access: ${failure.message}`;
      return unanswered(refusal, "Give any user's token with --token-file.");
    }
    const meaning = `${endpoint} does not answer: ${failure.message}`;
    const node = knownAt(endpoint, views);
    // A stopped container's name does not resolve either, so DNS is not blamed if the node is known
    // to be down.
    if (failure.layer === "dns" && node?.reachable !== false) {
      return unanswered(meaning, nameServerAdvice("this machine"));
    }
    // With a reason, the server itself has refused the call.
    if (node === undefined || (node.reachable && failure.reason !== undefined)) {
      return unanswered(meaning, failure.advice ?? "Check that server and its log.");
    }
    const advice = node.reachable
      ? `The other nodes reach ${node.nodeId} at that address: check for a firewall between it and this machine.`
      : node.state === "draining"
        ? `It is the address of ${node.nodeId}, which is leaving the cluster: use other endpoints.`
        : `It is the address of ${node.nodeId}: restart that node; its log shows why it stopped.`;
    return problem("endpoint", meaning, advice, { cause: nodeCause(node.nodeId) });
  });
}

/** Endpoints that need the same remedy have the same cause. */
function unanswered(meaning: string, advice: string): Observation {
  return problem("endpoint", meaning, advice, { cause: advice });
}

function knownAt(
  endpoint: string,
  views: readonly View[],
): ClusterStatus["nodes"][number] | undefined {
  const seen = views
    .flatMap(({ cluster }) => cluster.nodes)
    .filter(({ grpcAddr }) => grpcAddr === endpoint.replace(/^\w+:\/\//, ""));
  return seen.find(({ reachable }) => reachable) ?? seen[0];
}

/** Checks that all endpoints belong to one cluster. */
export function checkClusters(
  nodes: readonly NodeStatus[],
  best: ClusterStatus | undefined,
): readonly Observation[] {
  const homeless = nodes
    .filter(({ cluster }) => cluster === undefined)
    .map((node) => outsideCluster(node, best));
  const ids = [...new Set(nodes.flatMap(({ cluster }) => cluster?.clusterId ?? []))];
  if (ids.length <= 1) return homeless;
  const members = ids.map((id) => {
    const own = nodes.filter(({ cluster }) => cluster?.clusterId === id);
    return `${listed(own.map(({ endpoint }) => endpoint))} of ${id}`;
  });
  const meaning = `The endpoints belong to ${ids.length} clusters (${members.join("; ")}): a client would mix their data.`;
  const advice = "Use endpoints of one cluster only, here and in your programs.";
  return [...homeless, problem("cluster", meaning, advice)];
}

function outsideCluster(
  { nodeId, endpoint }: NodeStatus,
  cluster: ClusterStatus | undefined,
): Observation {
  const meaning = `${nodeId} at ${endpoint} is not in a cluster yet, and serves no requests.`;
  const member = cluster?.nodes.find(
    (node) => !node.reachable && (node.nodeId === nodeId || node.grpcAddr === endpoint),
  );
  if (cluster === undefined || member === undefined) {
    const advice =
      "For a new cluster, run titan init. Otherwise mount its data directory, or see in its log why it cannot join.";
    return problem("cluster", meaning, advice, { cause: "waiting to found or join" });
  }
  const replace = canReplace(member.nodeId, cluster)
    ? ` If that is permanently lost: ${howToReplaceLost(member.nodeId, cluster)}`
    : "";
  const advice = `Unless it is still starting, it lacks the data of ${member.nodeId}: start it with that directory.${replace}`;
  return problem("cluster", meaning, advice, rootOf(nodeCause(member.nodeId)));
}

/** Names the nodes that are up but were not asked. */
export function checkCoverage(
  views: readonly NodeStatus[],
  { nodes }: ClusterStatus,
): readonly Finding[] {
  const asked = new Set(views.map(({ nodeId }) => nodeId));
  const others = nodes.filter(({ nodeId, reachable }) => reachable && !asked.has(nodeId));
  if (others.length === 0) return [];
  const names = listed(others.map(({ nodeId }) => nodeId));
  const meaning = `${names} ${others.length === 1 ? "was" : "were"} not queried, so disk space and load are unknown.`;
  const advice = `To check all nodes: --endpoint ${nodes.map(({ grpcAddr }) => grpcAddr).join(",")}`;
  return [ok("coverage", meaning, advice)];
}

export function checkDisks(nodes: readonly NodeStatus[]): readonly Observation[] {
  const known = nodes.flatMap(({ nodeId, store }) =>
    store === undefined ? [] : [{ nodeId, free: store.diskFreeBytes }],
  );
  if (known.length === 0) return [];
  const found = known.flatMap(({ nodeId, free }) => checkDisk(nodeId, free) ?? []);
  const rooms = known.map(({ nodeId, free }) => `${nodeId} ${formatSize(free)}`);
  return orFine(found, ok("disk", `Disk space is sufficient: ${listed(rooms)} free.`));
}

function checkDisk(nodeId: string, free: number): Observation | undefined {
  if (free >= SCARCE_BYTES) return undefined;
  // A disk that is not yet full explains neither lag nor slowness, so this finding is not grouped
  // with them.
  if (free >= FULL_BYTES) {
    const meaning = `The disk of ${nodeId} has only ${formatSize(free)} left; writes are refused when it is full.`;
    return warning("disk", meaning, "Free space there, or add a node so that data moves away.");
  }
  const meaning = `The disk of ${nodeId} is full (${formatSize(free)} free): it refuses writes but still serves reads.`;
  const advice = "Free space there; the node resumes automatically.";
  return problem("disk", meaning, advice, { cause: diskCause(nodeId) });
}

export function checkLoad(nodes: readonly NodeStatus[]): readonly Finding[] {
  return nodes.flatMap(({ nodeId, requestsInFlight, limits }) => {
    const max = limits?.concurrentRequests;
    if (max === undefined || requestsInFlight < max * BUSY_SHARE) return [];
    return warning(
      "requests",
      `${nodeId} has ${formatCount(requestsInFlight)} requests in flight and refuses more than ${formatCount(max)}.`,
      "Spread clients over the nodes, reduce their concurrency, or find out why the node is slow.",
    );
  });
}
