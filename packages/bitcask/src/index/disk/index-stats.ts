// Collects the statistics of a disk index for the store's `stats()`.

import type { ResolvedOptions } from "../../model/options.js";
import type { IndexStats } from "../../model/stats.js";
import type { DiskIndex } from "./disk-index.js";

export function indexStats(
  index: DiskIndex,
  options: ResolvedOptions,
  flushes: number,
  writeStalls: number,
): IndexStats {
  const tree = index.tree.stats();
  const { uncertainKeys } = index.counts;
  return {
    memoryLimitBytes: options.indexMemory.maxBytes,
    cacheBytes: index.pool.cachedBytes,
    memtableBytes: index.usedBytes,
    diskBytes: tree.bytes,
    levels: tree.levels.map(({ runs, bytes, entries }) => ({ runs, bytes, entries })),
    compactionBacklogBytes: tree.backlogBytes,
    flushes,
    compactions: tree.compactions,
    writeStalls,
    cacheHits: tree.cacheHits,
    cacheMisses: tree.cacheMisses,
    filterChecks: tree.filterProbes,
    filterNegatives: tree.filterNegatives,
    filterFalsePositives: tree.filterFalsePositives,
    isDamaged: index.isDamaged,
    ...(uncertainKeys > 0 && { uncertainKeys }),
  };
}
