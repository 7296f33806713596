/** Estimates of the disk space that a disk index needs. */

import type { DiskIndex } from "./disk-index.js";
import { RUNS_PER_STEP } from "./runs/compaction.js";
import { sumOf } from "./runs/run.js";

/** The size of tombstones and superseded entries. */
export function surplusBytes({ tree, size }: DiskIndex): number {
  const { runs } = tree.current;
  const share = 1 - size / (sumOf(runs, "entries") || 1);
  return Math.floor(sumOf(runs, "bytes") * Math.max(0, share));
}

/**
 * The space to reserve for a flush, for rewriting all runs, and for the old runs that a scan keeps
 * while the program deletes keys from a full disk.
 */
export function reservedBytes(index: DiskIndex): number {
  const { tieredLevels, runBytes } = index.tree.sizes;
  const { levels, runs } = index.tree.current;
  const upper = levels.slice(0, Math.max(tieredLevels, levels.length - 1)).flat(2);
  const stepBytes = sumOf(upper, "bytes") + (RUNS_PER_STEP + 1) * runBytes;
  const bytes = sumOf(runs, "bytes");
  const entryBytes = bytes / (sumOf(runs, "entries") || 1);
  // One batch can make a memtable much larger than a data file.
  const forFlush = Math.min(index.unflushedChanges * entryBytes, index.usedBytes);
  const liveBytes = Math.min(index.size * entryBytes, bytes + forFlush);
  const forScan = Math.max(0, Math.max(bytes, liveBytes) - index.pinned.obsoleteBytes);
  return Math.ceil(forFlush + Math.min(stepBytes, liveBytes) + forScan);
}
