/**
 * Rebuilds the disk index from the data files and their hint files, with an external sort. The new
 * index takes effect only once the store's manifest lists its files.
 */

import { type DataFile, hintFileName } from "../../files/data-file.js";
import { DATA_HEADER_BYTES } from "../../files/format/data-file-header.js";
import { hintedRecordSize } from "../../files/format/hint-format.js";
import { TOMBSTONE } from "../../files/format/record-format.js";
import type { RunLayout } from "../../files/format/run-format.js";
import { HintCursor } from "../../files/hint-cursor.js";
import { openIfPresent } from "../../files/unreadable-blocks.js";
import type { IgnoredFile } from "../../model/stats.js";
import { readFault } from "../../model/system/io-errors.js";
import { WorkSlices } from "../../model/work-slices.js";
import type { Location } from "../key-index.js";
import type { KeySlice } from "../keys/key-probe.js";
import type { LoadedRecord } from "../load/batch-assembler.js";
import { hintEntryFault } from "../load/file-loader.js";
import { type LoadTarget, RecordSink } from "../load/record-sink.js";
import { ExternalSort, type SortLimits } from "./external-sort.js";
import type { RunFiles } from "./runs/run-files.js";
import { RunKey } from "./runs/run-key.js";
import { layoutOf } from "./runs/run-sizes.js";

const MIB = 1024 * 1024;
const MAX_BUFFER_BYTES = 32 * MIB;
/** The memory allowed for each input of a merge. */
const INPUT_BYTES = 32 * 1024;
const ENTRIES_PER_STEP = 512;
/** The part of the reported progress that stands for reading; the rest is the final merge. */
const READING_SHARE = 0.7;

interface RebuiltIndex extends RecordSink {
  readonly layout: RunLayout;
  readonly keys: number;
  readonly ignoredHints: IgnoredFile[];
}

/** The last rebuild of each memory budget. Stores that share a budget take turns. */
const lastRebuilds = new WeakMap<object, Promise<void>>();

/** Also recomputes the counters of each data file. After a failure, it removes what it wrote. */
export function rebuildIndex(
  target: LoadTarget,
  storeId: string,
  runFiles: RunFiles,
): Promise<RebuiltIndex> {
  const memory = target.options.indexMemory;
  const run = (): Promise<RebuiltIndex> =>
    new Rebuild(target, storeId, runFiles, sortLimits(runFiles, memory.maxBytes)).run();
  if (target.files.totalBytes === 0) return run();
  const rebuilt = lastRebuilds.get(memory)?.then(run) ?? run();
  // The budget may outlive the store, so the promise stored for it must retain neither the result
  // nor the error.
  const ignore = (): void => undefined;
  lastRebuilds.set(memory, rebuilt.then(ignore, ignore));
  return rebuilt;
}

function sortLimits({ options }: RunFiles, memoryBytes: number): SortLimits {
  const bufferBytes = Math.min(MAX_BUFFER_BYTES, memoryBytes / 3, 64 * options.sizes.runEntries);
  const fanIn = Math.floor(Math.min(bufferBytes / INPUT_BYTES, options.descriptors.maxOpenFiles));
  return { bufferBytes, fanIn: Math.max(4, fanIn) };
}

class Rebuild extends RecordSink implements RebuiltIndex {
  layout: RunLayout = [];
  keys = 0;
  readonly ignoredHints: IgnoredFile[] = [];
  readonly #target: LoadTarget;
  readonly #storeId: string;
  readonly #runFiles: RunFiles;
  readonly #slices: WorkSlices;
  readonly #sort: ExternalSort;
  readonly #key = new RunKey();
  readonly #totalBytes: number;
  /** The size of the files that have been read completely. */
  #readBytes = 0;
  /** Where the last record begins in the file that is being read. */
  #position = 0;
  #reportedBytes = 0;

  constructor(target: LoadTarget, storeId: string, runFiles: RunFiles, limits: SortLimits) {
    super();
    this.#target = target;
    this.#storeId = storeId;
    this.#runFiles = runFiles;
    this.#slices = new WorkSlices(target.options.clock);
    this.#sort = new ExternalSort(runFiles, limits, this.#slices);
    this.#totalBytes = target.files.totalBytes;
  }

  async run(): Promise<RebuiltIndex> {
    const totalBytes = this.#totalBytes;
    try {
      for (const file of this.#target.files.list()) await this.#read(file);
      const tier = await this.#sort.finish(
        (location) => this.#countIfLive(location),
        (fraction) => this.#report((READING_SHARE + (1 - READING_SHARE) * fraction) * totalBytes),
      );
      if (totalBytes > 0)
        this.#target.options.onOpenProgress({ loadedBytes: totalBytes, totalBytes });
      this.layout = layoutOf(tier, this.#runFiles.options.sizes);
      return this;
    } catch (error) {
      await this.#sort.abort();
      throw error;
    }
  }

  loadCopy(file: DataFile, record: LoadedRecord, key: KeySlice): void {
    this.#key.setBytes(key.bytes, key.start, key.length);
    this.#add(file, record, record.recordSize);
  }

  async drain(): Promise<void> {
    this.#report(READING_SHARE * (this.#readBytes + this.#position));
    if (this.#sort.isFull) await this.#sort.spill();
  }

  async #read(file: DataFile): Promise<void> {
    const { options, directory } = this.#target;
    file.liveBytes = 0;
    file.minSequence = Number.POSITIVE_INFINITY;
    file.hintedBytes = DATA_HEADER_BYTES;
    this.#position = 0;
    const path = options.fileSystem.join(directory, hintFileName(file.id));
    // If a hint fails half-way, its records are added twice, and the sort keeps one of each.
    const reason = await this.#readHint(file, path).catch(readFault);
    if (reason !== undefined) this.ignoredHints.push({ file: path, reason });
    await this.scanFile(this.#target, file, file.hintedBytes, this.#slices);
    this.#readBytes += file.size;
  }

  /** Adds the entries of the file's hint. @returns the reason if a hint exists but is unusable */
  async #readHint(file: DataFile, path: string): Promise<string | undefined> {
    const about = { fileId: file.id, storeId: this.#storeId, salt: file.salt, cipher: file.cipher };
    const handle = await openIfPresent(this.#target.options.fileSystem, path);
    const hint = await HintCursor.open(handle, about, file.size);
    if (typeof hint !== "object") return hint;
    const { entry, header } = hint;
    try {
      for (let count = 1; !hint.isAtEnd; hint.next(), count++) {
        const fault = hintEntryFault(entry, header.coveredBytes, file);
        if (fault !== undefined) return fault;
        this.#key.setBytes(hint.key);
        this.#add(file, entry, hintedRecordSize(entry));
        if (count % ENTRIES_PER_STEP !== 0 && !this.#sort.isFull) continue;
        await this.drain();
        await this.#slices.pause();
      }
    } finally {
      await hint.close().catch(() => undefined);
    }
    if (hint.fault !== undefined) return hint.fault;
    this.hintEntriesLoaded += header.entryCount;
    file.hintedBytes = header.coveredBytes;
    return undefined;
  }

  /** Adds a record of the key in `#key`. A deletion is sorted as a location of size 0. */
  #add(file: DataFile, record: Omit<LoadedRecord, "recordSize">, size: number): void {
    const location = this.note(file, record, record.flags & TOMBSTONE ? 0 : size);
    if (location === undefined) return;
    this.#position = location.position;
    this.#sort.add(this.#key, location);
  }

  #countIfLive({ fileId, size }: Location): boolean {
    if (size === 0) return false;
    this.#target.files.get(fileId).liveBytes += size;
    this.keys += 1;
    return true;
  }

  /** Reports progress at most a thousand times, and never reports 100% before the end. */
  #report(bytes: number): void {
    const totalBytes = this.#totalBytes;
    const loadedBytes = Math.min(Math.floor(bytes), totalBytes - 1);
    if (loadedBytes - this.#reportedBytes < totalBytes / 1000) return;
    this.#reportedBytes = loadedBytes;
    this.#target.options.onOpenProgress({ loadedBytes, totalBytes });
  }
}
