/** Replaces the manifest atomically, one replacement at a time. */
import {
  closeAfter,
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

/**
 * The most attempts to sync the directory, one per event loop iteration, while no descriptor is
 * free.
 */
const MAX_SYNC_ATTEMPTS = 64;

export class ManifestStore {
  readonly #fileSystem: FileSystem;
  readonly #directory: string;
  readonly #health: Health;
  /** Reserved disk space, which is released on a full disk for manifests, deletions and merges. */
  readonly spare: SpareSpace;
  #manifest: Manifest;
  /** Obsolete files that were unlinked since the last sync of the directory. */
  readonly #unlinked = new Set<number>();
  /** Obsolete files whose removal is durable, so the manifest need no longer list them. */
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
   * Notes that an obsolete file was unlinked. A crash can undo that until the directory is synced,
   * so the manifest lists the file as obsolete until then.
   */
  noteUnlinked(fileId: number): void {
    this.#unlinked.add(fileId);
  }

  /**
   * Replaces the manifest with `change(current)`. When the promise resolves, the manifest and all
   * directory entries are durable.
   * @throws BitcaskError `BITCASK_DISK_FULL` or a similar code if nothing changed. After any other
   *   failure the store is poisoned.
   */
  replace(change: (current: Manifest) => Manifest): Promise<void> {
    const turn = this.#last.then(() => this.#write(change));
    this.#last = turn.catch(() => undefined);
    return turn;
  }

  /** Like `replace`, but if the write fails, `change` is applied with the next replacement. */
  amend(change: (current: Manifest) => Manifest): void {
    // Queue the amendment behind earlier replacements, since one that has not started could undo
    // it.
    this.#last = this.#last.then(() => this.#amendments.push(change));
    this.replace((current) => current).catch(() => undefined);
  }

  /** Resolves when every replacement asked for so far is on disk, or has failed. */
  async settled(): Promise<void> {
    await this.#last;
  }

  /**
   * Makes the manifest on disk durable without using space, by overwriting it with the same bytes.
   * @throws BitcaskError as {@link ManifestStore.replace}
   */
  async renew(): Promise<void> {
    const path = this.#fileSystem.join(this.#directory, MANIFEST_NAME);
    try {
      const bytes = await readSmallFile(this.#fileSystem, path);
      const handle = await this.#fileSystem.open(path, "read-write");
      await closeAfter(handle, async () => {
        if (bytes !== undefined) await handle.write(bytes, 0);
        await handle.sync();
      });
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
      // Directory entries can reach the disk in any order, so sync the listed files' names before
      // the rename.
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
    this.#forgettable.clear();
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
      await handle?.close().catch(() => undefined);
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

  /** Creates the temporary file, replacing any that a crash or a failed replacement left behind. */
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

// Each change below starts from the manifest on disk, never from the files in use. A rotation and a
// merge can overlap, and the unfinished state of one must not undo the other.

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
 * Returns `listed` with the entries for `files` updated or added.
 * @param sealed a file to list as sealed, although it remains active until the manifest is durable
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
    ...(file.liveAtSequence > 0 && { liveAtSequence: file.liveAtSequence }),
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
