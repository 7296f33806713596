/** Sums the statistics of a node's disk indexes. */

import type { DiskIndexStatus } from "@titan/proto";
import type { StoreStats } from "../../shard/store/shard-store.js";

/** @returns undefined if no store has a disk index */
export function indexTotals(
  stores: readonly (StoreStats | undefined)[],
): DiskIndexStatus | undefined {
  const indexes = stores.flatMap((stats) => stats?.index ?? []);
  const [first] = indexes;
  if (first === undefined) return undefined;
  const sum = (read: (index: NonNullable<StoreStats["index"]>) => number | undefined): number =>
    Math.round(indexes.reduce((total, index) => total + (read(index) ?? 0), 0));
  const depth = Math.max(...indexes.map(({ levels }) => levels.length));
  return {
    // All stores share the budget and the block cache.
    memoryBytes: first.cacheBytes + sum((index) => index.memtableBytes),
    maxMemoryBytes: first.memoryLimitBytes,
    levels: Array.from({ length: depth }, (_, level) => ({
      runs: sum(({ levels }) => levels[level]?.runs),
      bytes: sum(({ levels }) => levels[level]?.bytes),
    })),
    compactionBacklogBytes: sum((index) => index.compactionBacklogBytes),
    writeStalls: sum((index) => index.writeStalls),
    cacheHits: sum((index) => index.cacheHits),
    cacheMisses: sum((index) => index.cacheMisses),
    filterNegatives: sum((index) => index.filterNegatives),
    filterFalsePositives: sum((index) => index.filterFalsePositives),
  };
}
