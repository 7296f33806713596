/** Opens a disk index: replays the records after its last flush, or rebuilds it from the data. */

import type { DataFile } from "../../files/data-file.js";
import type { FileSet } from "../../files/file-set.js";
import { DATA_HEADER_BYTES } from "../../files/format/data-file-header.js";
import type { IndexState, Manifest } from "../../files/format/manifest.js";
import { TOMBSTONE } from "../../files/format/record-format.js";
import type { RunLayout } from "../../files/format/run-format.js";
import { indexedFileOf } from "../../files/manifest-store.js";
import { isBitcaskError } from "../../model/errors.js";
import type { OpenReport } from "../../model/stats.js";
import { WorkSlices } from "../../model/work-slices.js";
import { createLocation, type KeyIndex } from "../key-index.js";
import type { KeySlice } from "../keys/key-probe.js";
import type { LoadedRecord } from "../load/batch-assembler.js";
import { type LoadTarget, RecordSink } from "../load/record-sink.js";
import { DiskIndex } from "./disk-index.js";
import { reservedBytes } from "./index-space.js";
import { MemoryPool } from "./memory-pool.js";
import { rebuildIndex } from "./rebuild.js";
import { isRunDamage } from "./runs/run.js";
import { RunFiles } from "./runs/run-files.js";
import { runSizes } from "./runs/run-sizes.js";

/**
 * If the replay fills at most this fraction of a memtable, as after a clean close, the key count is
 * made exact during opening. Otherwise the lookups for that may be deferred.
 */
const COUNTED_SHARE = 1 / 64;

export interface LoadedDiskIndex {
  readonly keydir: KeyIndex;
  /** The index state to record in the manifest. */
  readonly state: IndexState;
  readonly sink: RecordSink;
  readonly report: Partial<OpenReport>;
  /**
   * Removes the run files that `state` does not list. The manifest must already contain that state.
   */
  removeUnnamedRuns(): Promise<void>;
  /** The free space that flushing and compacting the index need now. */
  readonly reservedBytes: () => number;
}

/** Loads or rebuilds the index. It is closed together with the data files. */
export async function loadDiskIndex(
  target: LoadTarget,
  manifest: Manifest,
): Promise<LoadedDiskIndex> {
  const { index, indexState } = manifest;
  if (index === undefined) return rebuild(target, manifest, "the store had a memory index");
  if (indexState === undefined) return rebuild(target, manifest, "it was damaged or not copied");
  let keydir: DiskIndex | undefined;
  try {
    const runFiles = await openRunFiles(target, manifest, indexState.layout);
    keydir = new DiskIndex(target.options, runFiles, indexState, manifest, target.files);
    target.files.closeWithFiles(keydir);
    await runFiles.check(indexState.layout);
    if (target.options.readOnly) keydir.tree.current.keepOpen();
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

function openRunFiles(
  target: LoadTarget,
  { storeId }: Manifest,
  layout: RunLayout,
): Promise<RunFiles> {
  const { directory, keys, options } = target;
  const { clock, random } = options;
  const { descriptors } = target.files;
  const { cache, flushEntries } = MemoryPool.of(options.indexMemory);
  const sizes = runSizes(Math.min(options.memtableEntries, flushEntries), flushEntries, options);
  const ports = { descriptors, clock, random };
  return RunFiles.open({ ...ports, directory, keys, storeId, cache, sizes }, layout);
}

async function rebuild(
  target: LoadTarget,
  manifest: Manifest,
  reason: string,
): Promise<LoadedDiskIndex> {
  const { options, files } = target;
  const runFiles = await openRunFiles(target, manifest, []);
  files.closeWithFiles(runFiles);
  // Do not reuse the old run ids. After a crash the manifest still lists those runs, and they must
  // then be found missing.
  runFiles.reserveIds(manifest.indexState?.layout ?? []);
  await runFiles.removeUnnamed([]);
  const built = await rebuildIndex(target, manifest.storeId, runFiles);
  const { layout, keys, highestSequence, scan } = built;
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
  const keydir = new DiskIndex(options, runFiles, state, manifest, files);
  files.closeWithFiles(keydir);
  const { ignoredHints } = built;
  const report = listed.length === 0 ? { ignoredHints } : { ignoredHints, indexRebuilt: reason };
  return loaded(keydir, state, built, report);
}

function loaded(
  keydir: DiskIndex,
  state: IndexState,
  sink: RecordSink,
  report: Partial<OpenReport> = {},
): LoadedDiskIndex {
  const removeUnnamedRuns = () => keydir.runFiles.removeUnnamed(state.layout);
  return {
    keydir,
    state,
    sink,
    report,
    removeUnnamedRuns,
    reservedBytes: () => reservedBytes(keydir),
  };
}

async function replay(
  target: LoadTarget,
  keydir: DiskIndex,
  state: IndexState,
): Promise<LoadedDiskIndex> {
  const { files, options } = target;
  for (const { id, liveBytes, minSequence = Number.POSITIVE_INFINITY } of state.files) {
    if (files.has(id)) Object.assign(files.get(id), { liveBytes, minSequence });
  }
  const sink = new Replay(keydir, files);
  const slices = new WorkSlices(options.clock);
  const { totalBytes } = files;
  let loadedBytes = 0;
  for (const file of files.list()) {
    if (!file.isMerged && file.id >= state.replayFileId) {
      const from = file.id === state.replayFileId ? state.replayPosition : DATA_HEADER_BYTES;
      await sink.scanFile(target, file, from, slices);
    }
    loadedBytes += file.size;
    options.onOpenProgress({ loadedBytes, totalBytes });
  }
  const isShort = keydir.active.count <= options.memtableEntries * COUNTED_SHARE;
  const isSmall = keydir.tree.stats().bytes <= options.countedIndexBytes;
  if (isShort || isSmall || !options.deferCounts) await keydir.counts.finish();
  return loaded(keydir, state, sink);
}

class Replay extends RecordSink {
  readonly #index: DiskIndex;
  readonly #files: FileSet;
  readonly #old = createLocation();

  constructor(index: DiskIndex, files: FileSet) {
    super();
    this.#index = index;
    this.#files = files;
    this.highestSequence = index.highestSequence;
  }

  loadCopy(file: DataFile, record: LoadedRecord, key: KeySlice): void {
    const location = this.note(file, record, record.recordSize);
    if (location === undefined) return;
    const { sequence, flags } = record;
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
    index.set(key, location);
    file.liveBytes += record.recordSize;
  }
}
