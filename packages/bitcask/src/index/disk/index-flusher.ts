/**
 * Flushes the memtables of a disk index:
 * 1. The memtable is frozen between two groups of writes, so that no batch is divided.
 * 2. The data that it covers is synced, in every sync mode, while the entries that it replaced are
 *    counted and its runs are written.
 * 3. The manifest names the runs, with the replay position and the counters as of step 1.
 *
 * Only step 1 needs the log, so a writer can wait for the others while it holds the log. After a lack
 * of space or descriptors the memtable stays frozen, and whoever needs its place tries again.
 *
 * *Runs* are the sorted files of the LSM tree. To *hold the log* is to have exclusive access to the
 * active data file. The *spare* file reserves disk space, which a flush may use when the disk is full.
 */
import type { IndexState } from "../../files/format/manifest.js";
import type { RunInfo, RunLayout } from "../../files/format/run-format.js";
import { indexedFileOf, withIndexState, withProgress } from "../../files/manifest-store.js";
import type { BitcaskError } from "../../model/errors.js";
import { unlessFull, writeFailure } from "../../model/system/io-errors.js";
import { WorkSlices } from "../../model/work-slices.js";
import type { Location } from "../key-index.js";
import type { Flusher, FlushHost, FlushQueue } from "../persistent-index.js";
import type { DiskIndex } from "./disk-index.js";
import { IndexGate } from "./index-gate.js";
import { reservedBytes, surplusBytes } from "./index-space.js";
import type { Memtable } from "./memtable.js";
import { MemtableCursor } from "./memtable-cursor.js";
import { isRunDamage } from "./runs/run.js";
import { RunWriter } from "./runs/run-writer.js";

/**
 * The most bytes of data files that one memtable may cover. Opening replays at most two memtables.
 */
const MAX_COVERED_BYTES = 64 * 1024 * 1024;
/** Closing does not flush a memtable that is less full than this, since replaying it is faster. */
const MIN_CLOSING_FILL = 1 / 256;
const MOSTLY_SURPLUS = 3 / 4;
const ENTRIES_PER_STEP = 1024;

interface Capture {
  readonly state: Omit<IndexState, "layout">;
  /**
   * The keys, and the bytes per file, that `state` still counts although the memtable has replaced
   * them.
   */
  readonly replaced: { keys: number; readonly bytes: Map<number, number> };
  /** Never rejects: a failure poisons the store. */
  readonly synced: Promise<void> | undefined;
}

export class IndexFlusher implements Flusher {
  readonly gate: IndexGate;
  readonly #parts: FlushHost;
  readonly #index: DiskIndex;
  readonly #queue: FlushQueue;
  /** The index state captured when the memtable was frozen. */
  #capture: Capture | undefined;
  #writing: Promise<void> | undefined;
  #requested: Promise<void> | undefined;
  #changesAtFreeze = 0;
  #compactionError: unknown;
  #onCompacted: (() => void) | undefined;
  /** Whether a flush goes ahead although compaction is behind. */
  #isUrgent = false;
  #isSpending = false;
  #hasSpillFailed = false;
  /** Bytes appended since the last freeze. */
  #coveredBytes = 0;

  constructor(parts: FlushHost, index: DiskIndex, queue: FlushQueue) {
    this.#parts = parts;
    this.#index = index;
    this.#queue = queue;
    const { replayFileId = 0, replayPosition = 0 } = parts.manifest.current.indexState ?? {};
    for (const { id, size, isMerged } of parts.files.list()) {
      if (isMerged || id < replayFileId) continue;
      this.#coveredBytes += size - (id === replayFileId ? replayPosition : 0);
    }
    this.gate = new IndexGate(index, this, parts.options.clock);
    index.poolMember.onFlushWanted = () => this.#request();
  }

  begin(): void {
    if (this.isFull()) this.#request();
    // After a failure the runs keep their old key until `merge()`, which reports it.
    void this.rewriteRuns(false).catch(() => undefined);
    void this.#index.tree.compact();
  }

  noteAppend(bytes: number): void {
    this.#coveredBytes += bytes;
  }

  isFull(): boolean {
    const index = this.#index;
    index.pool.report(index.poolMember, index.active.bytes);
    if (this.#fill >= 1 || index.pool.mustFlush(index.poolMember)) return true;
    return this.#writing !== undefined && index.pool.isOversized(index.frozen?.bytes ?? 0);
  }

  /** Notes that a deferred lookup found that an entry of the frozen memtable replaces `old`. */
  noteReplaced({ fileId, size }: Location): void {
    const { replaced } = this.#capture as Capture;
    replaced.keys += 1;
    replaced.bytes.set(fileId, (replaced.bytes.get(fileId) ?? 0) + size);
  }

  /**
   * Requests a flush if the current group of writes overfills the memtable, since there may be no
   * later write to trigger one.
   * @param comingBytes the bytes that the group has yet to add to the memtable
   */
  flushIfOversized(comingBytes = 0): void {
    const index = this.#index;
    if (!index.pool.isOversized(index.active.bytes + comingBytes)) return;
    index.pool.report(index.poolMember, index.active.bytes);
    index.poolMember.onFlushWanted?.();
  }

  /**
   * Waits for the previous flush, then freezes the memtable and starts flushing it. The caller
   * holds the log.
   */
  async rotate(): Promise<void> {
    if (this.#capture !== undefined) await this.#drain();
    const { log, files, health } = this.#parts;
    const index = this.#index;
    health.assertSound();
    this.#changesAtFreeze = index.changes;
    if (index.active.count === 0 && this.#coveredBytes === 0) {
      // A budget that has shrunk may have no room for the memtables of snapshots.
      if (!index.pool.mayPin(0)) await this.#spillSnapshots([index.active]);
      return;
    }
    const state = {
      replayFileId: log.file.id,
      replayPosition: log.file.size,
      keys: index.size,
      highestSequence: index.highestSequence,
      files: files.list().map(indexedFileOf),
    };
    const synced = log.hasUnsynced ? log.syncInBackground() : undefined;
    this.#capture = { state, replaced: { keys: 0, bytes: new Map() }, synced };
    this.#coveredBytes = 0;
    index.freeze();
    this.#drain().catch(() => undefined);
  }

  flush(): Promise<void> {
    return unlessFull(this.#flushInTurn(), () => this.#withSpareSpace(() => this.#flushNow()));
  }

  async rewriteRuns(isForced: boolean): Promise<void> {
    const { tree } = this.#index;
    const isDue = ({ keyId }: RunInfo): boolean =>
      isForced || keyId !== this.#parts.keys.currentKeyId;
    if (!tree.current.layout.flat(2).some(isDue)) return;
    await tree.compactAll(this.#isSpending).catch((error: unknown) => {
      throw this.#failure(this.#index.noteFailure(error));
    });
  }

  async reclaim(): Promise<boolean> {
    const { manifest, log, health } = this.#parts;
    const { isShort, hasCompactionRoom } = manifest.spare;
    if (!(isShort || hasCompactionRoom) || health.isPoisoned) return false;
    // While the reserved space is intact, pausing writes is worthwhile only if most of the index is
    // garbage.
    const minBytes = isShort ? 0 : this.#index.tree.stats().bytes * MOSTLY_SURPLUS;
    if (surplusBytes(this.#index) < Math.max(minBytes, log.disk.fileBytes / 8)) return false;
    return this.#withSpareSpace(() => this.rewriteRuns(true), reservedBytes(this.#index)).then(
      () => true,
      () => false,
    );
  }

  async close(): Promise<void> {
    const index = this.#index;
    index.poolMember.onFlushWanted = undefined;
    index.endSnapshots();
    await this.#requested;
    if (this.#fill >= MIN_CLOSING_FILL && !index.isDamaged) {
      await this.#flushInTurn().catch(() => undefined);
    }
    await this.#writing?.catch(() => undefined);
    await this.#parts.files.readsDone();
    await index.close().catch(() => undefined);
    await this.#parts.manifest.settled();
    if (index.isDamaged) await this.#discardState();
  }

  /** Records the result of a compaction in the manifest. */
  commit(layout: RunLayout): Promise<void> {
    return this.#parts.manifest.replace((current) => withIndexState(current, { layout }));
  }

  onCompacting(compaction: Promise<void>): void {
    void this.#queue.upkeep.track(compaction);
  }

  /** A compaction step has ended. */
  onCompacted(error?: unknown): void {
    if (error !== undefined) this.#compactionError = this.#failure(error);
    // Refill the spare file before new writes take the freed space. Its size also shrinks with the
    // index.
    const { spare } = this.#parts.manifest;
    if ((spare.isShort || spare.hasCompactionRoom) && !this.#isSpending)
      void this.#parts.log.disk.refresh();
    this.#onCompacted?.();
  }

  onDamage(error: BitcaskError): void {
    void this.#discardState();
    this.#parts.options.onEvent?.({ type: "index-damaged", error });
  }

  /** The memtable's fill level, measured by the work needed to replay it. 1 means full. */
  get #fill(): number {
    const { options, log } = this.#parts;
    const { fileBytes } = log.disk;
    // On a small disk, a flush has to fit into the spare space, as a data file does.
    const diskLimit = fileBytes < options.dataFileMaxBytes ? fileBytes : MAX_COVERED_BYTES;
    return Math.max(
      (this.#index.changes - this.#changesAtFreeze) / options.memtableEntries,
      this.#coveredBytes / Math.min(diskLimit, MAX_COVERED_BYTES),
    );
  }

  /** Makes the next opening rebuild the index. */
  async #discardState(): Promise<void> {
    const { manifest } = this.#parts;
    if (manifest.current.indexState === undefined) return;
    await manifest
      .replace((current) => ({ ...current, indexState: undefined }))
      .catch(() => undefined);
  }

  #request(): void {
    const clear = (): void => {
      this.#requested = undefined;
    };
    // A large batch may have come while this flush was in progress.
    const recheck = (): void => {
      clear();
      this.flushIfOversized();
    };
    this.#requested ??= this.#flushInTurn().then(recheck, clear);
  }

  async #flushInTurn(): Promise<void> {
    await this.#drain();
    await this.#queue.exclusively(() => this.rotate());
    await this.#drain();
  }

  async #flushNow(): Promise<void> {
    this.#isUrgent = true;
    try {
      await this.rotate();
      await this.#drain();
    } finally {
      this.#isUrgent = false;
    }
  }

  /** Runs `work` with the reserved disk space. Writes are paused, or they would take that space. */
  #withSpareSpace(work: () => Promise<void>, neededBytes?: number): Promise<void> {
    const { manifest, log } = this.#parts;
    return this.#queue.exclusively(async () => {
      this.#isSpending = true;
      try {
        await log.disk.settle();
        await manifest.spare.spend(work, 0, neededBytes);
        await this.#index.tree.compact();
      } finally {
        this.#isSpending = false;
        await log.disk.refresh();
      }
    });
  }

  /** Resolves when the memtable that is frozen now has been flushed. */
  #drain(): Promise<void> {
    if (this.#capture === undefined) return Promise.resolve();
    this.#writing ??= this.#write(this.#capture);
    return this.#writing;
  }

  async #write(capture: Capture): Promise<void> {
    const { synced } = capture;
    const index = this.#index;
    const frozen = index.frozen as Memtable;
    try {
      if (frozen.uncounted > 0) await index.counts.count(frozen);
      await this.#awaitCompaction();
      this.#parts.health.assertSound();
      if (!this.#isUrgent) await this.#spillSnapshots([index.active, frozen]);
      const tier = await this.#writeRuns(frozen);
      await synced;
      await index.tree.add(tier, (layout) => this.#publish(stateOf(capture, layout)));
      const fits = frozen.pins === 0 || index.pool.mayPin(frozen.bytes);
      if (!fits && !this.#isUrgent) await this.#spillSnapshots([index.active]);
      this.#capture = undefined;
      index.dropFrozen(this.#changesAtFreeze);
      if (this.#isUrgent || this.#hasSpillFailed) index.endSnapshotsBeyondBudget();
    } catch (error) {
      await synced;
      throw this.#failure(error);
    } finally {
      this.#writing = undefined;
    }
  }

  /**
   * Moves the memtables that snapshots keep to disk. If space or descriptors are short, they stay
   * in memory.
   */
  async #spillSnapshots(inUse: readonly Memtable[]): Promise<void> {
    try {
      await this.#index.pinned.spill(inUse);
      this.#hasSpillFailed = false;
    } catch (error) {
      this.#hasSpillFailed = true;
      this.#failure(error);
    }
    this.#parts.health.assertSound();
  }

  async #awaitCompaction(): Promise<void> {
    const { tree } = this.#index;
    for (let isIdle = false; tree.pressure >= 1 && !this.#isUrgent && !isIdle;) {
      this.#compactionError = undefined;
      isIdle = await new Promise<boolean>((resolve) => {
        this.#onCompacted = () => resolve(false);
        void tree.compact().then(() => resolve(true));
      });
      if (this.#compactionError !== undefined) throw this.#failure(this.#compactionError);
    }
  }

  async #writeRuns(table: Memtable): Promise<RunInfo[]> {
    const writer = new RunWriter(this.#index.runFiles);
    const slices = new WorkSlices(this.#parts.options.clock);
    const cursor = new MemtableCursor(table);
    const { key, entry } = cursor;
    let skipped = 0;
    try {
      for (let hasEntry = cursor.seek(undefined); hasEntry; hasEntry = cursor.next()) {
        if (cursor.needsFlush) {
          const isFull = cursor.isTombstone
            ? writer.addTombstone(key, entry.sequence)
            : writer.add(key, entry);
          if (isFull) await writer.drain();
        } else if (++skipped % ENTRIES_PER_STEP === 0) await slices.pause();
      }
      return await writer.finish();
    } catch (error) {
      await writer.abort();
      throw error;
    }
  }

  #publish(state: IndexState): Promise<void> {
    const { manifest, time, log } = this.#parts;
    return manifest.replace((current) => {
      const files = current.files.map((file) => {
        const isBehind = file.id === state.replayFileId && file.durableBytes < state.replayPosition;
        return isBehind ? { ...file, durableBytes: state.replayPosition } : file;
      });
      return withIndexState({ ...withProgress(current, time, log), files }, state);
    });
  }

  /** A failed write or sync stops the store, as it does in a data file. */
  #failure(error: unknown): BitcaskError {
    const { health, directory } = this.#parts;
    const failure = writeFailure(error, "write the index in", directory);
    const { code } = failure;
    const isHarmless = ["BITCASK_DISK_FULL", "BITCASK_TOO_MANY_FILES", "BITCASK_CLOSED"].includes(
      code,
    );
    return isHarmless || isRunDamage(error) ? failure : health.poison(failure);
  }
}

function stateOf({ state, replaced }: Capture, layout: RunLayout): IndexState {
  const files = state.files.map((file) => ({
    ...file,
    liveBytes: file.liveBytes - (replaced.bytes.get(file.id) ?? 0),
  }));
  return { ...state, keys: state.keys - replaced.keys, files, layout };
}
