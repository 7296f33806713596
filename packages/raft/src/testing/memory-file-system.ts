/**
 * An in-memory file system that fails on demand: power cuts, failed syncs and writes, a full disk,
 * and slow or hanging calls. It is deterministic, given the same results from `fate` and `choose`.
 * A call's changes are visible at once, even if its completion is delayed.
 *
 * Directories, files and handles come from the platform package. This module adds only delays and
 * failures.
 */

import { posix } from "node:path";
import {
  type Choose,
  type Effect,
  type HandleOwner,
  MemoryFileHandle,
  type OperationRequest,
  SECTOR_BYTES,
} from "@titan/platform/testing";
import type { Clock, FileHandle, FileStat, FileSystem, OpenMode } from "../wal/ports.js";
import { DiskError, type DiskFile, MemoryDisk } from "./memory-disk.js";

/** A call of the file system. */
export interface DiskOperation {
  readonly kind:
    | "open"
    | "create"
    | "read"
    | "write"
    | "sync"
    | "size"
    | "close"
    | "list"
    | "stat"
    | "make-directory"
    | "rename"
    | "link"
    | "unlink"
    | "sync-directory";
  readonly path: string;
}

/** The delay and the failure that a test gives a call. */
export interface DiskFate {
  /** Delays the answer; `Infinity` hangs. Blocking calls do not wait. @default 0 */
  readonly delayMs?: number;
  /** Fails the call with this POSIX code; a write may then have been done in part. */
  readonly error?: string;
}

export interface MemoryFileSystemOptions {
  /** @default an empty one */
  readonly disk?: MemoryDisk;
  /** The clock that delayed calls wait for. */
  readonly clock?: Pick<Clock, "schedule">;
  /** Decides the fate of each call. @default all succeed at once */
  readonly fate?: (operation: DiskOperation) => DiskFate | undefined;
  /** Decides how much of a failed write or sync was done. @default nothing */
  readonly choose?: Choose;
}

export class MemoryFileSystem implements FileSystem {
  readonly disk: MemoryDisk;
  /** Bytes that all files may take; a write past it is cut short with `ENOSPC`. May change. */
  capacityBytes = Number.POSITIVE_INFINITY;
  readonly #options: MemoryFileSystemOptions;

  constructor(options: MemoryFileSystemOptions = {}) {
    this.#options = options;
    this.disk = options.disk ?? new MemoryDisk();
  }

  get freeBytes(): number {
    if (this.capacityBytes === Number.POSITIVE_INFINITY) return this.capacityBytes;
    return Math.max(0, this.capacityBytes - this.disk.usedBytes);
  }

  join(...segments: readonly string[]): string {
    return posix.join(...segments);
  }

  open(path: string, mode: OpenMode): Promise<FileHandle> {
    return this.run(openOperation(path, mode), () => this.#open(path, mode));
  }

  openSync(path: string, mode: OpenMode): FileHandle {
    return this.runSync(openOperation(path, mode), () => this.#open(path, mode));
  }

  list(directory: string): Promise<readonly string[]> {
    return this.run({ kind: "list", path: directory }, () => this.disk.list(directory));
  }

  stat(path: string): Promise<FileStat | undefined> {
    return this.run({ kind: "stat", path }, () => this.disk.stat(path));
  }

  makeDirectory(path: string): Promise<void> {
    return this.run({ kind: "make-directory", path }, () => this.disk.makeDirectory(path));
  }

  rename(from: string, to: string): Promise<void> {
    return this.run({ kind: "rename", path: from }, () => this.disk.rename(from, to));
  }

  link(existing: string, created: string): Promise<void> {
    return this.run({ kind: "link", path: existing }, () => this.disk.link(existing, created));
  }

  unlink(path: string): Promise<void> {
    return this.run({ kind: "unlink", path }, () => this.disk.unlink(path));
  }

  syncDirectory(directory: string): Promise<void> {
    const operation = { kind: "sync-directory", path: directory } as const;
    return this.run(operation, () => undefined, {
      end: () => this.disk.syncDirectory(directory),
    });
  }

  /**
   * @internal Runs an asynchronous call.
   * @param ends callbacks for the call's completion: `end` on success, `fail` on failure
   */
  async run<Result>(
    operation: DiskOperation,
    effect: () => Result,
    ends: { readonly end?: () => void; readonly fail?: (code: string) => void } = {},
  ): Promise<Result> {
    const { clock, fate } = this.#options;
    const { delayMs = 0, error } = fate?.(operation) ?? {};
    // The call takes effect at once. Only its completion is delayed.
    const result = error === undefined ? effect() : undefined;
    if (delayMs !== 0) {
      await new Promise<void>((resolve) => {
        if (delayMs < Number.POSITIVE_INFINITY) clock?.schedule(delayMs, resolve);
      });
    }
    if (error !== undefined) {
      ends.fail?.(error);
      throw new DiskError(error, operation.path);
    }
    ends.end?.();
    return result as Result;
  }

  /** @internal A call that blocks. */
  runSync<Result>(
    operation: DiskOperation,
    effect: () => Result,
    fail?: (code: string) => void,
  ): Result {
    const { error } = this.#options.fate?.(operation) ?? {};
    if (error === undefined) return effect();
    fail?.(error);
    throw new DiskError(error, operation.path);
  }

  /** @internal */
  choose(count: number): number {
    return this.#options.choose?.(count) ?? 0;
  }

  #open(path: string, mode: OpenMode): FileHandle {
    const isNew = mode === "create-exclusive";
    const file = isNew ? this.disk.create(path) : this.disk.file(path);
    return new FatedHandle(this, file as DiskFile, path, mode !== "read");
  }
}

/**
 * Extends the platform's handle: a sync in progress succeeds even if the handle is closed
 * meanwhile, and a failed sync decides sector by sector what was written.
 */
class FatedHandle extends MemoryFileHandle {
  readonly #fileSystem: MemoryFileSystem;
  readonly #file: DiskFile;
  readonly #sync: DiskOperation;

  constructor(fileSystem: MemoryFileSystem, file: DiskFile, path: string, isWritable: boolean) {
    super(ownerOf(fileSystem), file, path, isWritable);
    this.#fileSystem = fileSystem;
    this.#file = file;
    this.#sync = { kind: "sync", path };
  }

  override sync(): Promise<void> {
    const through = this.#file.beginSync();
    return this.#fileSystem.run(this.#sync, () => this.assertOpen(), {
      end: () => this.#file.endSync(through),
      fail: () => this.#failSync(through),
    });
  }

  override syncSync(): void {
    const through = this.#file.beginSync();
    const fail = (): void => this.#failSync(through);
    this.#fileSystem.runSync(this.#sync, () => this.assertOpen(), fail);
    this.#file.endSync(through);
  }

  #failSync(through: number): void {
    this.#file.failSync(through, (count) => this.#fileSystem.choose(count));
  }
}

/** Lets `fate` decide a handle's reads and writes, and `choose` how much of a failed write is done. */
function ownerOf(fileSystem: MemoryFileSystem): HandleOwner {
  const callOf = <Result>(
    { kind, path, length = 0 }: OperationRequest,
    effect: Effect<Result>,
  ) => ({
    operation: { kind, path } as DiskOperation,
    succeed: () => effect(undefined),
    fail: (code: string): void => {
      if (kind !== "write") return;
      const writtenBytes = fileSystem.choose(Math.ceil(length / SECTOR_BYTES) + 1) * SECTOR_BYTES;
      effect({ type: "error", code, writtenBytes });
    },
  });
  return {
    run(request, effect) {
      const { operation, succeed, fail } = callOf(request, effect);
      return fileSystem.run(operation, succeed, { fail });
    },
    runSync(request, effect) {
      const { operation, succeed, fail } = callOf(request, effect);
      return fileSystem.runSync(operation, succeed, fail);
    },
    room: () => fileSystem.freeBytes,
    fullCode: "ENOSPC",
    maxFileBytes: Number.POSITIVE_INFINITY,
    createError: (code, path) => new DiskError(code, path),
  };
}

function openOperation(path: string, mode: OpenMode): DiskOperation {
  return { kind: mode === "create-exclusive" ? "create" : "open", path };
}
