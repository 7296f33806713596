/** Whether slow or failed DNS lookups keep nodes apart. */
import { type Observation, type View, warning } from "./finding.js";

export function nameServerAdvice(machine: string): string {
  return `Check the host name, and that every DNS server of ${machine} responds.`;
}

/** Warns of lookups that have only delayed a connection. */
export function checkLookups(views: readonly View[]): readonly Observation[] {
  return views.flatMap(({ nodeId, cluster }) => {
    const found = cluster.nodes.find((node) => node.reachable && node.dnsProblem !== undefined);
    if (found?.dnsProblem === undefined) return [];
    const meaning = `On ${nodeId}, ${found.dnsProblem}, which delays new connections.`;
    return warning("troubles", meaning, nameServerAdvice(nodeId));
  });
}

/** Begins the advice about an unreachable node. It is empty unless DNS may be the cause. */
export function lookupAdvice(unreachable: string, views: readonly View[]): string {
  for (const { nodeId, cluster } of views) {
    // A node is also cut off if it cannot resolve the others.
    const lost = cluster.nodes.filter(
      (node) => !node.reachable && (node.nodeId === unreachable || nodeId === unreachable),
    );
    const problem = lost.find(({ dnsProblem }) => dnsProblem !== undefined)?.dnsProblem;
    if (problem === undefined) continue;
    return `On ${nodeId}, ${problem}. ${nameServerAdvice(nodeId)} If DNS is not why ${unreachable} is unreachable: `;
  }
  return "";
}
