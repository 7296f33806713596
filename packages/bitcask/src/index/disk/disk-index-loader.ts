/** Opens a disk index: replays the records after its last flush, or rebuilds it from the data. */

import type { DataFile } from "../../files/data-file.js";
import type { FileSet } from "../../files/file-set.js";
import { DATA_HEADER_BYTES } from "../../files/format/data-file-header.js";
import type { IndexState, Manifest } from "../../files/format/manifest.js";
import { CONTROL, TOMBSTONE } from "../../files/format/record-format.js";
import type { RunLayout } from "../../files/format/run-format.js";
import type { LogParts } from "../../files/log-parts.js";
import { indexedFileOf } from "../../files/manifest-store.js";
import { isBitcaskError } from "../../model/errors.js";
import type { OpenReport } from "../../model/stats.js";
import { WorkSlices } from "../../model/work-slices.js";
import { createLocation } from "../key-index.js";
import type { KeySlice } from "../keys/key-probe.js";
import { type FileScan, loadRecords } from "../load/file-loader.js";
import type { LoadedRecord } from "../load/index-loader.js";
import { DiskIndex, isRunDamage } from "./disk-index.js";
import { MemoryPool } from "./memory-pool.js";
import { rebuildIndex } from "./rebuild.js";
import { ReplayCounts } from "./replay-counts.js";
import { RunFiles } from "./runs/run-files.js";
import { runSizes } from "./runs/run-sizes.js";

/** A replay up to this share of a memtable, as closing leaves it, is counted during the opening. */
const COUNTED_SHARE = 1 / 64;

type Target = Pick<LogParts, "directory" | "options" | "files" | "keys">;

export interface LoadedDiskIndex {
  readonly keydir: DiskIndex;
  /** What the manifest has to say about the index. */
  readonly state: IndexState;
  /** The scan of the active file. */
  readonly scan: FileScan | undefined;
  readonly highestSequence: number;
  readonly timeFloorMs: number;
  readonly report: Partial<OpenReport>;
}

/** The index is closed with the data files. */
export async function loadDiskIndex(target: Target, manifest: Manifest): Promise<LoadedDiskIndex> {
  const { index, indexState } = manifest;
  if (index === undefined) return rebuild(target, manifest, "the store had a memory index");
  if (indexState === undefined) return rebuild(target, manifest, "it was damaged or not copied");
  let keydir: DiskIndex | undefined;
  try {
    const runFiles = await openRunFiles(target, manifest, indexState.layout);
    keydir = new DiskIndex(target.options, runFiles, indexState, manifest);
    target.files.closeWithFiles(keydir);
    await runFiles.check(indexState.layout);
    if (target.options.readOnly) keydir.tree.current.holdOpen();
    return await replay(target, keydir, indexState);
  } catch (error) {
    if (target.options.readOnly || !isBitcaskError(error)) throw error;
    const { code, message } = error;
    // The data files are open, so only runs can still need a retired encryption key.
    if (code !== "BITCASK_ENCRYPTION_KEY_MISSING" && !isRunDamage(error)) throw error;
    await keydir?.close();
    return rebuild(target, manifest, message);
  }
}

function openRunFiles(target: Target, { storeId }: Manifest, layout: RunLayout): Promise<RunFiles> {
  const { directory, keys, options } = target;
  const { clock, random } = options;
  const { descriptors } = target.files;
  const { cache, flushEntries } = MemoryPool.of(options.indexMemory);
  const sizes = runSizes(Math.min(options.memtableEntries, flushEntries), flushEntries);
  const ports = { descriptors, clock, random };
  return RunFiles.open({ ...ports, directory, keys, storeId, cache, sizes }, layout);
}

async function rebuild(
  target: Target,
  manifest: Manifest,
  reason: string,
): Promise<LoadedDiskIndex> {
  const { options, files } = target;
  const runFiles = await openRunFiles(target, manifest, []);
  files.closeWithFiles(runFiles);
  // After a crash the manifest still names the old runs, which must then be found missing.
  runFiles.reserveIds(manifest.indexState?.layout ?? []);
  await runFiles.removeUnnamed([]);
  const built = await rebuildIndex(target, manifest.storeId, runFiles, options.indexMemory);
  const { layout, keys, highestSequence, timeFloorMs, scan } = built;
  const listed = files.list();
  const active = listed.find(({ isSealed }) => !isSealed);
  const state: IndexState = {
    layout,
    replayFileId: active?.id ?? manifest.nextFileId,
    replayPosition: scan?.end ?? active?.size ?? DATA_HEADER_BYTES,
    keys,
    highestSequence,
    files: listed.map(indexedFileOf),
  };
  const keydir = new DiskIndex(options, runFiles, state, manifest);
  files.closeWithFiles(keydir);
  const { recordsScanned, hintEntriesLoaded, ignoredHints } = built;
  const counts = { recordsScanned, hintEntriesLoaded, ignoredHints };
  const report = listed.length === 0 ? counts : { ...counts, indexRebuilt: reason };
  return { keydir, state, scan, highestSequence, timeFloorMs, report };
}

async function replay(
  { files, options }: Target,
  keydir: DiskIndex,
  state: IndexState,
): Promise<LoadedDiskIndex> {
  for (const { id, liveBytes, minSequence = Number.POSITIVE_INFINITY } of state.files) {
    if (files.has(id)) Object.assign(files.get(id), { liveBytes, minSequence });
  }
  const sink = new Replay(keydir, files);
  const slices = new WorkSlices(options.clock);
  const { totalBytes } = files;
  let loadedBytes = 0;
  let recordsScanned = 0;
  let scan: FileScan | undefined;
  for (const file of files.list()) {
    if (!file.isMerged && file.id >= state.replayFileId) {
      const from = file.id === state.replayFileId ? state.replayPosition : DATA_HEADER_BYTES;
      const range = { from, to: file.size };
      const found = await files.withHandle(file, (handle) =>
        loadRecords(sink, file, handle, range, slices),
      );
      recordsScanned += found.recordCount;
      if (!file.isSealed) scan = found;
      else if (!options.readOnly) files.closeIdle(file);
    }
    loadedBytes += file.size;
    options.onOpenProgress({ loadedBytes, totalBytes });
  }
  keydir.replayCounts = new ReplayCounts(keydir, files, options.clock);
  const isShort = keydir.active.count <= options.memtableEntries * COUNTED_SHARE;
  const isSmall = keydir.tree.stats().bytes <= options.countedIndexBytes;
  if (isShort || isSmall || !options.deferCounts) await keydir.replayCounts.finish();
  const { highestSequence, timeFloorMs } = sink;
  return { keydir, state, scan, highestSequence, timeFloorMs, report: { recordsScanned } };
}

class Replay {
  readonly #index: DiskIndex;
  readonly #files: FileSet;
  readonly #location = createLocation();
  readonly #old = createLocation();
  highestSequence: number;
  timeFloorMs = 0;

  constructor(index: DiskIndex, files: FileSet) {
    this.#index = index;
    this.#files = files;
    this.highestSequence = index.highestSequence;
  }

  loadCopy(file: DataFile, record: LoadedRecord, key: KeySlice): void {
    const { sequence, flags } = record;
    this.highestSequence = Math.max(this.highestSequence, sequence);
    file.minSequence = Math.min(file.minSequence, sequence);
    if (flags & CONTROL) {
      this.timeFloorMs = Math.max(this.timeFloorMs, record.expiresAt);
      return;
    }
    const index = this.#index;
    const old = this.#old;
    const { active, probe } = index;
    probe.load(key);
    const existed = active.read(active.find(probe) || active.insertBlind(probe), old);
    // Single records may be delivered before an earlier batch.
    if (old.sequence > sequence) return;
    if (existed) this.#files.get(old.fileId).liveBytes -= old.size;
    if (flags & TOMBSTONE) {
      index.delete(key, sequence);
      return;
    }
    const location = this.#location;
    location.fileId = file.id;
    location.position = record.position;
    location.size = record.recordSize;
    location.sequence = sequence;
    location.expiresAt = record.expiresAt;
    index.set(key, location);
    file.liveBytes += record.recordSize;
  }
}
