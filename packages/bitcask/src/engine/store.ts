/** An open store: wires its parts together, and closes them in order. `open-store.ts` opens it. */

import { closeAfter } from "@titan/platform";
import type { FileSet } from "../files/file-set.js";
import { withFiles, withProgress, withTime } from "../files/manifest-store.js";
import type { KeyIndex } from "../index/key-index.js";
import type { Flusher } from "../index/persistent-index.js";
import { storeClosed } from "../model/errors.js";
import type { Health } from "../model/health.js";
import type { ResolvedOptions } from "../model/options.js";
import type { BitcaskStats, OpenReport } from "../model/stats.js";
import { unlessFull } from "../model/system/io-errors.js";
import type { StoreTime } from "../model/time/store-time.js";
import { withCorrection } from "../model/time/time-record.js";
import { Merger } from "./merge/merge.js";
import { ImageSaver } from "./open/image-saver.js";
import type { IndexImageFile } from "./open/index-image-file.js";
import type { LaterWrites } from "./open/later-writes.js";
import type { StoreLock } from "./open/lock-file.js";
import { budgetOf, sharedCacheBudget } from "./read/cache-budget.js";
import { ReadSlab } from "./read/read-slab.js";
import { RecordReader } from "./read/record-reader.js";
import { Scans } from "./read/scan.js";
import { ScanViews } from "./read/scan-views.js";
import { ValueCache } from "./read/value-cache.js";
import type { StoreParts } from "./store-parts.js";
import { WatchFeed } from "./watch-feed.js";
import { WriteApplier } from "./write/write-applier.js";
import { WriteQueue } from "./write/write-queue.js";

/** The parts of a store after opening has recovered them. */
export interface OpenedParts extends StoreParts {
  /** `undefined` if the store is open for reading only. */
  readonly lock: StoreLock | undefined;
  /** Present with `readOnly: true`. */
  readonly laterWrites?: LaterWrites | undefined;
  readonly image: IndexImageFile;
  readonly report: OpenReport;
}

export class Store {
  readonly parts: OpenedParts;
  // Every call needs these parts, so they are fields of the store itself.
  readonly options: ResolvedOptions;
  readonly keydir: KeyIndex;
  readonly files: FileSet;
  readonly health: Health;
  readonly time: StoreTime;
  readonly laterWrites: LaterWrites | undefined;
  readonly reader: RecordReader;
  readonly scans = new Scans(this);
  readonly scanViews: ScanViews = new ScanViews(this);
  readonly feed = new WatchFeed();
  readonly queue: WriteQueue;
  readonly merger: Merger;
  readonly saver: ImageSaver;
  /** Present in a writable store with a disk index. */
  readonly flusher: Flusher | undefined;
  /**
   * Throws if the caller is a live function of this store. Scans and snapshots call it for each read,
   * since they may have been opened outside the function. The API sets it with its first transaction.
   */
  checkCaller: () => void = () => {};
  readonly #cache: ValueCache | undefined;
  readonly #applier: WriteApplier;
  /** The sequence number of the first record written since the store was opened. */
  readonly #firstSequence: number;
  #isClosing = false;

  constructor(parts: OpenedParts) {
    const { options, keydir, files, health, time, log } = parts;
    this.parts = parts;
    this.options = options;
    this.keydir = keydir;
    this.files = files;
    this.health = health;
    this.time = time;
    this.laterWrites = parts.laterWrites;
    this.#cache = createCache(parts);
    this.reader = new RecordReader(parts, this.#cache, new ReadSlab(options));
    const applier = new WriteApplier(parts, this.feed, this.#cache);
    this.#applier = applier;
    this.queue = new WriteQueue(parts, applier);
    this.flusher = this.isReadOnly ? undefined : keydir.persistent?.attach(parts, this.queue);
    if (this.flusher !== undefined) this.queue.setGate(this.flusher.gate);
    this.merger = new Merger({
      ...parts,
      queue: this.queue,
      flusher: this.flusher,
      feed: this.feed,
      cache: this.#cache,
    });
    this.saver = new ImageSaver(parts, this.queue);
    this.merger.runner.onMerged = (created) => this.saver.noteMerge(created);
    log.onAppend = (records, bytes) => {
      this.flusher?.noteAppend(bytes);
      parts.image.noteAppend(records, bytes, log.disk.freeBytes);
      this.saver.noteAppend(records, bytes);
    };
    applier.onExpiring = (expiresAt) => this.merger.sweep.expect(expiresAt);
    this.queue.onIndexFull = () => this.merger.sweep.hurry();
    if (options.autoMerge) applier.onDisplaced = () => this.merger.garbage.note();
    health.onPoisoned = (failure) => this.feed.close(failure);
    this.#firstSequence = log.upcomingSequence;
    time.onClaimCorrected = (byMs) => this.#correctExpiries(byMs);
    if (!this.isReadOnly) time.onWallSet = () => this.#recordTime();
  }

  /** @throws BitcaskError `BITCASK_CLOSED`, or the poisoning error */
  assertReadable(): void {
    if (this.#isClosing) throw storeClosed();
    this.health.assertSound();
  }

  get isReadOnly(): boolean {
    return this.parts.lock === undefined;
  }

  stats(): BitcaskStats {
    this.keydir.persistent?.pendingCounts?.finishNow();
    const files = this.files.list().map((file) => ({
      id: file.id,
      bytes: file.size,
      liveBytes: file.liveBytes,
      deadBytes: file.deadBytes,
      isActive: !file.isSealed,
      encryptionKeyId: file.keyId === 0 ? undefined : file.keyId,
    }));
    const { recordCount, roundCount, writtenBytes } = this.queue.written;
    return {
      keys: this.keydir.size,
      keydirBytes: this.keydir.allocatedBytes,
      keydirUsedBytes: this.keydir.usedBytes,
      keydirRetainedBytes: this.keydir.retainedBytes ?? 0,
      liveBytes: files.reduce((sum, { liveBytes }) => sum + liveBytes, 0),
      deadBytes: files.reduce((sum, { deadBytes }) => sum + deadBytes, 0),
      files,
      writes: {
        records: recordCount,
        groups: roundCount,
        syncs: this.parts.log.syncCount,
        bytes: writtenBytes,
        queuedWrites: this.queue.queuedWrites,
        queuedBytes: this.queue.queuedBytes,
      },
      cache: {
        bytes: this.#cache?.bytes ?? 0,
        hits: this.#cache?.hits ?? 0,
        misses: this.#cache?.misses ?? 0,
      },
      ...(this.keydir.persistent && { index: this.keydir.persistent.stats() }),
      merge: this.merger.runner.stats(),
      open: this.parts.report,
    };
  }

  /** Completes all writes and releases everything. @throws BitcaskError the poisoning error */
  async close(): Promise<void> {
    this.#isClosing = true;
    this.#cache?.clear();
    if (this.isReadOnly) return this.files.closeAll().finally(() => this.#cache?.clear());
    // Reading the image in the background would delay every step of closing.
    void this.parts.image.stop();
    await closeAfter({ close: () => this.#release() }, async () => {
      await this.#stopWriting();
      // No writes run during or after this, so the recorded file sizes stay correct.
      await this.queue.exclusively(() => this.#endCleanly());
    });
    this.health.assertSound();
  }

  async #release(): Promise<void> {
    this.feed.close(storeClosed());
    await this.parts.log.disk.settle();
    this.queue.stop();
    // Calls that were still queued may have read values.
    this.#cache?.clear();
    await this.parts.image.stop();
    await this.files.closeAll();
    await this.parts.lock?.release();
  }

  async #stopWriting(): Promise<void> {
    try {
      await Promise.all([this.saver.stop(), this.merger.stop()]);
      if (!this.health.isPoisoned) await this.queue.settleForGood();
    } finally {
      await this.flusher?.close();
    }
  }

  /** Shifts the expiries written since the opening, so that each keeps its time to live. */
  #correctExpiries(byMs: number): void {
    const fromSequence = this.#firstSequence;
    const beforeSequence = this.parts.log.upcomingSequence;
    if (beforeSequence === fromSequence) return;
    const upToMs = Number.MAX_SAFE_INTEGER;
    const correction = { fromSequence, beforeSequence, afterMs: 0, upToMs, byMs };
    this.#applier.correctExpiries(correction);
    const withoutImages = this.saver.invalidate();
    this.parts.manifest.amend((current) => ({
      ...current,
      ...withoutImages,
      // A crash may lose the last of these records. Later records must not reuse their sequence
      // numbers, or the correction would apply to them.
      nextSequence: Math.max(current.nextSequence, beforeSequence),
      expiryCorrections: withCorrection(current.expiryCorrections, correction),
    }));
  }

  #recordTime(): void {
    // If this fails on a full disk, the next manifest records the time.
    this.parts.manifest.replace((current) => withTime(current, this.time)).catch(() => undefined);
  }

  async #endCleanly(): Promise<void> {
    // The manifest that closing writes will record the time.
    this.time.onWallSet = undefined;
    if (!this.health.isPoisoned) await this.parts.log.trim();
    const keepsImage = await this.parts.image.isStillUsable(this.parts);
    if (!keepsImage) await this.merger.hints.hintActive();
    if (!this.health.isPoisoned) await this.#recordCleanEnd();
    // Recording the time may have corrected expiries. Disable further corrections, which the image
    // would miss.
    this.time.onClaimCorrected = undefined;
    await this.parts.manifest.settled();
    const { indexImage, minImagedKeys } = this.options;
    const wantsImage = indexImage && this.keydir.size >= minImagedKeys;
    if (keepsImage || this.health.isPoisoned) return;
    await (wantsImage ? this.parts.image.write(this.parts) : this.parts.image.remove());
  }

  /**
   * Records the exact size of the active file, so that any later change is detected. On a full disk
   * the next opening recovers as after a crash instead, which loses nothing.
   */
  async #recordCleanEnd(): Promise<void> {
    const { manifest, log, time } = this.parts;
    const recorded = manifest.replace((current) => ({
      ...withProgress(current, time, log),
      files: withFiles(current.files, [log.file]),
    }));
    await unlessFull(recorded, () => Promise.resolve());
  }
}

function createCache({ options, keydir }: StoreParts): ValueCache | undefined {
  const { probe, persistent } = keydir;
  const { valueCacheBytes: bytes, cacheGroup } = options;
  if (bytes === 0) return undefined;
  if (bytes === undefined && persistent !== undefined) {
    const { indexMemory } = options;
    const share = Math.min(Math.floor(indexMemory.maxBytes / 4), 1024 ** 3);
    return new ValueCache(budgetOf(share, indexMemory), probe);
  }
  return new ValueCache(
    bytes === undefined ? sharedCacheBudget() : budgetOf(bytes, cacheGroup),
    probe,
  );
}
