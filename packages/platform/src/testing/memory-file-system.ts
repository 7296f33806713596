/**
 * The {@link FileSystem} port in memory, for tests that need a disk which fails on demand: power cuts
 * that lose any legal subset of unsynced effects, failed syncs, full disks, bit rot, slow and hanging
 * calls. Deterministic: the same calls, faults and choices give the same outcome.
 *
 * The disk assumptions are in `memory-file.ts` and `directory-tree.ts`.
 */
import { posix } from "node:path";
import type { Clock, FileHandle, FileStat, FileSystem, OpenMode } from "../ports.js";
import type { CrashChoice, CrashDecision } from "./crash-choice.js";
import {
  type Fault,
  FaultPlan,
  FileSystemError,
  isChange,
  type Operation,
  type OperationKind,
  type OperationRequest,
  PowerCutError,
} from "./fault-plan.js";
import { MemoryDisk } from "./memory-disk.js";
import { type Effect, type HandleOwner, MemoryFileHandle } from "./memory-file-handle.js";

/** A clock that blocking calls can move; {@link ManualClock} is one. */
export interface MovableClock extends Clock {
  /** Moves time forward, running what falls due on the way. */
  advance(milliseconds: number): void;
}

/** How a {@link MemoryFileSystem} behaves; all can be left out. */
export interface MemoryFileSystemOptions {
  /** Bytes that files may take in all; a write past it is cut short with `ENOSPC`. @default Infinity */
  readonly capacityBytes?: number | undefined;
  /** The error of a write that finds no room; `"EDQUOT"` simulates a quota. @default "ENOSPC" */
  readonly fullCode?: string | undefined;
  /**
   * The maximum size of a file, as with FAT32's 4 GiB or `ulimit -f`. Growing beyond it fails with
   * `EFBIG`. @default Infinity
   */
  readonly maxFileBytes?: number | undefined;
  /**
   * The calls that this file system does not support, with their error codes. For example, `{ link:
   * "EPERM" }` simulates exFAT, and `{ "sync-directory": "EINVAL" }` many network shares.
   * @default all calls are supported
   */
  readonly refuses?: Readonly<Partial<Record<OperationKind, string>>> | undefined;
  /**
   * Whether removing or replacing an open file fails with `EBUSY`, as on Windows. @default false
   */
  readonly keepsOpenFiles?: boolean | undefined;
  /** Handles that may be open at once; one more fails with `EMFILE`. @default Infinity */
  readonly maxOpenHandles?: number | undefined;
  /** The clock that faults of type `"delay"` wait for. @default none: such a fault is refused */
  readonly clock?: MovableClock | undefined;
  /**
   * Awaited by each asynchronous call between its start and its effect, to shuffle the order in which
   * concurrent calls take effect. @default none: the effect comes with the call
   */
  readonly defer?: ((operation: Operation) => Promise<void>) | undefined;
}

/**
 * For these calls, the handle applies an injected error itself, because the call may partly take
 * effect.
 */
const HANDLE_CALLS = new Set<OperationKind>(["read", "write", "sync", "truncate", "size"]);

/** A file system in memory that fails on demand. */
export class MemoryFileSystem implements FileSystem {
  /** The injected faults. */
  readonly faults = new FaultPlan();
  /** When set, every change of the disk fails with `EROFS`. */
  isReadOnly = false;
  /** See {@link MemoryFileSystemOptions.capacityBytes}; may change at any time. */
  capacityBytes: number;
  /** See {@link MemoryFileSystemOptions.maxOpenHandles}; may change at any time. */
  maxOpenHandles: number;
  /** Called before each operation takes effect; may cut the power or take a snapshot. */
  onOperation: ((operation: Operation) => void) | undefined;

  private readonly disk: MemoryDisk;
  private readonly options: MemoryFileSystemOptions;
  private readonly owner: HandleOwner;
  private operations = 0;
  private openHandles = 0;
  private hasPower = true;

  constructor(options: MemoryFileSystemOptions = {}, disk: MemoryDisk = new MemoryDisk()) {
    this.options = options;
    this.disk = disk;
    this.capacityBytes = options.capacityBytes ?? Number.POSITIVE_INFINITY;
    this.maxOpenHandles = options.maxOpenHandles ?? Number.POSITIVE_INFINITY;
    this.owner = {
      run: async (request, effect) => this.run(request, effect),
      runSync: (request, effect) => this.runSync(request, effect),
      room: () => this.room(),
      fullCode: options.fullCode ?? "ENOSPC",
      maxFileBytes: options.maxFileBytes ?? Number.POSITIVE_INFINITY,
      createError: (code, path) => new FileSystemError(code, path),
      closed: () => {
        this.openHandles -= 1;
      },
    };
  }

  /** The number of operations so far. */
  get operationCount(): number {
    return this.operations;
  }

  /** Handles that are open now; a test that ends with some has found a leak. */
  get openHandleCount(): number {
    return this.openHandles;
  }

  /** The disk as it is now, as an independent copy that later calls do not change. */
  snapshot(): MemoryDisk {
    return this.disk.clone();
  }

  /** From now on every call fails with {@link PowerCutError}; calls that wait never take effect. */
  cutPower(): void {
    this.hasPower = false;
  }

  /**
   * Lists the undecided outcomes of a power cut at this moment; see {@link MemoryFileSystem.crash}.
   */
  crashDecisions(): readonly CrashDecision[] {
    return this.disk.crashDecisions();
  }

  /**
   * Cuts the power and boots again.
   * @param choice an answer per {@link MemoryFileSystem.crashDecisions}; left out, all is lost
   * @returns the file system over what survived; this one stays dead, and so do its handles
   */
  crash(
    choice: CrashChoice = [],
    options: MemoryFileSystemOptions = this.options,
  ): MemoryFileSystem {
    this.cutPower();
    return new MemoryFileSystem(options, this.disk.crash(choice));
  }

  /** Flips a bit on the disk. @throws FileSystemError `ENOENT`, or `EINVAL` past the end */
  flipBit(path: string, offset: number, bit: number): void {
    const file = this.disk.file(path);
    if (offset < 0 || offset >= file.size)
      throw new FileSystemError("EINVAL", path, "past the end");
    file.flipBit(offset, bit);
  }

  /** Every path of a file, sorted. Not an operation: faults and observers do not see it. */
  paths(): readonly string[] {
    return this.disk.paths();
  }

  /**
   * Returns a file's bytes as programs read them. Like {@link MemoryFileSystem.paths}, this does
   * not count as an operation.
   */
  contents(path: string): Uint8Array {
    const file = this.disk.file(path);
    const bytes = new Uint8Array(file.size);
    file.read(bytes, 0);
    return bytes;
  }

  join(...segments: readonly string[]): string {
    return posix.join(...segments);
  }

  async open(path: string, mode: OpenMode): Promise<FileHandle> {
    return this.run(openRequest(path, mode), () => this.openNow(path, mode));
  }

  openSync(path: string, mode: OpenMode): FileHandle {
    return this.runSync(openRequest(path, mode), () => this.openNow(path, mode));
  }

  async list(directory: string): Promise<readonly string[]> {
    return this.run({ kind: "list", path: directory }, () => this.disk.list(directory));
  }

  async stat(path: string): Promise<FileStat | undefined> {
    return this.run({ kind: "stat", path }, () => this.disk.stat(path));
  }

  async makeDirectory(path: string): Promise<void> {
    const kind = this.disk.stat(path)?.kind === "directory" ? "stat" : "make-directory";
    return this.run({ kind, path }, () => this.disk.makeDirectory(path));
  }

  async rename(from: string, to: string): Promise<void> {
    return this.run({ kind: "rename", path: from, to }, () => {
      this.assertMovable(from);
      this.assertMovable(to);
      this.disk.rename(from, to);
    });
  }

  async link(existing: string, created: string): Promise<void> {
    const request = { kind: "link", path: existing, to: created } as const;
    return this.run(request, () => this.disk.link(existing, created));
  }

  async unlink(path: string): Promise<void> {
    return this.run({ kind: "unlink", path }, () => this.unlinkNow(path));
  }

  unlinkSync(path: string): void {
    this.runSync({ kind: "unlink", path }, () => this.unlinkNow(path));
  }

  async removeDirectory(path: string): Promise<void> {
    return this.run({ kind: "remove-directory", path }, () => this.disk.removeDirectory(path));
  }

  async syncDirectory(directory: string): Promise<void> {
    return this.run({ kind: "sync-directory", path: directory }, (fault) => {
      if (fault?.type !== "lying-sync") this.disk.syncDirectory(directory);
    });
  }

  async freeBytes(path: string): Promise<number> {
    return this.run({ kind: "free-bytes", path }, () => this.room());
  }

  private unlinkNow(path: string): void {
    this.assertMovable(path);
    this.disk.unlink(path);
  }

  /** @throws FileSystemError `EBUSY` if the file is open and `keepsOpenFiles` is set */
  private assertMovable(path: string): void {
    const isThere = this.options.keepsOpenFiles === true && this.disk.stat(path)?.kind === "file";
    if (isThere && this.disk.file(path).openHandles > 0) {
      throw new FileSystemError("EBUSY", path, "it is open");
    }
  }

  private openNow(path: string, mode: OpenMode): FileHandle {
    if (this.openHandles >= this.maxOpenHandles) throw new FileSystemError("EMFILE", path);
    if (this.isReadOnly && mode !== "read") throw new FileSystemError("EROFS", path);
    const file = mode === "create-exclusive" ? this.disk.create(path) : this.disk.file(path);
    this.openHandles += 1;
    return new MemoryFileHandle(this.owner, file, path, mode !== "read");
  }

  private room(): number {
    if (this.capacityBytes === Number.POSITIVE_INFINITY) return Number.POSITIVE_INFINITY;
    return Math.max(0, this.capacityBytes - this.disk.usedBytes());
  }

  private begin(request: OperationRequest): Operation {
    this.assertPower();
    this.operations += 1;
    const operation: Operation = Object.assign(request, { number: this.operations });
    this.onOperation?.(operation);
    this.assertPower();
    return operation;
  }

  private async run<T>(request: OperationRequest, effect: Effect<T>): Promise<T> {
    const operation = this.begin(request);
    const fault = this.faults.take(operation);
    if (fault?.type === "delay") {
      const { clock } = this;
      await new Promise<void>((resolve) => {
        if (fault.milliseconds < Number.POSITIVE_INFINITY)
          clock.schedule(fault.milliseconds, resolve);
      });
    }
    if (this.options.defer !== undefined) await this.options.defer(operation);
    return this.finish(operation, fault, effect);
  }

  private runSync<T>(request: OperationRequest, effect: Effect<T>): T {
    const operation = this.begin(request);
    const fault = this.faults.take(operation);
    if (fault?.type === "delay") this.clock.advance(fault.milliseconds);
    return this.finish(operation, fault, effect);
  }

  private finish<T>(operation: Operation, fault: Fault | undefined, effect: Effect<T>): T {
    this.assertPower();
    const isSync = operation.kind === "sync" || operation.kind === "sync-directory";
    if (this.isReadOnly && isChange(operation) && !isSync) {
      throw new FileSystemError("EROFS", operation.path, "read-only file system");
    }
    const refusal = this.options.refuses?.[operation.kind];
    if (refusal !== undefined) throw new FileSystemError(refusal, operation.path, "never here");
    if (fault?.type === "error" && !HANDLE_CALLS.has(operation.kind)) {
      throw new FileSystemError(fault.code, operation.path, "planted");
    }
    return effect(fault);
  }

  private get clock(): MovableClock {
    const { clock } = this.options;
    if (clock === undefined) throw new Error("a delay fault needs a file system with a clock");
    return clock;
  }

  private assertPower(): void {
    if (!this.hasPower) throw new PowerCutError();
  }
}

function openRequest(path: string, mode: OpenMode): OperationRequest {
  return { kind: mode === "create-exclusive" ? "create" : "open", path };
}
