/**
 * Turns the answers of endpoints into findings, without any I/O.
 *
 * Each answer has a node's own state (disk, load) and the cluster as that node sees it. Views may
 * differ. Who reaches whom is taken from all of them, and the rest from the best view: that of the
 * node that reaches the most others and has the newest map. So a node that is cut off does not
 * speak for the rest.
 */

import type { NodeStatus } from "../features/admin/cluster-status.js";
import { checkAccess } from "./access-checks.js";
import { checkAvoidance } from "./avoidance-checks.js";
import { checkBackups } from "./backup-checks.js";
import { checkBalancer, checkEvenness } from "./balance-checks.js";
import { findingOf, groupByCause, toCause } from "./causes.js";
import { checkLookups } from "./dns-checks.js";
import {
  checkClusters,
  checkCoverage,
  checkDisks,
  checkEndpoints,
  checkLoad,
} from "./endpoint-checks.js";
import {
  type Cause,
  type Check,
  type Finding,
  type Observation,
  SEVERITIES,
  type Severity,
  type StatusAnswer,
  type View,
} from "./finding.js";
import { checkForks, hasForkedMap } from "./fork-checks.js";
import { checkMachines } from "./machine-checks.js";
import { checkMemory } from "./memory-checks.js";
import {
  checkClocks,
  checkKeptReplicas,
  checkLeaving,
  checkMaps,
  checkMetaLeader,
  checkNodes,
  checkTroubles,
  checkVersions,
} from "./node-checks.js";
import { checkQuorum } from "./quorum-checks.js";
import { checkRestore } from "./restore-checks.js";
import { checkDivergence, checkLag, checkLeaders, checkReplicas } from "./shard-checks.js";
import { checkRoundTrips, checkStarved } from "./speed-checks.js";
import { checkStandby } from "./standby-checks.js";
import { checkContention, checkTransactions } from "./transaction-checks.js";

export interface Diagnosis {
  /** Problems first, then warnings. */
  readonly findings: readonly Finding[];
  readonly counts: Readonly<Record<Severity, number>>;
}

export interface GroupedDiagnosis extends Diagnosis {
  /** The problems and warnings among `findings`, one for each cause. Problems first. */
  readonly causes: readonly Cause[];
}

/** The checks that must pass before another node may be stopped. */
const REDUNDANCY: readonly Check[] = [
  "endpoint",
  "cluster",
  "nodes",
  "map",
  "meta-leader",
  "shard-leaders",
  "replicas",
  "lag",
  "divergence",
];

/**
 * Regrades findings for `--wait`. Those that make a restart unsafe become problems, and the others
 * warnings.
 */
export function judgedForRestart({
  findings,
  causes,
}: Diagnosis & Partial<GroupedDiagnosis>): GroupedDiagnosis {
  const adjusted = (one: Finding): Finding => {
    if (one.severity === "ok") return one;
    const delays = one.delaysRestart ?? REDUNDANCY.includes(one.check);
    return { ...one, severity: delays ? "problem" : "warning" };
  };
  return inOrder(
    findings.map(adjusted),
    (causes ?? groupByCause(findings, undefined)).map((one) =>
      toCause(adjusted(one), one.effects.map(adjusted)),
    ),
  );
}

/**
 * @param answers of all endpoints that were named
 * @param others the local state of further nodes, without their view of the cluster
 */
export function diagnose(
  answers: readonly StatusAnswer[],
  others: readonly NodeStatus[] = [],
): GroupedDiagnosis {
  const views = answers.flatMap((answer): View[] => {
    if (answer.kind === "no-status" || answer.status.cluster === undefined) return [];
    return [{ ...answer.status, cluster: answer.status.cluster }];
  });
  const nodes = answers.flatMap((answer) => (answer.kind === "status" ? [answer.status] : []));
  const known = [...nodes, ...others];
  const trusted = views.filter(({ nodeId, cluster }) => !hasForkedMap(nodeId, cluster));
  const best = bestOf(trusted) ?? bestOf(views);
  const found = [
    ...checkEndpoints(answers, views),
    ...checkClusters(nodes, best?.cluster),
    ...checkDisks(known),
    ...checkLoad(known),
    ...checkMemory(known),
    ...checkAccess(known),
    ...(best === undefined ? [] : checkCluster(best, views, others)),
  ];
  return inOrder(found.map(findingOf), groupByCause(found, best?.cluster));
}

function inOrder(findings: readonly Finding[], causes: readonly Cause[]): GroupedDiagnosis {
  const worstFirst = (a: Finding, b: Finding): number =>
    SEVERITIES.indexOf(a.severity) - SEVERITIES.indexOf(b.severity);
  const countOf = (severity: Severity): number =>
    findings.filter((one) => one.severity === severity).length;
  const counts = { problem: countOf("problem"), warning: countOf("warning"), ok: countOf("ok") };
  return { findings: findings.toSorted(worstFirst), counts, causes: causes.toSorted(worstFirst) };
}

function checkCluster(
  { cluster, contention }: View,
  all: readonly View[],
  others: readonly NodeStatus[],
): readonly Observation[] {
  const views = all.filter((view) => view.cluster.clusterId === cluster.clusterId);
  return [
    ...checkCoverage([...views, ...others], cluster),
    ...checkForks(cluster),
    ...checkNodes(views, cluster),
    ...checkLookups(views),
    ...checkTroubles(cluster),
    ...checkStarved(cluster),
    ...checkRoundTrips(views),
    ...checkAvoidance(cluster),
    ...checkKeptReplicas(cluster),
    ...checkMaps(
      views.filter(({ nodeId }) => !hasForkedMap(nodeId, cluster)),
      cluster,
    ),
    ...checkMetaLeader(cluster),
    ...checkLeaving(cluster),
    ...checkVersions(cluster),
    ...checkClocks(cluster),
    ...checkLeaders(cluster),
    ...checkReplicas(cluster),
    ...checkMachines(cluster),
    ...checkLag(cluster),
    ...checkDivergence(cluster),
    ...checkQuorum(cluster),
    ...checkTransactions(cluster),
    ...checkContention(contention ?? views.find((view) => view.contention)?.contention),
    ...checkBackups(cluster),
    ...checkRestore(cluster),
    ...checkStandby(cluster),
    ...checkBalancer(cluster),
    ...checkEvenness(cluster),
  ];
}

function bestOf(views: readonly View[]): View | undefined {
  const reached = ({ cluster }: View): number =>
    cluster.nodes.filter(({ reachable }) => reachable).length;
  return views.toSorted((a, b) => reached(b) - reached(a) || b.cluster.epoch - a.cluster.epoch)[0];
}
