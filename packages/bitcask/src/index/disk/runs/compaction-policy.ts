/**
 * Decides which level of the LSM tree to compact, from the entry counts in the manifest alone. A level
 * is *due* when it reaches its capacity. For the upper levels, that is a number of *tiers* (sorted
 * sequences of files, which may overlap each other). For the deeper levels, it is a number of entries.
 */
import { sumOf } from "./run.js";
import type { Levels } from "./run-set.js";
import { levelCapacity, type RunSizes } from "./run-sizes.js";

/** Beyond this share of all entries, tombstones are pushed down until they can be dropped. */
const MAX_TOMBSTONE_SHARE = 0.25;
/** Flushes wait while a level is at this multiple of its capacity. */
export const STALLING_FILL = 3;

/** Returns a level's size relative to its capacity. It is due at 1 or more. */
function fillOf(levels: Levels, level: number, sizes: RunSizes): number {
  const tiers = levels[level] ?? [];
  if (level < sizes.tieredLevels) return tiers.length / sizes.tiersPerLevel;
  return sumOf(tiers.flat(), "entries") / (levelCapacity(level, sizes) + 1);
}

/**
 * For each deeper level, the part of its fill above 1 that has persisted since the current sizes
 * took effect. Writers did not cause this excess, so it neither slows them down nor makes the level
 * more urgent.
 */
export type Excess = readonly number[];

/** @param previous the excess before the last change of the levels, if the sizes are the same */
export function excessOf(levels: Levels, sizes: RunSizes, previous?: Excess): Excess {
  return levels.map((_, level) => {
    if (level < sizes.tieredLevels) return 0;
    const excess = Math.max(0, fillOf(levels, level, sizes) - 1);
    return previous === undefined ? excess : Math.min(excess, previous[level] ?? 0);
  });
}

/** The levels that are due, the most urgent first. */
export function dueLevels(levels: Levels, sizes: RunSizes, excess: Excess): number[] {
  const urgency = (level: number): number => fillOf(levels, level, sizes) - (excess[level] ?? 0);
  const due = [...levels.keys()].filter((level) => fillOf(levels, level, sizes) >= 1);
  if (due.length > 0) return due.sort((a, b) => urgency(b) - urgency(a));
  const tombstones = levels.map((level) => sumOf(level.flat(), "tombstones"));
  const runs = levels.flat(2);
  if (sumOf(runs, "tombstones") <= MAX_TOMBSTONE_SHARE * sumOf(runs, "entries")) return [];
  return [tombstones.indexOf(Math.max(...tombstones))];
}

/**
 * Estimates the bytes that await compaction. The `surplus` level is being removed, so it counts in
 * full, and as one byte while it is empty: a backlog of 0 means that the shape is final.
 */
export function backlogBytes(levels: Levels, sizes: RunSizes, surplus: number | undefined): number {
  return levels.reduce((sum, tiers, level) => {
    if (level === surplus) return sum + Math.max(1, sumOf(tiers.flat(), "bytes"));
    const fill = fillOf(levels, level, sizes);
    const share = level < sizes.tieredLevels ? 1 : 1 - 1 / fill;
    return fill < 1 ? sum : sum + Math.ceil(share * sumOf(tiers.flat(), "bytes"));
  }, 0);
}

/**
 * Returns the backpressure on writers. It rises from 0, when a level is at twice its capacity, to 1
 * at three times.
 */
export function pressureOf(levels: Levels, sizes: RunSizes, excess: Excess): number {
  const fills = levels.map((_, level) => fillOf(levels, level, sizes) - (excess[level] ?? 0));
  return Math.max(0, Math.max(...fills) - (STALLING_FILL - 1));
}
