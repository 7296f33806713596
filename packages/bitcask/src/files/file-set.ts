/**
 * The data files of a store and their descriptors. Sealed files without a read in progress may be
 * closed at any time, to keep within `maxOpenFiles`. A file that a merge has
 * replaced is unlinked once no reader pins it, unless the set is closed by then: another process
 * may own the directory, and the next opening removes such files.
 */

import { ChurnSet, type FileHandle, posixCode } from "@titan/platform";
import { storeClosed } from "../model/errors.js";
import { toBitcaskError } from "../model/system/io-errors.js";
import type { DataFile } from "./data-file.js";
import type { Descriptors, Reopenable } from "./descriptors.js";
import { DATA_HEADER_BYTES } from "./format/data-file-header.js";
import {
  type RecordVisitor,
  type ScanEnd,
  type ScanPauses,
  scanRecords,
} from "./record-scanner.js";

export class FileSet {
  readonly descriptors: Descriptors;
  readonly #keepsAllOpen: boolean;
  readonly #files = new Map<number, DataFile>();
  /** Replaced files that readers still pin, or whose unlink has not happened yet. */
  readonly #retired = new Set<DataFile>();
  readonly #views = new ChurnSet<FileView>();
  /** The position of each file in the order in which they were added. */
  readonly #addedAt = new WeakMap<DataFile, number>();
  #addedCount = 0;
  readonly #open = new Map<DataFile, Reopenable>();
  #readCount = 0;
  #onReadsDone: (() => void) | undefined;
  readonly #others: { close(): Promise<void> }[] = [];
  // Invariant: once this is true, no descriptor is open, and no file is opened or unlinked.
  #isClosed = false;
  /** Called when a retired file may be unlinked. */
  onUnpinned: ((file: DataFile) => void) | undefined;

  /** @param keepsAllOpen true for a read-only store, whose files another process may remove */
  constructor(descriptors: Descriptors, keepsAllOpen = false) {
    this.descriptors = descriptors;
    this.#keepsAllOpen = keepsAllOpen;
  }

  add(file: DataFile): void {
    this.#files.set(file.id, file);
    this.#addedAt.set(file, ++this.#addedCount);
    if (file.handle !== undefined) this.#noteOpen(file);
  }

  /** The file with this id, which must be in use. */
  get(fileId: number): DataFile {
    const file = this.#files.get(fileId);
    if (file === undefined) throw new Error(`assertion: no data file ${fileId}`);
    return file;
  }

  has(fileId: number): boolean {
    return this.#files.has(fileId);
  }

  /** Files in use, by ascending id. */
  list(): DataFile[] {
    return [...this.#files.values()].sort((a, b) => a.id - b.id);
  }

  get totalBytes(): number {
    let bytes = 0;
    for (const { size } of this.#files.values()) bytes += size;
    return bytes;
  }

  /** The live bytes of all files, and the dead bytes of the sealed ones. */
  totals(): { readonly liveBytes: number; readonly sealedDeadBytes: number } {
    let liveBytes = 0;
    let sealedDeadBytes = 0;
    for (const file of this.#files.values()) {
      liveBytes += file.liveBytes;
      if (file.isSealed) sealedDeadBytes += file.deadBytes;
    }
    return { liveBytes, sealedDeadBytes };
  }

  /**
   * Returns an open descriptor of `file`. Unless a read is using it, it is valid only until the
   * store opens another file.
   * @throws BitcaskError `BITCASK_CLOSED`, `BITCASK_CORRUPT`, `BITCASK_READ_FAILED` and others
   */
  handleOf(file: DataFile): FileHandle {
    file.lastUsed = ++this.descriptors.tick;
    if (file.handle !== undefined) return file.handle;
    if (this.#isClosed) throw storeClosed();
    try {
      file.handle = this.descriptors.fileSystem.openSync(file.path, "read");
    } catch (error) {
      const isGone = posixCode(error) === "ENOENT";
      const otherwise = isGone ? "BITCASK_CORRUPT" : "BITCASK_READ_FAILED";
      throw toBitcaskError(error, { action: "open", file: file.path, otherwise });
    }
    this.#noteOpen(file);
    return file.handle;
  }

  /** Closes the descriptor of a sealed file that no read uses. */
  closeIdle(file: DataFile): void {
    if (file.isSealed && file.readCount === 0) this.#closeHandle(file);
  }

  /** Keeps `file` on disk, and its descriptor open, while `use` runs. For one job at a time. */
  async withHandle<T>(file: DataFile, use: (handle: FileHandle) => Promise<T>): Promise<T> {
    const handle = this.handleOf(file);
    file.readCount += 1;
    this.#beginRead(file);
    try {
      return await use(handle);
    } finally {
      file.readCount -= 1;
      this.#endRead(file);
    }
  }

  /** As `withHandle`, for a single read. It waits while too many others hold descriptors. */
  async read<T>(file: DataFile, read: (handle: FileHandle) => Promise<T>): Promise<T> {
    this.#beginRead(file);
    const turn = this.descriptors.beginRead();
    try {
      if (turn !== undefined) await turn;
      return await this.withHandle(file, read);
    } finally {
      this.descriptors.endRead();
      this.#endRead(file);
    }
  }

  /**
   * Runs a read that does not know yet which file it needs. All files are kept until it ends, and
   * closing waits for it.
   * @param like a view whose files are needed. It is copied, so it may be released meanwhile.
   */
  async readInView<T>(read: (view: FileView) => Promise<T>, like?: FileView): Promise<T> {
    const view = like?.copy() ?? this.openView();
    this.#readCount += 1;
    try {
      return await read(view);
    } finally {
      view.release();
      if (--this.#readCount === 0) this.#onReadsDone?.();
    }
  }

  get readsInFlight(): number {
    return this.#readCount;
  }

  /** A reader of a pinned file. Closing the store waits only for a read that is in progress. */
  readerOf(file: DataFile): Pick<FileHandle, "read"> {
    return { read: (into, position) => this.read(file, (handle) => handle.read(into, position)) };
  }

  /** Visits all records of `file`, as one read. */
  scan(file: DataFile, visit: RecordVisitor, pauses?: ScanPauses): Promise<ScanEnd> {
    const { salt, cipher, path, size } = file;
    return this.withHandle(file, (handle) =>
      scanRecords({ handle, salt, cipher, path }, DATA_HEADER_BYTES, size, visit, pauses),
    );
  }

  pin(file: DataFile): void {
    file.pinCount += 1;
  }

  unpin(file: DataFile): void {
    if (file.pinCount <= 0) throw new Error("assertion: unpin without pin");
    file.pinCount -= 1;
    if (this.#isClosed) return;
    if (file.pinCount === 0 && this.#retired.has(file)) this.onUnpinned?.(file);
  }

  /**
   * Opens a view that keeps all current files.
   * @param movedUpTo the view follows the records up to this sequence number to the files that merges
   *   move them to. It keeps such a file if one of those records was replaced there.
   */
  openView(movedUpTo = 0): FileView {
    const view = new FileView(this, this.#views, this.#addedCount, movedUpTo);
    this.#views.add(view);
    return view;
  }

  /**
   * Takes `file` out of use.
   * @param oldestLeft the lowest sequence number among its values that the merge has not moved
   * @returns whether it may be unlinked now
   */
  retire(file: DataFile, oldestLeft: number): boolean {
    const addedAt = this.#addedAt.get(file) ?? 0;
    for (const view of this.#views.values()) {
      if (view.needs(addedAt, oldestLeft)) view.keep(file);
    }
    this.#files.delete(file.id);
    this.#retired.add(file);
    return file.pinCount === 0;
  }

  /**
   * Closes and removes a retired file. After a failure, the next opening removes it. Truncating it
   * in steps would stall the disk less, but a checkpoint or a read-only store may still use it.
   */
  async unlinkRetired(file: DataFile, extraPaths: readonly string[]): Promise<void> {
    if (this.#isClosed) throw new Error("assertion: unlink in a closed set of files");
    this.#retired.delete(file);
    this.#closeHandle(file);
    const { fileSystem } = this.descriptors;
    await fileSystem.unlink(file.path);
    for (const path of extraPaths) await fileSystem.unlink(path).catch(() => undefined);
  }

  /** Waits for the reads in flight. One caller at a time. */
  async readsDone(): Promise<void> {
    if (this.#readCount === 0) return;
    await new Promise<void>((resolve) => {
      this.#onReadsDone = resolve;
    });
  }

  /** Waits for reads in progress, then closes every descriptor, permanently. */
  async closeAll(): Promise<void> {
    if (this.#readCount > 0) await this.readsDone();
    this.#isClosed = true;
    for (const file of [...this.#files.values(), ...this.#retired]) this.#closeHandle(file);
    for (const other of this.#others) await other.close().catch(() => undefined);
  }

  /** Closes `other` together with the data files. */
  closeWithFiles(other: { close(): Promise<void> }): void {
    this.#others.push(other);
  }

  #noteOpen(file: DataFile): void {
    const open: Reopenable = {
      lastUsed: () => (file.isSealed && file.readCount === 0 ? file.lastUsed : Infinity),
      close: () => this.#closeHandle(file),
    };
    this.#open.set(file, open);
    if (!this.#keepsAllOpen) this.descriptors.offer(open);
  }

  #beginRead(file: DataFile): void {
    this.#readCount += 1;
    this.pin(file);
  }

  #endRead(file: DataFile): void {
    this.#readCount -= 1;
    this.unpin(file);
    if (this.#readCount === 0) this.#onReadsDone?.();
  }

  #closeHandle(file: DataFile): void {
    if (file.handle === undefined) return;
    file.handle.closeSync();
    file.handle = undefined;
    this.descriptors.forget(this.#open.get(file) as Reopenable);
    this.#open.delete(file);
  }
}

/**
 * Keeps the files that a snapshot of the keydir points into, until it is released. It pins a file
 * only when that is retired, so opening a view costs the same however many files there are.
 */
export class FileView {
  readonly #set: FileSet;
  readonly #openViews: ChurnSet<FileView>;
  readonly #addedCount: number;
  readonly #movedUpTo: number;
  #retired: Map<number, DataFile> | undefined;

  constructor(set: FileSet, openViews: ChurnSet<FileView>, addedCount: number, movedUpTo: number) {
    this.#set = set;
    this.#openViews = openViews;
    this.#addedCount = addedCount;
    this.#movedUpTo = movedUpTo;
  }

  /** Whether the view may read a file that is being retired. See {@link FileSet.retire}. */
  needs(addedAt: number, oldestLeft: number): boolean {
    return addedAt <= this.#addedCount || oldestLeft <= this.#movedUpTo;
  }

  /** Pins a file that is being retired. */
  keep(file: DataFile): void {
    this.#set.pin(file);
    this.#retired ??= new Map();
    this.#retired.set(file.id, file);
  }

  copy(): FileView {
    const view = new FileView(this.#set, this.#openViews, this.#addedCount, this.#movedUpTo);
    for (const file of this.#retired?.values() ?? []) view.keep(file);
    this.#openViews.add(view);
    return view;
  }

  get(fileId: number): DataFile {
    return this.#retired?.get(fileId) ?? this.#set.get(fileId);
  }

  /** Idempotent. */
  release(): void {
    this.#openViews.delete(this);
    const retired = this.#retired;
    this.#retired = undefined;
    if (retired !== undefined) for (const file of retired.values()) this.#set.unpin(file);
  }
}
