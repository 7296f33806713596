/**
 * Groups findings by cause, so that, for example, a node that is down is reported once, with one
 * piece of advice.
 */
import type { ClusterStatus } from "../features/admin/cluster-status.js";
import {
  type Cause,
  type Finding,
  nodeCause,
  type Observation,
  OUTAGE,
  SEVERITIES,
} from "./finding.js";
import { hasLostMajority } from "./majority.js";

/**
 * Each group is headed by its first finding that a check has marked as the root. The others become
 * its effects.
 */
export function groupByCause(
  observations: readonly Observation[],
  cluster: ClusterStatus | undefined,
): readonly Cause[] {
  const down = (cluster?.nodes ?? []).filter(({ reachable }) => !reachable);
  const ofDown = down.map(({ nodeId }) => nodeCause(nodeId));
  const isLost = cluster !== undefined && hasLostMajority(cluster);
  const groups = new Map<unknown, Observation[]>();
  for (const one of observations) {
    if (one.severity === "ok") continue;
    let key: unknown = one.cause ?? one;
    if (isLost && ofDown.includes(one.cause ?? "")) key = OUTAGE;
    else if (!isLost && key === OUTAGE) key = ofDown[0] ?? OUTAGE;
    groups.set(key, [...(groups.get(key) ?? []), one]);
  }
  return [...groups].flatMap(([key, group]) => {
    const roots = group.filter(({ isRoot, cause }) => isRoot && cause === key);
    const root = roots[0] ?? group.find(({ isRoot }) => isRoot) ?? group[0];
    const effects = group.filter((one) => one !== root).map(findingOf);
    return root === undefined ? [] : toCause(findingOf(root), effects);
  });
}

export function findingOf({ cause: _cause, isRoot: _isRoot, ...finding }: Observation): Finding {
  return finding;
}

/** A cause is as severe as the worst of its effects. */
export function toCause(root: Finding, effects: readonly Finding[]): Cause {
  const all = [root, ...effects];
  const severity = SEVERITIES.find((worst) => all.some((one) => one.severity === worst)) ?? "ok";
  return { ...root, severity, effects };
}
