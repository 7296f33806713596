/** Chooses nodes so that zones are used evenly. */

import type { ResolvedNode } from "./ring-node.js";

/**
 * The first `count` of `nodes`, skipping those that would use their zone more than necessary.
 * @param nodes each once, in order of preference; read no further than needed
 * @param total how many there are
 */
export function choosePreferred(
  nodes: Iterable<ResolvedNode>,
  total: number,
  count: number,
): ResolvedNode[] {
  const wanted = Math.min(count, total);
  const chosen: ResolvedNode[] = [];
  if (wanted === 0) return chosen;
  const perZone = new Map<string, number>();
  /** The nodes that were skipped because their zone was already used, in order. */
  let passed: ResolvedNode[] = [];
  const consider = (node: ResolvedNode, allowed: number): void => {
    const { zone } = node;
    const used = zone === undefined ? 0 : (perZone.get(zone) ?? 0);
    if (used >= allowed) {
      passed.push(node);
      return;
    }
    if (zone !== undefined) perZone.set(zone, used + 1);
    chosen.push(node);
  };
  for (const node of nodes) {
    consider(node, 1);
    if (chosen.length === wanted) return chosen;
  }
  // Only when every zone has one node may zones get another.
  for (let allowed = 2; ; allowed += 1) {
    const candidates = passed;
    passed = [];
    for (const node of candidates) {
      if (chosen.length === wanted) return chosen;
      consider(node, allowed);
    }
    if (chosen.length === wanted) return chosen;
  }
}
