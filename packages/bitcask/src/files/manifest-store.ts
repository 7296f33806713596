/** Replaces the manifest atomically, one replacement at a time. */
import {
  type FileHandle,
  type FileSystem,
  isOutOfDescriptors,
  posixCode,
  readSmallFile,
  syncNames,
  yieldToEventLoop,
} from "@titan/platform";
import type { Health } from "../model/health.js";
import { isOutOfSpace, isShortage, writeFailure } from "../model/system/io-errors.js";
import type { StoreTime } from "../model/time/store-time.js";
import type { DataFile } from "./data-file.js";
import {
  encodeManifest,
  type IndexedFile,
  type IndexState,
  MANIFEST_NAME,
  type Manifest,
  type ManifestFile,
} from "./format/manifest.js";
import { SpareSpace } from "./spare-space.js";

export type LogProgress = Readonly<Record<"upcomingFileId" | "upcomingSequence", number>>;

/** Turns of the event loop to wait for a descriptor. */
const MAX_SYNC_ATTEMPTS = 64;

export class ManifestStore {
  readonly #fileSystem: FileSystem;
  readonly #directory: string;
  readonly #health: Health;
  /** Space that is given up on a full disk for manifests, deletions and merges. */
  readonly spare: SpareSpace;
  #manifest: Manifest;
  /** Obsolete files that were unlinked since the last sync of the directory. */
  readonly #unlinked = new Set<number>();
  /** Unlinked files whose names are gone permanently. */
  readonly #forgettable = new Set<number>();
  readonly #amendments: ((current: Manifest) => Manifest)[] = [];
  /** False if the file system cannot sync a directory. */
  hasDurableNames = true;
  /** Settles when the replacement in progress does; never rejects. */
  #last: Promise<unknown> = Promise.resolve();

  constructor(fileSystem: FileSystem, directory: string, health: Health, manifest: Manifest) {
    this.#fileSystem = fileSystem;
    this.#directory = directory;
    this.#health = health;
    this.spare = new SpareSpace(fileSystem, directory);
    this.#manifest = manifest;
  }

  get current(): Manifest {
    return this.#manifest;
  }

  /**
   * Notes that an obsolete file was unlinked. Its name may come back in a crash until the directory
   * has been synced, so the manifest goes on calling it obsolete until after that.
   */
  noteUnlinked(fileId: number): void {
    this.#unlinked.add(fileId);
  }

  /**
   * Puts `change(current)` in the manifest's place; durable, with all names in the directory, when
   * the promise resolves.
   * @throws BitcaskError `BITCASK_DISK_FULL` and the like when nothing happened; after any other
   *   failure the store is poisoned
   */
  replace(change: (current: Manifest) => Manifest): Promise<void> {
    const turn = this.#last.then(() => this.#write(change));
    this.#last = turn.catch(() => undefined);
    return turn;
  }

  /** As `replace`, but after a failure `change` goes with the next replacement. */
  amend(change: (current: Manifest) => Manifest): void {
    // In turn, or an earlier replacement that has not begun could undo it.
    this.#last = this.#last.then(() => this.#amendments.push(change));
    this.replace((current) => current).catch(() => undefined);
  }

  /** Resolves when every replacement asked for so far is on disk, or has failed. */
  async settled(): Promise<void> {
    await this.#last;
  }

  /**
   * Makes the manifest on disk durable without taking space, by writing its bytes over themselves.
   * @throws BitcaskError as {@link ManifestStore.replace}
   */
  async renew(): Promise<void> {
    const path = this.#fileSystem.join(this.#directory, MANIFEST_NAME);
    try {
      const bytes = await readSmallFile(this.#fileSystem, path);
      const handle = await this.#fileSystem.open(path, "read-write");
      try {
        if (bytes !== undefined) await handle.write(bytes, 0);
        await handle.sync();
      } finally {
        await handle.close();
      }
      await this.#syncNames();
    } catch (error) {
      if (isShortage(error)) throw writeFailure(error, "write", path, "not-applied");
      throw this.#health.poisonByIo("BITCASK_SYNC_FAILED", "sync", path, error);
    }
  }

  async #write(change: (current: Manifest) => Manifest): Promise<void> {
    this.#health.assertSound();
    const amendments = this.#amendments.length;
    const amended = this.#amendments.reduce((manifest, amend) => amend(manifest), this.#manifest);
    const next = this.#successor(change(amended));
    const unlinked = [...this.#unlinked];
    const path = this.#fileSystem.join(this.#directory, MANIFEST_NAME);
    const aside = `${path}.tmp`;
    await this.spare.spend(() => this.#writeAside(aside, encodeManifest(next)));
    try {
      // Names survive a power cut in any order: those that the manifest lists must be there first.
      await this.#syncNames();
    } catch (error) {
      if (!isOutOfDescriptors(error))
        throw this.#health.poisonByIo("BITCASK_SYNC_FAILED", "sync", path, error);
      await this.#fileSystem.unlink(aside).catch(() => undefined);
      throw writeFailure(error, "write", path, "not-applied");
    }
    try {
      await this.#fileSystem.rename(aside, path);
      await this.#syncNames();
    } catch (error) {
      throw this.#health.poisonByIo("BITCASK_SYNC_FAILED", "replace", path, error);
    }
    this.#manifest = next;
    this.#amendments.splice(0, amendments);
    for (const fileId of unlinked) {
      this.#unlinked.delete(fileId);
      this.#forgettable.add(fileId);
    }
  }

  /** Retries only if the directory could not be opened, because then no sync has failed. */
  async #syncNames(): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      try {
        this.hasDurableNames = await syncNames(this.#fileSystem, this.#directory);
        return;
      } catch (error) {
        if (!isOutOfDescriptors(error) || attempt === MAX_SYNC_ATTEMPTS) throw error;
      }
      await yieldToEventLoop();
    }
  }

  #successor(changed: Manifest): Manifest {
    const generation = this.#manifest.generation + 1;
    const isRemembered = (fileId: number) => !this.#forgettable.has(fileId);
    const obsoleteFileIds = changed.obsoleteFileIds.filter(isRemembered);
    return { ...changed, generation, obsoleteFileIds };
  }

  async #writeAside(path: string, bytes: Buffer): Promise<void> {
    let handle: FileHandle | undefined;
    try {
      handle = await this.#createAnew(path);
      await handle.write(bytes, 0);
    } catch (error) {
      await handle?.close();
      await this.#fileSystem.unlink(path).catch(() => undefined);
      if (!isShortage(error))
        throw this.#health.poisonByIo("BITCASK_WRITE_FAILED", "write", path, error);
      throw writeFailure(error, "write", path, "not-applied");
    }
    try {
      await handle.sync();
    } catch (error) {
      await handle.close().catch(() => undefined);
      if (!isOutOfSpace(error))
        throw this.#health.poisonByIo("BITCASK_SYNC_FAILED", "sync", path, error);
      // A network share may report a full disk only here. The temporary file is simply dropped.
      await this.#fileSystem.unlink(path).catch(() => undefined);
      throw writeFailure(error, "write", path, "not-applied");
    }
    await handle.close();
  }

  /** A crash, or a replacement that ran out of space, may have left the name taken. */
  async #createAnew(path: string): Promise<FileHandle> {
    try {
      return await this.#fileSystem.open(path, "create-exclusive");
    } catch (error) {
      if (posixCode(error) !== "EEXIST") throw error;
      await this.#fileSystem.unlink(path);
      return this.#fileSystem.open(path, "create-exclusive");
    }
  }
}

// Each change below starts from the manifest on disk, never from the files in use: a rotation and a
// merge overlap, and what one has not finished must not undo the other.

/** `manifest` with the store's time and the next file id and sequence number. */
export function withProgress(manifest: Manifest, time: StoreTime, log: LogProgress): Manifest {
  const nextFileId = Math.max(log.upcomingFileId, manifest.nextFileId);
  return { ...withTime(manifest, time), nextFileId, nextSequence: log.upcomingSequence };
}

/** `manifest` with the store's current time and time floor. */
export function withTime(manifest: Manifest, time: StoreTime): Manifest {
  const timeFloorMs = Math.max(time.floor, manifest.timeFloorMs);
  return { ...manifest, timeFloorMs, time: time.record() };
}

/**
 * `listed` with `files` as they are now, replaced or added.
 * @param sealed is listed as sealed, although it takes writes until the manifest is durable
 */
export function withFiles(
  listed: readonly ManifestFile[],
  files: readonly DataFile[],
  sealed?: DataFile,
): ManifestFile[] {
  const entries = files.map((file) => ({
    id: file.id,
    durableBytes: file.durableSize,
    isSealed: file.isSealed || file === sealed,
    keptTombstoneBytes: file.keptTombstoneBytes,
  }));
  const others = listed.filter(({ id }) => !files.some((file) => file.id === id));
  return [...others, ...entries].sort((a, b) => a.id - b.id);
}

export function indexedFileOf({ id, liveBytes, minSequence }: DataFile): IndexedFile {
  return Number.isFinite(minSequence) ? { id, liveBytes, minSequence } : { id, liveBytes };
}

/**
 * `manifest` with a changed index state, if it has one. Files that `change` omits keep their counters
 * while they are listed: a merge may add its output during a flush.
 */
export function withIndexState(manifest: Manifest, change: Partial<IndexState>): Manifest {
  const { indexState } = manifest;
  if (indexState === undefined) return manifest;
  const known = [...indexState.files, ...(change.files ?? [])];
  const byId = new Map(known.map((file) => [file.id, file]));
  const files = manifest.files.flatMap(({ id }) => byId.get(id) ?? []);
  return { ...manifest, indexState: { ...indexState, ...change, files } };
}
