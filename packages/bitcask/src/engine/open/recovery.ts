/**
 * Rebuilds the keydir from a store's files, and mends the end of the active file. Nothing is
 * written before everything has been read and found sound.
 * 1. The manifest names the files; one that is missing or too short is corruption.
 * 2. The image of the index fills the keydir, or else hints do. Later records follow.
 *    For a disk index, see `index/disk/disk-index-loader.ts`.
 * 3. A torn end of the active file is cut. What may have been in the page cache only is written
 *    once more and synced: after a failed fsync the cache can hold bytes that the disk never got.
 * 4. The caller removes the leftovers of an interrupted rotation or merge.
 *
 * The *keydir* is the key index, an *image* is a saved copy of it, and a *hint* lists one data file's
 * keys.
 */

import type { FileHandle, FileSystem } from "@titan/platform";
import { DataFile, dataFileName, hintFileName } from "../../files/data-file.js";
import type { FileSet } from "../../files/file-set.js";
import { DATA_HEADER_BYTES, decodeDataFileHeader } from "../../files/format/data-file-header.js";
import { IMAGE_NAME } from "../../files/format/image-format.js";
import type { Manifest, ManifestFile } from "../../files/format/manifest.js";
import { endOfContent } from "../../files/record-scanner.js";
import {
  createKeyIndex,
  importDiskIndex,
  type LoadedDiskIndex,
} from "../../index/create-key-index.js";
import type { KeyIndex } from "../../index/key-index.js";
import {
  type FileScan,
  type HintReceiver,
  loadHint,
  readHint,
} from "../../index/load/file-loader.js";
import { IndexLoader } from "../../index/load/index-loader.js";
import type { LoadTarget, RecordSink } from "../../index/load/record-sink.js";
import { TransientKeys } from "../../index/load/transient-keys.js";
import { BitcaskError, corruption, isBitcaskError, RESTORE_OR_REPAIR } from "../../model/errors.js";
import type { ResolvedOptions } from "../../model/options.js";
import type { IgnoredFile, OpenReport } from "../../model/stats.js";
import { readFailure, readFault, writeFailure } from "../../model/system/io-errors.js";
import { WorkSlices } from "../../model/work-slices.js";
import { canReplay, ImageTail, tailBytes, tailLimit } from "./image-tail.js";
import { type IndexImage, openIndexImage } from "./index-image.js";
import type { OpenedImage } from "./index-image-file.js";

const REWRITE_CHUNK_BYTES = 1024 * 1024;
/** A shorter tail is scanned even if its file has a hint. */
const MIN_HINTED_TAIL_BYTES = 1024 * 1024;

export interface RecoveredState {
  readonly keydir: KeyIndex;
  readonly disk: LoadedDiskIndex | undefined;
  readonly nextSequence: number;
  readonly timeFloorMs: number;
  /** The file that takes writes; `undefined` in a store that has none yet. */
  readonly active: DataFile | undefined;
  readonly report: OpenReport;
  /** The image that the keydir was filled from and still reads. It is closed with the files. */
  readonly image: OpenedImage | undefined;
}

/** A loaded index, with the sink that collected facts about its records. */
interface Loaded {
  readonly keydir: KeyIndex;
  readonly sink: RecordSink;
  readonly image?: OpenedImage;
}

/**
 * Recovers a store at opening. With `readOnly`, it repairs and writes nothing, and keeps every file
 * open.
 */
export class Recovery {
  readonly #target: LoadTarget;
  readonly #options: ResolvedOptions;
  readonly #fileSystem: FileSystem;
  readonly #manifest: Manifest;
  readonly #files: FileSet;
  readonly #slices: WorkSlices;
  readonly #ignoredHints: IgnoredFile[] = [];

  constructor(target: LoadTarget, manifest: Manifest) {
    const { options, files } = target;
    this.#target = target;
    this.#options = options;
    this.#fileSystem = options.fileSystem;
    this.#manifest = manifest;
    this.#files = files;
    this.#slices = new WorkSlices(options.clock);
  }

  /** @throws BitcaskError as `Bitcask.open` does */
  async run(): Promise<RecoveredState> {
    const files: DataFile[] = [];
    for (const listed of this.#manifest.files) {
      const file = await this.#openFile(listed);
      this.#files.add(file);
      if (file.isSealed && !this.#options.readOnly) this.#files.closeIdle(file);
      files.push(file);
    }
    const [active, second] = files.filter(({ isSealed }) => !isSealed);
    if (second !== undefined) throw unusable(second.path, "the manifest names two active files");
    const disk = await this.#loadDiskIndex();
    const loaded: Loaded =
      disk ?? (await this.#loadImage(files)) ?? (await this.#loadBounded(files));
    const { scan, highestSequence, timeFloorMs, recordsScanned, hintEntriesLoaded } = loaded.sink;
    const mended = active && scan ? await this.#repairTail(active, scan) : undefined;
    return {
      keydir: loaded.keydir,
      disk,
      nextSequence: Math.max(this.#manifest.nextSequence, highestSequence + 1),
      timeFloorMs: Math.max(this.#manifest.timeFloorMs, timeFloorMs),
      active,
      image: loaded.image,
      report: {
        tornTail: mended?.tornTail,
        cutZeros: mended?.cutZeros,
        ignoredHints: this.#ignoredHints,
        removedFiles: [],
        foreignFiles: [],
        recordsScanned,
        hintEntriesLoaded,
        staleLockTakenOver: false,
        ...disk?.report,
      },
    };
  }

  /** A read-only store cannot build a disk index, so it uses one only if it already exists. */
  async #loadDiskIndex(): Promise<LoadedDiskIndex | undefined> {
    const options = this.#options;
    const { index, indexState } = this.#manifest;
    const isOnDisk = options.readOnly
      ? indexState !== undefined && options.index !== "memory"
      : (options.index ?? index) === "disk";
    if (!isOnDisk) return undefined;
    return (await importDiskIndex()).loadDiskIndex(this.#target, this.#manifest);
  }

  /** Opens a data file, and checks its size and header against the manifest. */
  async #openFile(listed: ManifestFile): Promise<DataFile> {
    const path = this.#fileSystem.join(this.#target.directory, dataFileName(listed.id));
    const stat = await this.#fileSystem.stat(path);
    if (stat === undefined) throw unusable(path, "it is missing, with all its records");
    if (stat.size < listed.durableBytes || (listed.isSealed && stat.size > listed.durableBytes)) {
      const message =
        `${path} has ${stat.size} bytes where ${listed.durableBytes} had been stored durably; ` +
        `it was truncated or replaced. ${RESTORE_OR_REPAIR}`;
      throw corruption(message, path, Math.min(stat.size, listed.durableBytes));
    }
    const mode = listed.isSealed || this.#options.readOnly ? "read" : "read-write";
    const handle = await this.#fileSystem.open(path, mode);
    try {
      const bytes = Buffer.alloc(DATA_HEADER_BYTES);
      const count = await handle.read(bytes, 0);
      const header = decodeDataFileHeader(bytes.subarray(0, count), path);
      if (header.fileId !== listed.id || header.storeId !== this.#manifest.storeId) {
        throw unusable(path, "its header names another file: it was renamed, swapped or copied in");
      }
      const { salt, isMerged } = header;
      const cipher = await this.#target.keys.cipherOf(header, path);
      const file = new DataFile({ id: listed.id, path, salt, isMerged, cipher, size: stat.size });
      file.durableSize = Math.max(listed.durableBytes, DATA_HEADER_BYTES);
      file.isSealed = listed.isSealed;
      file.keptTombstoneBytes = listed.keptTombstoneBytes;
      file.liveAtSequence = listed.liveAtSequence ?? 0;
      file.handle = handle;
      return file;
    } catch (error) {
      await handle.close().catch(() => undefined);
      throw error;
    }
  }

  /** @returns `undefined` if there is no usable image */
  async #loadImage(files: readonly DataFile[]): Promise<Loaded | undefined> {
    const path = this.#fileSystem.join(this.#target.directory, IMAGE_NAME);
    const cipher = this.#target.keys.cipherOfStore(this.#manifest.storeId);
    const image = await openIndexImage(this.#fileSystem, path, this.#manifest, cipher);
    if (image === undefined) return undefined;
    if (typeof image === "string") return this.#ignoreHint(path, image);
    this.#files.closeWithFiles(image);
    const loaded = await this.#loadTables(path, image, files);
    if (loaded !== undefined) return loaded;
    await image.close();
    for (const file of files) {
      file.liveBytes = 0;
      file.minSequence = Number.POSITIVE_INFINITY;
      file.hintedBytes = DATA_HEADER_BYTES;
    }
    return undefined;
  }

  async #loadTables(
    path: string,
    image: IndexImage,
    files: readonly DataFile[],
  ): Promise<Loaded | undefined> {
    const isCurrent = image.header.generation === this.#manifest.generation;
    if (isCurrent && !image.fits(files))
      return this.#ignoreHint(path, "created for a different set of files");
    // A crash may leave an outdated image behind, which is no damage.
    if (!canReplay(image.files, files)) return undefined;
    const keydir = createKeyIndex(this.#options);
    const fault = await image.load(keydir, this.#options);
    if (fault !== undefined) return this.#ignoreHint(path, fault);
    const keys = keydir.size;
    const limit = tailLimit(keys, this.#options.minImagedKeys);
    const tail = new ImageTail(keydir, image.files, files, this.#manifest.expiryCorrections);
    try {
      if (image.cleanup !== undefined) await this.#slices.run(image.cleanup);
      await this.#replay(tail, files);
    } catch (error) {
      if (!isBitcaskError(error) || error.file !== path) throw error;
      return this.#ignoreHint(path, "a block could not be read a second time");
    }
    const replayedRecords = tail.recordCount;
    const bytes = limit.bytes - tailBytes(image.files, files);
    const room = { records: limit.records - replayedRecords, bytes };
    // Replaying does not enforce the memory limit, so a full load decides whether the keys fit.
    if (room.records < 0 && keydir.allocatedBytes > this.#options.maxKeydirBytes) return undefined;
    tail.hintEntriesLoaded += keys;
    const opened = { source: image, replayedRecords, room, minKeys: keys - limit.records };
    return { keydir, sink: tail, image: opened };
  }

  async #replay(tail: ImageTail, files: readonly DataFile[]): Promise<void> {
    for (const file of files) {
      let from = tail.begin(file);
      if (from === file.size) continue;
      const isLong = file.size - from > Math.max(MIN_HINTED_TAIL_BYTES, file.size / 4);
      if (isLong || file.isMerged) from = Math.max(from, await this.#loadHintOf(tail, file));
      await tail.scanFile(this.#target, file, from, this.#slices);
      await this.#slices.run(tail.applying());
    }
    await this.#slices.run(tail.finishing());
  }

  /**
   * Loads the index into memory. A read-only store whose disk index is missing stays within that
   * index's memory budget.
   */
  async #loadBounded(files: readonly DataFile[]): Promise<Loaded> {
    const { index = this.#manifest.index, indexMemory, maxKeydirBytes } = this.#options;
    if (index !== "disk") return this.#loadFiles(files, maxKeydirBytes);
    return this.#loadFiles(files, indexMemory.maxBytes).catch((error: unknown) => {
      if (!isBitcaskError(error) || error.code !== "BITCASK_INDEX_FULL") throw error;
      const message =
        `${this.#target.directory} has no usable disk index, and its keys exceed indexMemory; ` +
        'open it for writing with index: "disk" once, or read it with index: "memory"';
      throw new BitcaskError({ code: error.code, message, file: this.#target.directory });
    });
  }

  async #loadFiles(files: readonly DataFile[], maxKeydirBytes: number): Promise<Loaded> {
    const keydir = createKeyIndex({ ...this.#options, maxKeydirBytes });
    const { expiryCorrections } = this.#manifest;
    const loader = new IndexLoader(keydir, (id) => this.#files.get(id), expiryCorrections);
    if (maxKeydirBytes !== Number.POSITIVE_INFINITY) {
      const { count, keyBytes } = await this.#countTransientKeys(files);
      loader.keys.allowForTransient(count, keyBytes);
    }
    const { totalBytes } = this.#files;
    let loadedBytes = 0;
    for (const file of files) {
      await loader.scanFile(this.#target, file, await this.#loadHintOf(loader, file), this.#slices);
      loadedBytes += file.size;
      this.#options.onOpenProgress({ loadedBytes, totalBytes });
    }
    await this.#slices.run(loader.keys.finishing());
    return { keydir, sink: loader };
  }

  /** It reads all files before the load, so that their order does not decide whether the keys fit. */
  async #countTransientKeys(files: readonly DataFile[]): Promise<TransientKeys> {
    const transient = new TransientKeys();
    const reported = this.#ignoredHints.length;
    for (const file of files) {
      const from = await this.#loadHintOf(transient, file);
      await transient.scanFile(this.#target, file, from, this.#slices);
    }
    // The load reports the same hints.
    this.#ignoredHints.length = reported;
    return transient;
  }

  #ignoreHint(file: string, reason: string): undefined {
    this.#ignoredHints.push({ file, reason });
    return undefined;
  }

  /**
   * Loads the file's hint, if it is usable.
   * @returns the position of the first record that it does not cover
   */
  async #loadHintOf(loader: RecordSink & HintReceiver, file: DataFile): Promise<number> {
    const path = this.#fileSystem.join(this.#target.directory, hintFileName(file.id));
    const { storeId } = this.#manifest;
    const reading = readHint(this.#fileSystem, path, file, storeId, this.#slices);
    const hint = await reading.catch(readFault);
    if (typeof hint === "string") this.#ignoreHint(path, hint);
    if (typeof hint !== "object") return DATA_HEADER_BYTES;
    await this.#slices.run(loadHint(loader, file, hint));
    loader.hintEntriesLoaded += hint.entryCount;
    file.hintedBytes = hint.coveredBytes;
    return hint.coveredBytes;
  }

  async #repairTail(file: DataFile, scan: FileScan): Promise<Partial<OpenReport>> {
    const handle = this.#files.handleOf(file);
    const before = file.size;
    if (this.#options.readOnly) {
      // The remaining bytes may be another process's write in progress, so ignore them instead of
      // truncating.
      file.size = scan.end;
      return {};
    }
    const source = { handle, path: file.path };
    const bytes =
      scan.fault === undefined ? 0 : (await endOfContent(source, scan.end, before)) - scan.end;
    const durable = Math.max(file.durableSize, scan.provenDurable);
    try {
      if (durable < scan.end) await rewriteRange(file.path, handle, durable, scan.end);
      if (scan.end < before || durable < scan.end) {
        await handle.truncate(scan.end);
        await handle.sync();
      }
    } catch (error) {
      throw writeFailure(error, "repair the end of", file.path);
    }
    file.size = scan.end;
    file.durableSize = scan.end;
    const cut = { file: file.path, offset: scan.end };
    if (scan.fault !== undefined) return { tornTail: { ...cut, bytes, reason: scan.fault } };
    return scan.end < before ? { cutZeros: { ...cut, bytes: before - scan.end } } : {};
  }
}

function unusable(path: string, what: string): BitcaskError {
  const message = `${path} is part of the store but cannot be used: ${what}. ${RESTORE_OR_REPAIR}`;
  return corruption(message, path);
}

/**
 * Rewrites the bytes in `[from, to)`. After a failed fsync, the page cache may consider them clean
 * although they never reached the disk. They are overwritten in place, so a crash meanwhile loses
 * nothing. One extra byte is written so that the file's size is persisted too, and the caller truncates
 * it.
 */
async function rewriteRange(
  path: string,
  handle: FileHandle,
  from: number,
  to: number,
): Promise<void> {
  const buffer = Buffer.allocUnsafe(Math.min(REWRITE_CHUNK_BYTES, to - from));
  for (let position = from; position < to; position += buffer.length) {
    const chunk = buffer.subarray(0, Math.min(buffer.length, to - position));
    const count = await handle.read(chunk, position).catch((error: unknown) => {
      throw readFailure(error, "read", path);
    });
    await handle.write(chunk.subarray(0, count), position);
  }
  await handle.write(Uint8Array.of(0), to);
  await handle.sync();
}
