/**
 * Decides when a cluster with automatic splits needs more shards. For example, if three of four
 * shards exceed 1 GiB, the target becomes eight, so that all token ranges are equally wide again.
 *
 * A split cannot divide the keys of one hash tag. The size limits therefore apply to the median
 * shard, which a few large tags do not affect. High load adds shards only while there are more
 * nodes than shards, and than replicas of a shard: a node that has every shard does every write.
 *
 * Shards never merge, so nodes count only once they have been in the cluster together for a while.
 * A node that joins shortly before the one that it replaces leaves then causes no split.
 */

import { type ClusterMap, MAX_SHARDS } from "../../model/map/cluster-map.js";
import { shardsForNodes } from "../../model/map/genesis.js";
import { layoutOf } from "../../model/map/shard-layout.js";
import type { SPLIT_REASONS } from "../../model/map/splits.js";
import type { ClusterFacts, Step } from "./facts.js";
import { SATURATED } from "./leader-policy.js";
import { leaderCounts } from "./leader-transfers.js";
import { demandOf, type SplitReport } from "./split-obstacles.js";
import { isChanging } from "./split-plan.js";

export const GROWTH_LIMITS = {
  maxShardBytes: 1024 ** 3,
  /**
   * Keys are limited too, because an in-memory index is loaded whenever a shard is opened or split.
   */
  maxShardKeys: 1_000_000,
  saturatedMs: 5 * 60_000,
  /** How long a node has to be a member before shards are added for it. */
  memberMs: 60 * 60_000,
};

/**
 * On a small node, shards are split until this many of them would fit on it. That must happen
 * early, because a split needs space for a second copy, and new nodes can only take over whole
 * shards.
 */
const SHARDS_PER_FULL_NODE = 8;
/** A node that is silent for longer begins its time as a member again. A restart is quicker. */
const ABSENCE_MS = 5 * 60_000;
/**
 * A period of saturation continues if the load drops for at most this long, as it does when leaders
 * move.
 */
const DIP_MS = 15_000;

/** The active nodes that respond. So a node that replaces a dead one adds nothing. */
interface NodeCounts {
  readonly present: number;
  /** Those of them that have been present for `memberMs`. */
  readonly lasting: number;
}

interface Period {
  readonly sinceMs: number;
  readonly lastMs: number;
}

/** Its periods are not replicated, so a new balancer starts to measure them again. */
export class GrowthPolicy {
  #saturation: Period | undefined;
  /** For each active node, the period in which it has responded. */
  #presence = new Map<number, Period>();

  /** Records the current load, and returns a step for the caller to perform if one is due. */
  next(facts: ClusterFacts, nowMs: number): Step | undefined {
    const { map } = facts;
    const nodes = this.#countNodes(facts, nowMs);
    if (map.isAutoSplit !== true || map.isBalancerPaused || map.growth !== undefined) {
      this.#saturation = undefined;
      return undefined;
    }
    const isSaturated = this.#saturatedMs(facts, nowMs) >= GROWTH_LIMITS.saturatedMs;
    // The figures of a shard that has just been split are estimates.
    const isKnown = ({ shard }: { shard: number }) =>
      facts.shards.has(shard) && !isChanging(facts, shard);
    if (map.shards.length >= MAX_SHARDS || !map.shards.every(isKnown)) return undefined;
    const reason = reasonToGrow(facts, nodes, isSaturated);
    return reason === undefined
      ? undefined
      : { type: "grow-shards", target: nextEvenCount(map), reason };
  }

  #countNodes({ map, reachable }: ClusterFacts, nowMs: number): NodeCounts {
    const before = this.#presence;
    this.#presence = new Map();
    const counts = { present: 0, lasting: 0 };
    for (const { number } of map.nodes.filter(({ state }) => state === "active")) {
      const period = before.get(number);
      if (reachable.has(number)) {
        const sinceMs = period?.sinceMs ?? nowMs;
        this.#presence.set(number, { sinceMs, lastMs: nowMs });
        counts.present += 1;
        if (nowMs - sinceMs >= GROWTH_LIMITS.memberMs) counts.lasting += 1;
      } else if (period !== undefined && nowMs - period.lastMs <= ABSENCE_MS) {
        this.#presence.set(number, period);
      }
    }
    return counts;
  }

  #saturatedMs(facts: ClusterFacts, nowMs: number): number {
    const isSaturated = [...leaderCounts(facts).keys()].some((node) => {
      const { utilization = 0, rates = [] } = facts.leaderReports?.get(node) ?? {};
      return utilization >= SATURATED && rates.length > 0;
    });
    if (nowMs - (this.#saturation?.lastMs ?? nowMs) > DIP_MS) this.#saturation = undefined;
    if (!isSaturated) return 0;
    this.#saturation = { sinceMs: this.#saturation?.sinceMs ?? nowMs, lastMs: nowMs };
    return nowMs - this.#saturation.sinceMs;
  }
}

function reasonToGrow(
  facts: ClusterFacts,
  nodes: NodeCounts,
  isSaturated: boolean,
): (typeof SPLIT_REASONS)[number] | undefined {
  const { map, reports } = facts;
  const { maxShardBytes, maxShardKeys } = GROWTH_LIMITS;
  const count = map.shards.length;
  const all = [...(reports ?? [])];
  const led = all.flatMap(([node, { shards }]) =>
    shards.filter(({ shard }) => facts.shards.get(shard)?.leader === node),
  );
  const mostExceed = (figure: "keys" | "liveBytes", limit: number): boolean =>
    2 * led.filter((status) => status[figure] > limit).length > count;
  const mostCrowd = (resource: "disk" | "memory"): boolean =>
    2 * new Set(all.flatMap(([, report]) => crowdingShards(report, resource))).size > count;
  if (mostExceed("liveBytes", maxShardBytes) || mostCrowd("disk")) return "size";
  const hasMemoryIndex = all.some(([, { room }]) => room?.keyMemory !== undefined);
  if ((hasMemoryIndex && mostExceed("keys", maxShardKeys)) || mostCrowd("memory")) return "keys";
  const factor = map.replicationFactor;
  if (count < shardsForNodes(nodes.lasting, factor)) return "nodes";
  return isSaturated && nodes.present > Math.max(count, factor) ? "load" : undefined;
}

/**
 * Returns the shards that are too large for a node but that it still has room to split. It also
 * returns a shard that needs more than half of the key memory: adding a node would not help there,
 * so the operator must be told.
 */
function crowdingShards(report: SplitReport, resource: "disk" | "memory"): readonly number[] {
  const missing = SHARDS_PER_FULL_NODE - report.shards.length;
  if (missing <= 0 || report.shards.some(({ isTrimming }) => isTrimming)) return [];
  const half = resource === "memory" ? (report.room?.keyMemory?.maxBytes ?? 0) / 2 : Infinity;
  return report.shards.flatMap(({ shard }) => {
    const { needed = 0, free = 0 } = demandOf(report, shard)[resource] ?? {};
    return needed > half || (needed <= free && free < missing * needed) ? [shard] : [];
  });
}

/** The next number of shards at which all ranges are equally wide. */
function nextEvenCount(map: ClusterMap): number {
  let count = layoutOf(map).foundingCount;
  while (count <= map.shards.length) count *= 2;
  return Math.min(MAX_SHARDS, count);
}
