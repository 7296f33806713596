/**
 * Makes the writes and syncs of an open file fail once the next opening would not find them. The
 * check comes before a write, so that a file which was restored in place is not damaged.
 */

import type { BasicFileHandle, FileHandle } from "../ports.js";
import { type CheckDepth, CheckPace } from "./check-pace.js";
import { statusOf, unlessRefused } from "./directory-ref.js";
import { WrittenBytes } from "./written-bytes.js";

export interface FileWatcher {
  /** @throws if the file, or the directory around it, is no longer the one that was opened */
  check(file: WatchedFile, depth: CheckDepth): void;
  onClosed(file: WatchedFile): void;
}

export class WatchedFile {
  /** The operating system's path to the file. */
  path: string;
  /**
   * The number of this process's renames and removals of the file that are in progress. The name is
   * not checked meanwhile.
   */
  moveCount = 0;
  /** False once this process has removed the name. */
  hasName = true;
  wasSynced = false;
  /** The directory's count of changes when the name was last checked. */
  checkedChange = -1;
  readonly #file: BasicFileHandle;
  readonly #watcher: FileWatcher;
  readonly #pace = new CheckPace();
  readonly #written: WrittenBytes;
  /** False for handles and file systems that cannot tell two files of one name apart. */
  readonly #hasIdentity: boolean;
  #change: string | undefined;
  #isSyncNext = false;
  #isClosed = false;

  /** Replaces the methods of `file` that change it. */
  constructor(file: BasicFileHandle, path: string, watcher: FileWatcher) {
    this.path = path;
    this.#file = file;
    this.#watcher = watcher;
    this.#written = new WrittenBytes(file, Number(unlessRefused(() => statusOf(path)?.size) ?? 0));
    this.#hasIdentity = unlessRefused(() => file.isAt?.(path)) === true;
    this.#watchWrites(file);
    this.#watchSyncs(file);
    this.#watchClosing(file);
  }

  /**
   * Returns what another program has done to the file, such as "truncated", or undefined. Once a
   * change is found, later calls return it too.
   */
  findChange(depth: CheckDepth, withName: boolean): string | undefined {
    if (!this.hasName) return undefined;
    this.#change ??= unlessRefused(
      () =>
        (withName ? this.#findNameChange() : undefined) ??
        this.#written.findChange(depth === "full"),
    );
    return this.#change;
  }

  get minSize(): number {
    return this.#written.minSize;
  }

  /**
   * Whether a file with equal content has taken the name, as after a deduplication. No data is lost
   * unless this handle is written again.
   */
  isReplacedByEqual(): boolean {
    const isEqual = (): boolean =>
      this.#findNameChange() === "replaced" && this.#written.areIn(this.path);
    return unlessRefused(isEqual) === true;
  }

  #findNameChange(): string | undefined {
    if (this.moveCount > 0 || this.#file.isAt?.(this.path) === true) return undefined;
    if (statusOf(this.path) === undefined) return "removed or renamed";
    return this.#hasIdentity ? "replaced" : undefined;
  }

  #check(depth: CheckDepth | undefined): void {
    if (this.#isClosed || (depth === undefined && this.#change === undefined)) return;
    this.#watcher.check(this, depth ?? "brief");
  }

  #beginWrite(chunk: Uint8Array, position: number): void {
    this.#check(this.#pace.beforeWrite());
    this.#written.forget(position, position + chunk.length);
  }

  #watchWrites(file: BasicFileHandle & Partial<Pick<FileHandle, "truncate">>): void {
    const write = file.write.bind(file);
    const writeSync: FileHandle["writeSync"] = file.writeSync.bind(file);
    const truncate = file.truncate?.bind(file);
    file.write = async (chunk, position) => {
      this.#beginWrite(chunk, position);
      await write(chunk, position);
      this.#written.note(chunk, position);
      this.#pace.afterWrite();
    };
    file.writeSync = (chunk, position, isSyncNext?: boolean) => {
      this.#beginWrite(chunk, position);
      writeSync(chunk, position, isSyncNext);
      this.#isSyncNext = isSyncNext === true;
      this.#written.note(chunk, position);
      if (!this.#isSyncNext) this.#pace.afterWrite();
    };
    if (truncate === undefined) return;
    file.truncate = async (size) => {
      this.#check("full");
      this.#written.forget(size, Number.POSITIVE_INFINITY);
      await truncate(size);
    };
  }

  #watchSyncs(file: BasicFileHandle): void {
    const sync = file.sync.bind(file);
    const syncSync = file.syncSync.bind(file);
    const writeDurably = file.writeDurably?.bind(file);
    file.sync = async () => {
      const followsWrite = this.#pace.hasJustWritten;
      await sync();
      this.wasSynced = true;
      this.#check(this.#pace.afterSync(followsWrite));
    };
    file.syncSync = () => {
      const followsWrite = this.#isSyncNext || this.#pace.hasJustWritten;
      this.#isSyncNext = false;
      syncSync();
      this.wasSynced = true;
      this.#check(this.#pace.afterSync(followsWrite));
    };
    if (writeDurably === undefined) return;
    file.writeDurably = async (chunk, position) => {
      this.#beginWrite(chunk, position);
      await writeDurably(chunk, position);
      this.#written.note(chunk, position);
      this.#check(this.#pace.afterSync(true));
    };
  }

  #watchClosing(file: BasicFileHandle): void {
    const watched =
      <T>(close: () => T) =>
      () => {
        this.#isClosed = true;
        this.#watcher.onClosed(this);
        return close();
      };
    file.close = watched(file.close.bind(file));
    file.closeSync = watched(file.closeSync.bind(file));
  }
}
