/** Estimates of the disk space that a disk index needs. */
import { RUNS_PER_STEP } from "../runs/compaction.js";
import { sumOf } from "../runs/run.js";
import type { DiskIndex } from "./disk-index.js";

/** The size of tombstones and superseded entries. */
export function surplusBytes({ tree, size }: DiskIndex): number {
  const { runs } = tree.current;
  const share = 1 - size / (sumOf(runs, "entries") || 1);
  return Math.floor(sumOf(runs, "bytes") * Math.max(0, share));
}

/** Room to rewrite all runs, and to keep old ones for the scan that finds the keys to delete. */
export function reservedBytes(index: DiskIndex): number {
  const { tieredLevels, runBytes } = index.runFiles.options.sizes;
  const { levels, runs } = index.tree.current;
  const upper = levels.slice(0, Math.max(tieredLevels, levels.length - 1)).flat(2);
  const stepBytes = sumOf(upper, "bytes") + (RUNS_PER_STEP + 1) * runBytes;
  const bytes = sumOf(runs, "bytes");
  const forScan = Math.max(0, bytes - index.pinned.obsoleteBytes);
  return Math.min(stepBytes, bytes - surplusBytes(index)) + forScan;
}
