/**
 * Adapts a tree to settings other than those that it was written with.
 *
 * For example, a size-tiered index has 1, 2, 3 and 1 tiers in its four levels. It is reopened as
 * levelled, with at most three levels:
 *
 *     tiers      step
 *     1 2 3 1    Levels 0 to 2 stay tiered for now, and take flushes as before.
 *     1 2 0 1    Level 2 has been merged into level 3, and is levelled from now on.
 *     1 0 1 1    Level 1 has been merged into level 2, and is levelled from now on.
 *     1 0 0 1    There is one level too many, so level 2 has been merged into level 3.
 *     1 0 1      The last level has moved up, which rewrites no run.
 *
 * Each merge is an ordinary compaction, and no step changes the order of two tiers. Lookups depend
 * only on that order, so the store can stop after any step and reopen with any settings.
 *
 * A *run* is a sorted file of the LSM tree, and a *tier* is a sequence of runs with disjoint keys. A
 * *tiered* level holds several overlapping tiers, and a *levelled* level holds one.
 */
import { STALLING_FILL } from "./compaction-policy.js";
import { sumOf } from "./run.js";
import type { Levels } from "./run-set.js";
import { levelCapacity, levelFor, type RunSizes, sizesFor } from "./run-sizes.js";

/** A level is removed only if the index could grow by this factor without needing it again. */
const HEADROOM = 2;

function targetSizes(levels: Levels, configured: RunSizes): RunSizes {
  const largestTier = Math.max(0, ...levels.flat().map((tier) => sumOf(tier, "entries")));
  return sizesFor(largestTier, configured);
}

/** The sizes that can apply now. A level that has several tiers stays tiered until it is merged. */
export function effectiveSizes(levels: Levels, configured: RunSizes): RunSizes {
  const target = targetSizes(levels, configured);
  const depths = levels.map((tiers, level) => (tiers.length > 1 ? level + 1 : 0));
  return { ...target, tieredLevels: Math.max(target.tieredLevels, ...depths) };
}

/** The next level that has to be emptied because the settings have no place for it, if any. */
export function surplusLevel(levels: Levels, configured: RunSizes): number | undefined {
  if (!configured.isShapeExplicit) return undefined;
  const target = targetSizes(levels, configured);
  const { tieredLevels } = effectiveSizes(levels, configured);
  if (tieredLevels > target.tieredLevels) return tieredLevels - 1;
  const lastNeeded = levelFor(HEADROOM * sumOf(levels.flat(2), "entries"), target);
  return levels.length - 1 > lastNeeded ? levels.length - 2 : undefined;
}

/** Inserts empty levels above each level that is far too full by `sizes`, which saves moving its runs. */
export function spreadLevels(levels: Levels, sizes: RunSizes): Levels {
  const spread = [...levels];
  for (let level = sizes.tieredLevels; level < spread.length; level++) {
    const entries = sumOf(spread[level]?.flat() ?? [], "entries");
    const isOverfull = entries > STALLING_FILL * levelCapacity(level, sizes);
    if (isOverfull && spread.length < sizes.maxLevels) spread.splice(level, 0, []);
  }
  return spread;
}
