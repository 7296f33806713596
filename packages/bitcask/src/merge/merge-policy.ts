/**
 * Which sealed files are worth merging. A file is due when enough of it is dead, as a share or in bytes;
 * files that are less so go with it, because the step is paid for already. Many small files are due for
 * being many: each costs a descriptor and a step of every opening.
 */
import type { DataFile } from "../files/data-file.js";
import { DATA_HEADER_BYTES } from "../format/data-file-header.js";
import type { ResolvedOptions } from "../options.js";
import { isDamage, isOutOfSpace } from "../system/io-errors.js";

type MergeThresholds = Pick<
  ResolvedOptions,
  "mergeDeadFraction" | "mergeDeadBytes" | "mergeSmallFileBytes" | "dataFileMaxBytes"
>;

/** A file that goes along needs this part of what makes one due. */
const ALONG = 0.5;
/** Copied in a moment, whatever it gives. */
const CHEAP_BYTES = 8 * 1024 * 1024;
/** So many small files are merged into one; fewer would be rewritten too often. */
const SMALL_FILES = 8;

/** So much garbage is not worth a step, however small the store is. */
const MIN_GARBAGE_LIMIT = 8 * 1024 * 1024;
/** Garbage of the active file that is worth one, as a multiple of all live data, which a merge may copy. */
const GARBAGE_PER_LIVE = 4;

/**
 * Dead bytes at which the file that takes writes gives way although it is not full: a small store that is
 * overwritten again and again is to stay small.
 */
export function activeGarbageLimit(liveBytes: number, dataFileMaxBytes: number): number {
  return Math.min(dataFileMaxBytes, Math.max(MIN_GARBAGE_LIMIT, GARBAGE_PER_LIVE * liveBytes));
}

/** Files to merge now, none when nothing is due. Those in which damage was found are left alone. */
export function filesToMerge(files: readonly DataFile[], thresholds: MergeThresholds): DataFile[] {
  const candidates = files.filter((file) => file.isSealed && !file.isUnmergeable);
  const isDue = (file: DataFile, part: number) => isDeadEnough(file, thresholds, part);
  const small = smallFiles(candidates, thresholds);
  const due = candidates.some((file) => isDue(file, 1))
    ? candidates.filter((file) => isDue(file, ALONG))
    : [];
  return small.length < SMALL_FILES ? due : [...new Set([...due, ...small])];
}

/** Bytes that a merge of the file could reclaim, as far as it is known. */
export function reclaimableBytes({ deadBytes, keptTombstoneBytes }: DataFile): number {
  return Math.max(0, deadBytes - keptTombstoneBytes);
}

/** Whether a merge of the file pays on a full disk, where every byte counts. */
export function isWorthMerging(file: DataFile): boolean {
  const dead = reclaimableBytes(file);
  return dead > 0 && !file.isUnmergeable && file.liveBytes <= Math.max(CHEAP_BYTES, 8 * dead);
}

/** Bytes that a step writes, and some for the blocks that they begin and end in. */
export function roomFor(inputs: readonly DataFile[] = []): number {
  return inputs.reduce((sum, { liveBytes }) => sum + liveBytes + 16_384, 0);
}

/** Those that leave least to copy come first: when there is no room for one, there is none for the next. */
export function oneByOne(files: readonly DataFile[]): DataFile[][] {
  return [...files]
    .sort((a, b) => a.liveBytes - b.liveBytes || a.minSequence - b.minSequence)
    .map((file) => [file]);
}

/** Oldest first; together no more live bytes than a data file takes, one file at least. */
export function groupIntoSteps(candidates: readonly DataFile[], fileBytes: number): DataFile[][] {
  const oldestFirst = [...candidates].sort((a, b) => a.minSequence - b.minSequence);
  const steps: DataFile[][] = [];
  let liveBytes = Number.POSITIVE_INFINITY;
  for (const file of oldestFirst) {
    if (liveBytes + file.liveBytes > fileBytes) {
      steps.push([]);
      liveBytes = 0;
    }
    steps.at(-1)?.push(file);
    liveBytes += file.liveBytes;
  }
  return steps;
}

/**
 * What to try after a step that failed; `undefined` when it cannot be helped now.
 * @param putOff files that were sent to the end of this merge, which happens once to each; is added to
 */
export function stepsAfter(
  inputs: readonly DataFile[],
  steps: readonly DataFile[][],
  error: unknown,
  putOff: Set<DataFile>,
): DataFile[][] | undefined {
  const damaged = inputs.find(({ path }) => isDamage(error) && error.file === path);
  if (damaged !== undefined) {
    damaged.isUnmergeable = true;
    const others = inputs.filter((file) => file !== damaged);
    return others.length === 0 ? [...steps] : [others, ...steps];
  }
  if (!isOutOfSpace(error)) return undefined;
  // No room for what all of them leave. One by one they make room for each other.
  const isSingle = inputs.length === 1 && steps.every(({ length }) => length === 1);
  if (!isSingle) return oneByOne([...inputs, ...steps.flat()]);
  // What counts as dead may be tombstones, which have to be copied: the files that they cover make room.
  const file = inputs[0] as DataFile;
  if (steps.length === 0 || file.deadBytes <= file.liveBytes || putOff.has(file)) return undefined;
  putOff.add(file);
  return [...steps, [file]];
}

function isDeadEnough(file: DataFile, thresholds: MergeThresholds, part: number): boolean {
  const { mergeDeadFraction, mergeDeadBytes } = thresholds;
  const dead = reclaimableBytes(file);
  const share = (file.size - DATA_HEADER_BYTES) * mergeDeadFraction;
  return dead > 0 && dead >= Math.min(share, mergeDeadBytes) * part;
}

function smallFiles(
  files: readonly DataFile[],
  { mergeSmallFileBytes, dataFileMaxBytes }: MergeThresholds,
): DataFile[] {
  // With tiny data files every file is small, and merging would not make larger ones.
  const limit = Math.min(mergeSmallFileBytes, dataFileMaxBytes / SMALL_FILES);
  return files.filter(({ size }) => size < limit);
}
