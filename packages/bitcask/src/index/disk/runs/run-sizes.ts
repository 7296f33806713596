/** The sizes of blocks, runs and levels. Readers do not depend on them. */
import { TAG_BYTES } from "../../../files/format/record-format.js";
import { PAGE_BYTES, type RunInfo, type RunLayout } from "../../../files/format/run-format.js";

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
}

/**
 * Tests use memtables below 256 entries, with which a few entries fill several levels.
 * @param budgetEntries what a memtable could hold if memory were its only limit
 */
export function runSizes(
  memtableEntries: number,
  budgetEntries = memtableEntries,
  tuning = { indexFilterBits: 11, indexCompactionThreshold: 4 },
): RunSizes {
  const isTiny = memtableEntries < 256;
  const entries = isTiny ? memtableEntries : Math.min(budgetEntries, 8 * memtableEntries);
  const runEntries = Math.min(entries * (isTiny ? 2 : 4), 2 ** 19);
  // A large budget suggests a large index, and has room for the filters of more tiers.
  const tieredLevels = entries >= 4 * memtableEntries ? 4 : 3;
  return {
    memtableEntries,
    blockBytes: isTiny ? 96 : PAGE_BYTES - TAG_BYTES,
    filterBits: tuning.indexFilterBits,
    runEntries,
    runBytes: Math.max(40 * runEntries, 2 ** 20),
    bufferBytes: isTiny ? 512 : Math.min(Math.max(4 * entries, 2 ** 15), 2 ** 19),
    tieredLevels: isTiny ? 2 : tieredLevels,
    tiersPerLevel: isTiny ? 2 : tuning.indexCompactionThreshold,
    growth: isTiny ? 2 : 10,
  };
}

/** A level that has several tiers stays tiered, even if it was written with other sizes. */
export function sizesFor(layout: RunLayout, sizes: RunSizes): RunSizes {
  const depths = layout.map((tiers, level) => (tiers.length > 1 ? level + 1 : 0));
  return { ...sizes, tieredLevels: Math.max(sizes.tieredLevels, ...depths) };
}

/** The entries that a level below the tiered ones may hold. */
export function levelCapacity(level: number, sizes: RunSizes): number {
  const { memtableEntries, tiersPerLevel, tieredLevels, growth } = sizes;
  return memtableEntries * tiersPerLevel ** tieredLevels * growth ** (level - tieredLevels + 1);
}

/** The layout of an index that consists of one tier. */
export function layoutOf(tier: readonly RunInfo[], sizes: RunSizes): RunLayout {
  if (tier.length === 0) return [];
  const entries = tier.reduce((sum, run) => sum + run.entries, 0);
  let level = sizes.tieredLevels;
  while (levelCapacity(level, sizes) < entries) level++;
  return [...Array.from({ length: level }, () => []), [tier]];
}
