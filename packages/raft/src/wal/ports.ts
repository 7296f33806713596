/**
 * What the log asks of the outside world. The shapes are those of `@titan/bitcask`'s ports, so one
 * object serves both; neither package imports the other.
 *
 * Failures of files are `Error`s that carry a POSIX `code` (`"EIO"`, `"ENOSPC"`, …).
 */

/** How a file is opened: `"create-exclusive"` fails with `EEXIST` when the path is taken. */
export type OpenMode = "read" | "read-write" | "create-exclusive";

/** What a path names. `size` in bytes. */
export interface FileStat {
  readonly kind: "file" | "directory" | "other";
  readonly size: number;
}

/**
 * An open file. Positions and sizes are bytes from its start. A buffer stays the caller's, who leaves
 * it alone while a call is under way.
 */
export interface FileHandle {
  /** Fills `into` from `position`. @returns bytes read; fewer only when the file ends there */
  read(into: Uint8Array, position: number): Promise<number>;
  /** As {@link FileHandle.read}, blocking. */
  readSync(into: Uint8Array, position: number): number;
  /** Writes all of `chunk`. After a failure any part of it may be in the file. */
  write(chunk: Uint8Array, position: number): Promise<void>;
  /** As {@link FileHandle.write}, blocking. */
  writeSync(chunk: Uint8Array, position: number): void;
  /**
   * Writes `chunk` and resolves once it is on stable storage, in one step where the system can. Says
   * nothing of earlier writes. A failure counts as that of a sync.
   */
  writeDurably?(chunk: Uint8Array, position: number): Promise<void>;
  /**
   * Resolves once all that was written before the call is on stable storage (fdatasync). After a
   * failure nothing may be assumed of unsynced bytes, whatever a later call says.
   */
  sync(): Promise<void>;
  /** As {@link FileHandle.sync}, blocking. */
  syncSync(): void;
  /** Current size in bytes. */
  size(): Promise<number>;
  /** Releases the descriptor. Idempotent. */
  close(): Promise<void>;
  /** As {@link FileHandle.close}, blocking. */
  closeSync(): void;
}

/** A directory that is held open. */
export interface DirectoryHold {
  /** Leads to the directory as long as it is held, whatever it is called. */
  readonly systemPath: string;
  /** Whether it was deleted. */
  isGone(): boolean;
  /** Idempotent. */
  release(): void;
}

/**
 * A POSIX-like file system. A name that appears, moves or vanishes survives a power cut only after
 * {@link FileSystem.syncDirectory} of its directory.
 */
export interface FileSystem {
  join(...segments: readonly string[]): string;
  open(path: string, mode: OpenMode): Promise<FileHandle>;
  /** As {@link FileSystem.open}, blocking. */
  openSync(path: string, mode: OpenMode): FileHandle;
  /** Names (not paths) in a directory, in no particular order. */
  list(directory: string): Promise<readonly string[]>;
  /** `undefined` when nothing is there. */
  stat(path: string): Promise<FileStat | undefined>;
  /** Creates a directory and its missing parents; nothing happens when it exists. */
  makeDirectory(path: string): Promise<void>;
  rename(from: string, to: string): Promise<void>;
  /** Gives the file a second name; fails with `EEXIST` when `created` is taken. */
  link(existing: string, created: string): Promise<void>;
  unlink(path: string): Promise<void>;
  syncDirectory(directory: string): Promise<void>;
  /** The absolute form of a path. Without it, paths have to be absolute when the working directory changes. */
  resolve?(path: string): string;
  /**
   * Holds a directory open, so that it is still found after it was moved. `undefined`: there is no such way.
   * Without it, a directory must stay where it is while it is used.
   */
  holdDirectory?(directory: string): DirectoryHold | undefined;
}

/** Time source. */
export interface Clock {
  /** Milliseconds from an arbitrary origin; never goes back. */
  monotonicMs(): number;
  /** Milliseconds since the Unix epoch; may jump. Only noted in headers. */
  wallMs(): number;
  /** Calls `callback` once, `delayMs` or more from now. @returns a function that cancels the call */
  schedule(delayMs: number, callback: () => void): () => void;
}

/** Uniform integers in `[0, bound)`, `1 <= bound <= 2^32`. */
export interface Random {
  nextInt(bound: number): number;
}

/** A process, told by `startToken` from a later one of the same number; empty when unknown. */
export interface ProcessIdentity {
  readonly pid: number;
  readonly host: string;
  readonly startToken: string;
}

/** A lock of the operating system on a directory. It ends with its owner, however that ends. */
export interface DirectoryGuard {
  /** What others need to know to tell whether this guard still stands. */
  readonly mark: string;
  /** Whether every process on this machine notices this guard, whatever container it is in. */
  readonly isSeenByAll: boolean;
  /**
   * Whether `holder`, whose record lies in the directory, still uses it.
   * @param announcedAt where the holder would have announced itself
   */
  judge(
    holder: ProcessIdentity & { readonly guard?: string | undefined },
    announcedAt: string,
  ): Promise<"alive" | "dead" | "unknown">;
  /** Idempotent. */
  release(): void;
}

/** Who runs, for the one-writer lock. */
export interface ProcessTable {
  self(): ProcessIdentity;
  /** `"unknown"` when this machine cannot tell; the lock then stays respected. */
  isAlive(holder: ProcessIdentity): "alive" | "dead" | "unknown";
  /** Shows at `path`, until the function that it returns is called, that this process runs. Never fails. */
  announce?(path: string): Promise<() => void>;
  /** Whether a `holder` of whom nothing is known shows itself at `path`; never fails. */
  answers?(holder: ProcessIdentity, path: string): Promise<"alive" | "dead" | "unknown">;
  /**
   * Locks a directory by means of the operating system. `"taken"`: a living process has it; `undefined`: there
   * are no such means, and {@link ProcessTable.isAlive} decides.
   */
  guard?(directory: string): Promise<DirectoryGuard | "taken" | undefined>;
}

/** Everything a log needs to run. */
export interface WalPorts {
  readonly fileSystem: FileSystem;
  readonly clock: Clock;
  readonly random: Random;
  readonly processes: ProcessTable;
}
