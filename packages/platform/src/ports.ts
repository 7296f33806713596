/**
 * The interfaces through which the libraries reach disk, clock, randomness and other processes, so
 * that tests can replace them. `system/` and `node/` have the real implementations, and `testing/`
 * has ones that run in memory.
 *
 * The Raft library asks only for the `Basic…` forms, and publishes them without that prefix.
 *
 * File calls have a blocking form too: at low concurrency it is faster than the thread pool. An
 * implementation must allow both forms on one handle.
 */

/** How a file is opened. */
export type OpenMode =
  /** Existing file, reads only. */
  | "read"
  /** Existing file, reads and writes. */
  | "read-write"
  /** New file, reads and writes; fails with `EEXIST` if the path exists. */
  | "create-exclusive";

export interface BasicFileStat {
  readonly kind: "file" | "directory" | "other";
  /** The size in bytes. */
  readonly size: number;
}

export interface FileStat extends BasicFileStat {
  /** Tells apart two files that had the same name. */
  readonly inode: number;
}

/**
 * An open file. Positions and sizes are bytes from the start of the file. The caller keeps
 * ownership of buffers: an implementation must not keep a reference after the call has settled, and
 * the caller must not change a buffer while a call is under way.
 *
 * Failures are `Error`s that carry a POSIX `code` (`"EIO"`, `"ENOSPC"`, `"EMFILE"`, `"EACCES"`, …).
 */
export interface BasicFileHandle {
  /**
   * Fills `into` from `position`.
   * @returns bytes read; fewer than `into.length` only when the file ends there
   */
  read(into: Uint8Array, position: number): Promise<number>;
  /** The blocking form of `read`. */
  readSync(into: Uint8Array, position: number): number;
  /**
   * Writes all of `chunk` at `position`, growing the file when needed. Not durable before
   * `sync`. After a failure any prefix of `chunk` may be in the file.
   */
  write(chunk: Uint8Array, position: number): Promise<void>;
  /** The blocking form of `write`. */
  writeSync(chunk: Uint8Array, position: number): void;
  /**
   * Resolves once everything written before the call, and the size that it needs, is on stable
   * storage (fdatasync). After a failure nothing may be assumed of any unsynced byte, and a later
   * success proves nothing about bytes written before the failure: never retry.
   */
  sync(): Promise<void>;
  /** The blocking form of `sync`. */
  syncSync(): void;
  /**
   * Writes `chunk` and makes it durable, in one job of the thread pool where the system allows.
   * Earlier writes may stay unsynced. A failure counts as that of a sync: never retry.
   */
  writeDurably?(chunk: Uint8Array, position: number): Promise<void>;
  /** Whether `path`, a path of the operating system, leads to this very file. */
  isAt?(path: string): boolean;
  /** Current size in bytes. */
  size(): Promise<number>;
  /** Releases the descriptor. Idempotent. Does not sync. */
  close(): Promise<void>;
  /** The blocking form of `close`; safe in exit handlers. */
  closeSync(): void;
}

/** A {@link BasicFileHandle} with what the store needs in addition. */
export interface FileHandle extends BasicFileHandle {
  /**
   * The blocking form of `read`.
   * @param from with `to` the part `[from, to)` of `into` to fill, by default all of it: it saves the
   *   caller a view of each small piece
   */
  readSync(into: Uint8Array, position: number, from?: number, to?: number): number;
  /**
   * The blocking form of `write`.
   * @param isSyncNext a hint that `syncSync` follows at once, so that both may be
   *   done by one system call
   */
  writeSync(chunk: Uint8Array, position: number, isSyncNext?: boolean): void;
  /** Cuts or zero-extends the file to `size`. Durable after `sync`. */
  truncate(size: number): Promise<void>;
}

/** A directory that is held open. */
export interface DirectoryRef {
  /** A path that leads to the directory while it is held, even after a rename. */
  readonly systemPath: string;
  /** Set where `systemPath` cannot follow a rename. */
  readonly isGoneIfMoved?: boolean;
  /**
   * Returns a value that changes whenever a name in the directory changes, or `undefined` if `path`
   * does not lead to this directory.
   */
  stamp?(path: string): bigint | undefined;
  /** @throws if a held directory around this one has lost a file that it requires */
  checkOuter?(): void;
  /** Whether it was deleted. */
  isGone(): boolean;
  /** Idempotent. */
  release(): void;
}

/**
 * A POSIX-like file system. Paths are opaque strings joined by `join`. Names that
 * appear, move or vanish (create, rename, link, unlink) survive a power cut only after
 * `syncDirectory` of the directory that holds them.
 */
export interface BasicFileSystem {
  /** Joins path segments with this file system's separator. */
  join(...segments: readonly string[]): string;
  open(path: string, mode: OpenMode): Promise<BasicFileHandle>;
  /** The blocking form of `open`. */
  openSync(path: string, mode: OpenMode): BasicFileHandle;
  /** Names (not paths) in a directory, in no particular order. */
  list(directory: string): Promise<readonly string[]>;
  /** `undefined` if the path does not exist. */
  stat(path: string): Promise<BasicFileStat | undefined>;
  /**
   * Creates a directory and its missing parents; nothing happens when it exists.
   * @param takesParentOwner whether a directory that root creates is given to its parent's owner
   */
  makeDirectory(path: string, takesParentOwner?: boolean): Promise<void>;
  /** Renames a file, and atomically replaces any file at `to`. */
  rename(from: string, to: string): Promise<void>;
  /** Creates a hard link to the file `existing`; fails with `EEXIST` if `created` exists. */
  link(existing: string, created: string): Promise<void>;
  /** Removes a name. The file lives on while it has another name or an open handle. */
  unlink(path: string): Promise<void>;
  /**
   * Makes the names in `directory` durable. May fail with `EINVAL` or the like where that cannot be asked
   * for, or do nothing and say so in `cannotSync`.
   */
  syncDirectory(directory: string): Promise<void>;
  /** Whether `syncDirectory` did nothing for `directory`, since it cannot be synced. */
  cannotSync?(directory: string): boolean;
  /** The absolute form of a path. Without it, paths have to be absolute when the working directory changes. */
  resolve?(path: string): string;
  /**
   * Holds a directory open, so that it is still found after a move. If this is missing or returns
   * `undefined`, a directory must stay where it is while it is used.
   */
  holdDirectory?(directory: string): DirectoryRef | undefined;
}

/** A {@link BasicFileSystem} with what the store needs in addition. */
export interface FileSystem extends BasicFileSystem {
  open(path: string, mode: OpenMode): Promise<FileHandle>;
  openSync(path: string, mode: OpenMode): FileHandle;
  stat(path: string): Promise<FileStat | undefined>;
  /**
   * Returns a value that changes when the file is replaced or written, or `undefined` if the file is
   * missing or has changed since the wall clock showed `sinceMs`.
   */
  stampIfUnchanged?(path: string, sinceMs: number): bigint | undefined;
  /** The blocking form of `unlink`; safe in exit handlers. */
  unlinkSync(path: string): void;
  /** Removes an empty directory. */
  removeDirectory(path: string): Promise<void>;
  /** Bytes that the file system can still take from this process. */
  freeBytes(path: string): Promise<number>;
}

/** How long a machine has run since it was booted. */
export interface Uptime {
  /** Identifies the boot; no other boot of any machine has the same name. */
  readonly start: string;
  /** Milliseconds since the boot, including sleep. */
  readonly ms: number;
}

/** A source of time. Tests pass a virtual one. */
export interface BasicClock {
  /** Milliseconds from an arbitrary origin; never goes back. For durations only. */
  monotonicMs(): number;
  /** Milliseconds since the Unix epoch. It may jump, so it is not for durations. */
  wallMs(): number;
  /**
   * Calls `callback` once, `delayMs` or more from now.
   * @returns an idempotent function that cancels the call
   */
  schedule(delayMs: number, callback: () => void): () => void;
}

/** A {@link BasicClock} with what the store needs in addition. */
export interface Clock extends BasicClock {
  /**
   * Relates moments of different processes, and tells a machine that slept from a clock that was
   * set. Without it, the store trusts the wall clock between two openings.
   */
  uptime?(): Uptime | undefined;
  /**
   * Calls `callback` once, `delayMs` or more from now. A real clock's timer must not keep the
   * process alive, unless `keepsAlive` says that a caller is waiting for it.
   * @returns a function that cancels the call; idempotent
   */
  schedule(delayMs: number, callback: () => void, keepsAlive?: boolean): () => void;
}

/** Uniform integers in `[0, bound)`, `1 <= bound <= 2^32`; seeded in tests so a failing run replays. */
export interface Random {
  nextInt(bound: number): number;
}

/**
 * A process, told apart from a later one that got the same number.
 * `startToken` is whatever the platform offers for that (on Linux: boot id, pid namespace and start time);
 * the empty string means "unknown".
 */
export interface ProcessIdentity {
  readonly pid: number;
  readonly host: string;
  readonly startToken: string;
}

/** The process that a directory's lock record names. */
export interface DirectoryHolder extends ProcessIdentity {
  /** The holder's {@link DirectoryGuard.mark}, if it had a guard. */
  readonly guard?: string | undefined;
}

export type Liveness = "alive" | "dead" | "unknown";

/** A lock of the operating system on a directory. It ends with its owner, however that ends. */
export interface DirectoryGuard {
  /** Goes into the lock record, so that others can tell whether this guard is still held. */
  readonly mark: string;
  /** Whether every process on this machine notices this guard, whatever container it is in. */
  readonly isSeenByAll: boolean;
  /**
   * Whether `holder`, whose record lies in the directory, still uses it.
   * @param announcedAt where the holder would have announced itself
   */
  judge(holder: DirectoryHolder, announcedAt: string): Promise<Liveness>;
  /** Idempotent. */
  release(): void;
}

/** Tells which processes are running, for the lock that keeps a directory to one writer. */
export interface ProcessTable {
  /** This process. */
  self(): ProcessIdentity;
  /**
   * Whether `holder` still runs. `"unknown"` when this machine cannot tell (another host); the lock
   * is then treated as held.
   */
  isAlive(holder: ProcessIdentity): Liveness;
  /**
   * Listens at `path` until the returned function is called or this process ends, as a sign of life
   * for processes in other containers. It never fails, and may do nothing.
   */
  announce?(path: string): Promise<() => void>;
  /** Whether a `holder` that cannot be looked up has announced itself at `path`. Never fails. */
  answers?(holder: ProcessIdentity, path: string): Promise<Liveness>;
  /**
   * Locks a directory through the operating system. Gives `"taken"` when a living process has it,
   * and `undefined` when there is no such lock; {@link ProcessTable.isAlive} decides then.
   */
  guard?(directory: string): Promise<DirectoryGuard | "taken" | undefined>;
}
