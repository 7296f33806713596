// Derives the tuning parameters of the disk index's LSM tree from its options. A *run* is a sorted
// file, and a *tier* is a sequence of runs with disjoint keys. The upper, *tiered* levels hold several
// overlapping tiers, and each deeper, *levelled* level holds one.

/** The sizes of blocks, runs and levels. Readers do not depend on them. */
import { TAG_BYTES } from "../../../files/format/record-format.js";
import { PAGE_BYTES, type RunInfo, type RunLayout } from "../../../files/format/run-format.js";
import type { InternalOptions } from "../../../model/options.js";
import { filterBitsFor } from "./bloom-filter.js";

export interface RunSizes {
  readonly memtableEntries: number;
  readonly blockBytes: number;
  /** Bloom filter bits per key. */
  readonly filterBits: number;
  /** A run ends when it reaches this or `runBytes`. */
  readonly runEntries: number;
  readonly runBytes: number;
  /** The size of sequential reads and writes. */
  readonly bufferBytes: number;
  /** The number of upper levels that collect tiers, at least 1. Deeper levels have one tier. */
  readonly tieredLevels: number;
  /** An upper level is compacted when it has this many tiers. */
  readonly tiersPerLevel: number;
  /** The size ratio of the deeper levels. */
  readonly growth: number;
  /**
   * The maximum number of levels, which is greater than `tieredLevels`, or Infinity. The last level
   * is never full.
   */
  readonly maxLevels: number;
  /** Whether more levels become tiered as the index grows. */
  readonly isSizeTiered: boolean;
  /** Whether a strategy or level setting was given. Only then are levels merged to fit it. */
  readonly isShapeExplicit: boolean;
}

/**
 * Derives the sizes from the options. Tests use memtables below 256 entries, so that a few entries
 * fill several levels.
 * @param budgetEntries the entries that a memtable could hold if memory were its only limit
 */
export function runSizes(
  memtableEntries: number,
  budgetEntries = memtableEntries,
  tuning: InternalOptions = {},
): RunSizes {
  const { indexCompactionStrategy: strategy, indexFalsePositiveRate: rate } = tuning;
  const { indexFilterBits = 11, indexCompactionThreshold = 4, indexMaxLevels = Infinity } = tuning;
  const isTiny = memtableEntries < 256;
  const entries = isTiny ? memtableEntries : Math.min(budgetEntries, 8 * memtableEntries);
  const runEntries = Math.min(entries * (isTiny ? 2 : 4), 2 ** 19);
  // A large budget suggests a large index, and has room for the filters of more tiers.
  let tieredLevels = entries >= 4 * memtableEntries ? 4 : 3;
  if (isTiny) tieredLevels = 2;
  if (strategy === "levelled") tieredLevels = 1;
  return {
    memtableEntries,
    blockBytes: isTiny ? 96 : PAGE_BYTES - TAG_BYTES,
    filterBits: rate === undefined ? indexFilterBits : filterBitsFor(rate),
    runEntries,
    runBytes: Math.max(40 * runEntries, 2 ** 20),
    bufferBytes: isTiny ? 512 : Math.min(Math.max(4 * entries, 2 ** 15), 2 ** 19),
    tieredLevels: Math.min(tieredLevels, indexMaxLevels - 1),
    tiersPerLevel: isTiny ? 2 : indexCompactionThreshold,
    growth: tuning.indexLevelGrowth ?? (isTiny ? 2 : 10),
    maxLevels: indexMaxLevels,
    isSizeTiered: strategy === "size-tiered",
    isShapeExplicit: (strategy ?? tuning.indexLevelGrowth ?? tuning.indexMaxLevels) !== undefined,
  };
}

/**
 * The sizes for an index whose largest tier has `entries`. With the size-tiered strategy, a level is
 * tiered if its tiers are smaller than that one. Overwrites therefore add no levels.
 */
export function sizesFor(entries: number, sizes: RunSizes): RunSizes {
  if (!sizes.isSizeTiered) return sizes;
  let { tieredLevels } = sizes;
  while (sizes.memtableEntries * sizes.tiersPerLevel ** tieredLevels < entries) tieredLevels++;
  return { ...sizes, tieredLevels: Math.min(tieredLevels, sizes.maxLevels - 1) };
}

/** The entries that a level below the tiered ones may hold. */
export function levelCapacity(level: number, sizes: RunSizes): number {
  const { memtableEntries, tiersPerLevel, tieredLevels, growth, maxLevels } = sizes;
  if (level >= maxLevels - 1) return Infinity;
  return memtableEntries * tiersPerLevel ** tieredLevels * growth ** (level - tieredLevels + 1);
}

/** The first levelled level that has room for `entries`. */
export function levelFor(entries: number, sizes: RunSizes): number {
  let level = sizes.tieredLevels;
  while (levelCapacity(level, sizes) < entries) level++;
  return level;
}

/** The layout of an index that consists of one tier. */
export function layoutOf(tier: readonly RunInfo[], sizes: RunSizes): RunLayout {
  if (tier.length === 0) return [];
  const entries = tier.reduce((sum, run) => sum + run.entries, 0);
  const level = levelFor(entries, sizesFor(entries, sizes));
  return [...Array.from({ length: level }, () => []), [tier]];
}
