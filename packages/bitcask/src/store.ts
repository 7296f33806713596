/**
 * Puts the parts of a store together: opens, recovers, wires, and takes them apart again in order.
 */

import { KeyRing } from "./encryption/key-ring.js";
import { BitcaskError, isBitcaskError } from "./errors.js";
import { tell } from "./events.js";
import { FileSet } from "./files/file-set.js";
import { type FrozenFiles, freeze, freezeFiles } from "./files/frozen-files.js";
import { ManifestStore } from "./files/manifest-store.js";
import { SpareSpace } from "./files/spare-space.js";
import { withFiles, withTime } from "./files/store-files.js";
import type { Manifest } from "./format/manifest.js";
import { Health } from "./health.js";
import { Keydir } from "./keydir/keydir.js";
import { Merger } from "./merge/merge.js";
import {
  absolutePath,
  createDirectory,
  findLeftovers,
  prepareDirectory,
  removeLeftovers,
} from "./open/directory.js";
import { type ImageSubject, IndexImageFile } from "./open/index-image-file.js";
import { StoreLock } from "./open/lock-file.js";
import { recoverFiles } from "./open/recovery.js";
import type { ResolvedOptions } from "./options.js";
import { budgetOf, sharedCacheBudget } from "./read/cache-budget.js";
import { ReadSlab } from "./read/read-slab.js";
import { RecordReader } from "./read/record-reader.js";
import { ValueCache } from "./read/value-cache.js";
import type { BitcaskStats, OpenReport } from "./stats.js";
import { isOutOfSpace, toBitcaskError } from "./system/io-errors.js";
import type { StoreTime } from "./time/store-time.js";
import { withCorrection } from "./time/time-record.js";
import { recoverTime } from "./time/time-recovery.js";
import { ActiveLog } from "./write/active-log.js";
import { WriteApplier } from "./write/write-applier.js";
import { WriteQueue } from "./write/write-queue.js";

interface StoreParts {
  readonly directory: string;
  readonly options: ResolvedOptions;
  readonly keydir: Keydir;
  readonly files: FileSet;
  readonly health: Health;
  readonly now: StoreTime;
  readonly manifest: ManifestStore;
  readonly log: ActiveLog;
  readonly keys: KeyRing;
  /** `undefined`: the store is open for reading only. */
  readonly lock: StoreLock | undefined;
  readonly image: IndexImageFile;
  readonly report: OpenReport;
}

export class Store {
  readonly directory: string;
  readonly options: ResolvedOptions;
  readonly keydir: Keydir;
  readonly files: FileSet;
  readonly health: Health;
  readonly now: StoreTime;
  readonly reader: RecordReader;
  readonly queue: WriteQueue;
  readonly merger: Merger;
  readonly #cache: ValueCache | undefined;
  readonly #applier: WriteApplier;
  readonly #manifest: ManifestStore;
  readonly #log: ActiveLog;
  readonly #keys: KeyRing;
  readonly #lock: StoreLock | undefined;
  readonly #image: IndexImageFile;
  readonly #report: OpenReport;
  /** Of the first record that was written since the store was opened. */
  readonly #firstSequence: number;
  #isClosing = false;

  constructor(parts: StoreParts) {
    const { directory, options, keydir, files, health, now, manifest, log, keys } = parts;
    this.directory = directory;
    this.options = options;
    this.keydir = keydir;
    this.files = files;
    this.health = health;
    this.now = now;
    this.#manifest = manifest;
    this.#log = log;
    this.#keys = keys;
    this.#lock = parts.lock;
    this.#image = parts.image;
    this.#report = parts.report;
    const { verifyChecksums } = options;
    this.#cache = createCache(options, keydir);
    this.reader = new RecordReader({
      keydir,
      files,
      time: now,
      cache: this.#cache,
      unpacker: options.unpacker,
      slab: new ReadSlab(),
      verifyChecksums,
    });
    const applier = new WriteApplier(keydir, files, now, this.#cache);
    this.#applier = applier;
    this.queue = new WriteQueue({ log, applier, keydir, time: now, health, options });
    const { fileSystem, random } = options;
    const { queue } = this;
    const time = now;
    const observer = options.onEvent;
    const services = { fileSystem, random, manifest, log, queue, time, health, keys, observer };
    this.merger = new Merger({ ...services, directory, keydir, files }, options);
    applier.onExpiring = (expiresAt) => this.merger.expectExpiry(expiresAt);
    if (options.autoMerge) applier.onDisplaced = () => this.merger.garbage.note();
    this.#firstSequence = log.upcomingSequence;
    now.onClaimCorrected = (byMs) => this.#correctExpiries(byMs);
    if (!this.isReadOnly) now.onWallSet = () => this.#recordTime();
  }

  /** @throws BitcaskError `BITCASK_CLOSED`, or the poisoning error */
  assertReadable(): void {
    if (this.#isClosing) {
      throw new BitcaskError({ code: "BITCASK_CLOSED", message: "the store is closed" });
    }
    this.health.assertSound();
  }

  get isReadOnly(): boolean {
    return this.#lock === undefined;
  }

  stats(): BitcaskStats {
    const files = this.files.list().map((file) => ({
      id: file.id,
      bytes: file.size,
      liveBytes: file.liveBytes,
      deadBytes: file.deadBytes,
      isActive: !file.isSealed,
      encryptionKeyId: file.keyId === 0 ? undefined : file.keyId,
    }));
    const { recordCount, groupCount, writtenBytes } = this.queue.written;
    return {
      keys: this.keydir.size,
      keydirBytes: this.keydir.stats().bytes,
      liveBytes: files.reduce((sum, { liveBytes }) => sum + liveBytes, 0),
      deadBytes: files.reduce((sum, { deadBytes }) => sum + deadBytes, 0),
      files,
      writes: {
        records: recordCount,
        groups: groupCount,
        syncs: this.#log.syncCount,
        bytes: writtenBytes,
        queuedWrites: this.queue.queuedWrites,
        queuedBytes: this.queue.queuedBytes,
      },
      cache: {
        bytes: this.#cache?.bytes ?? 0,
        hits: this.#cache?.hits ?? 0,
        misses: this.#cache?.misses ?? 0,
      },
      merge: this.merger.stats(),
      open: this.#report,
    };
  }

  /** See {@link freezeFiles}. The caller must release what it gets. */
  freeze(maxTailBytes: number): Promise<FrozenFiles> {
    const { files, queue, now } = this;
    const manifest = this.#manifest;
    const log = this.#log;
    if (this.isReadOnly) {
      const { current } = manifest;
      // Without a record of time, a copy finds out for itself what is wrong, as this store has.
      const known = current.time === undefined ? current : withTime(current, now);
      const nextSequence = log.upcomingSequence;
      return Promise.resolve(freeze(files, files.list(), { ...known, nextSequence }));
    }
    return freezeFiles({ files, manifest, log, queue, now }, maxTailBytes);
  }

  /** Settles, records the clean end, releases. @throws BitcaskError the poisoning error */
  async close(): Promise<void> {
    this.#isClosing = true;
    this.#cache?.clear();
    if (this.isReadOnly) return this.files.closeAll();
    // Reading the image in the background would delay every step of closing.
    void this.#image.stop();
    try {
      await this.merger.stop();
      if (!this.health.isPoisoned) await this.queue.settleForGood();
      // No group is under way or comes later: what is recorded of the files stays true.
      await this.queue.exclusively(() => this.#endCleanly());
    } finally {
      await this.#log.disk.settle();
      this.queue.stop();
      // Calls that were still queued may have read values.
      this.#cache?.clear();
      await this.#image.stop();
      await this.files.closeAll();
      await this.#lock?.release();
    }
    this.health.assertSound();
  }

  /** What has been written since the opening expires as long after its write as it was told to. */
  #correctExpiries(byMs: number): void {
    const fromSequence = this.#firstSequence;
    const applier = this.#applier;
    const manifest = this.#manifest;
    const beforeSequence = this.#log.upcomingSequence;
    if (beforeSequence === fromSequence) return;
    const upToMs = Number.MAX_SAFE_INTEGER;
    const correction = { fromSequence, beforeSequence, afterMs: 0, upToMs, byMs };
    applier.correctExpiries(correction);
    const noted = manifest.replace((current) => ({
      ...current,
      expiryCorrections: withCorrection(current.expiryCorrections, correction),
    }));
    // Failing for want of space, it goes unnoted: these keys then keep to the wrong time after a restart.
    noted.catch(() => undefined);
  }

  #recordTime(): void {
    // Failing for want of space, it is caught up with by the next change of the manifest.
    this.#manifest.replace((current) => withTime(current, this.now)).catch(() => undefined);
  }

  async #endCleanly(): Promise<void> {
    // The clean end records all that there is to say of time.
    this.now.onWallSet = undefined;
    if (!this.health.isPoisoned) await this.#log.trim();
    const keepsImage = await this.#image.isStillUsable(this.#imageSubject());
    if (!keepsImage) await this.merger.hintActive();
    if (!this.health.isPoisoned) await this.#recordCleanEnd();
    // What that has found the wall clock to be still counts; nothing may follow the image.
    this.now.onClaimCorrected = undefined;
    await this.#manifest.settled();
    if (this.options.indexImage && !keepsImage) await this.#writeImage();
  }

  /**
   * With the exact size of the active file on record, any later change of it is found. On a full disk the
   * next opening reads as after a crash: nothing is lost by that.
   */
  async #recordCleanEnd(): Promise<void> {
    const recorded = this.#manifest.replace((current) => ({
      ...withTime(current, this.now),
      nextFileId: Math.max(this.#log.upcomingFileId, current.nextFileId),
      nextSequence: this.#log.upcomingSequence,
      files: withFiles(current.files, [this.#log.file]),
    }));
    await unlessFull(recorded, () => Promise.resolve());
  }

  async #writeImage(): Promise<void> {
    const { keydir, health } = this;
    if (health.isPoisoned || keydir.size < this.options.minImagedKeys) return;
    await this.#image.write(this.#imageSubject());
  }

  #imageSubject(): ImageSubject {
    const manifest = this.#manifest.current;
    return {
      manifest,
      files: this.files.list(),
      cipher: this.#keys.cipherOfStore(manifest.storeId),
    };
  }
}

function createCache(options: ResolvedOptions, { probe }: Keydir): ValueCache | undefined {
  const { valueCacheBytes: bytes, cacheGroup } = options;
  if (bytes === 0) return undefined;
  return new ValueCache(
    bytes === undefined ? sharedCacheBudget() : budgetOf(bytes, cacheGroup),
    probe,
  );
}

/** Opens the store in the directory at `path`. @throws BitcaskError */
export async function openStore(path: string, options: ResolvedOptions): Promise<Store> {
  const directory = absolutePath(options.fileSystem, path);
  try {
    await createDirectory(options.fileSystem, directory, options.createIfMissing);
    const spare = new SpareSpace(options.fileSystem, directory);
    const lock = await spare.spend(() => StoreLock.acquire(options, directory)).catch(adviseIfFull);
    const { fileSystem } = lock;
    const files = new FileSet(fileSystem, options.maxOpenFiles);
    try {
      return await openLocked(directory, { ...options, fileSystem }, lock, files);
    } catch (error) {
      await files.closeAll().catch(() => undefined);
      await lock.release().catch(() => undefined);
      throw error;
    }
  } catch (error) {
    throw toBitcaskError(error, {
      action: "open the store in",
      file: directory,
      otherwise: "BITCASK_READ_FAILED",
    });
  }
}

/** No room for the lock, and nothing kept to give up: so it is with a store of a release that kept none. */
function adviseIfFull(error: unknown): never {
  if (!isBitcaskError(error) || !isOutOfSpace(error)) throw error;
  const { code, file, cause } = error;
  const advice = "64 KiB are enough to open the store; Bitcask.openReadOnly() needs no space";
  throw new BitcaskError({ code, file, cause, message: `${error.message} (${advice})` });
}

/** Waits for `work`, or does `instead` when the disk is full. */
async function unlessFull(work: Promise<void>, instead: () => Promise<void>): Promise<void> {
  try {
    await work;
  } catch (error) {
    if (!isOutOfSpace(error)) throw error;
    await instead();
  }
}

/**
 * Writes the manifest anew even when nothing has changed: what was read may have been in the page cache only. Only
 * then may the files go that it calls obsolete.
 */
async function renewManifest(
  manifest: ManifestStore,
  change: (current: Manifest) => Manifest,
): Promise<void> {
  // What it would say anew, the next opening finds again.
  await unlessFull(manifest.replace(change), () => manifest.renew());
}

async function openLocked(
  directory: string,
  options: ResolvedOptions,
  lock: StoreLock,
  files: FileSet,
): Promise<Store> {
  const { fileSystem, random, clock } = options;
  const health = new Health();
  const context = { fileSystem, directory };
  const keys = await KeyRing.open(options.encryption, random);
  const { manifest: found, names } = await prepareDirectory(context, lock, options);
  const { ordered, maxKeydirBytes: maxBytes } = options;
  const state = await recoverFiles(context, found, {
    createKeydir: () => new Keydir({ random }, { ordered, maxBytes }),
    files,
    keys,
    clock,
    minImagedKeys: options.minImagedKeys,
    onProgress: options.onOpenProgress,
  });
  const { keydir } = state;
  const manifest = new ManifestStore(fileSystem, directory, health, found);
  const leftovers = await findLeftovers(context, found, names);
  const { now, expiryCorrections, hasHealed } = await recoverTime(clock, found, state);
  const nextFileId = Math.max(found.nextFileId, leftovers.highestId + 1);
  const log = new ActiveLog(
    { ...options, directory, files, manifest, health, time: now, keys },
    { ...state, nextFileId },
  );
  const keptImage = options.indexImage && !hasHealed ? state.image?.source : undefined;
  await renewManifest(manifest, (current) => ({
    ...withTime(current, now),
    expiryCorrections,
    imageCrc: keptImage?.header.contentsCrc,
    nextSequence: state.nextSequence,
    files: withFiles(current.files, state.active === undefined ? [] : [state.active]),
  }));
  if (!manifest.hasDurableNames) tell(options.onEvent, { type: "names-not-durable", directory });
  await removeLeftovers(context, manifest, leftovers.removed);
  const image = new IndexImageFile(fileSystem, directory, keydir, state.image);
  state.image?.source.reportTo(health);
  if (keptImage === undefined) await image.remove();
  log.onAppend = (records, bytes) => image.noteAppend(records, bytes, log.disk.freeBytes);
  // A file has one key: what comes now is encrypted as the options say.
  if (state.active?.keyId !== keys.currentKeyId) await log.rotate();
  await log.disk.look();
  const report: OpenReport = {
    tornTail: state.tornTail,
    cutZeros: state.cutZeros,
    ignoredHints: state.ignoredHints,
    removedFiles: leftovers.removed,
    foreignFiles: leftovers.foreign,
    recordsScanned: state.recordsScanned,
    hintEntriesLoaded: state.hintEntriesLoaded,
    staleLockTakenOver: lock.hasTakenOver,
  };
  const parts = { directory, options, keydir, files, health, now, manifest, log, keys, lock };
  const store = new Store({ ...parts, image, report });
  store.merger.begin();
  return store;
}
