/**
 * Schedules *merges*, which compact data files by copying their live records to a new file. A merge
 * runs in the background in *steps*, each of which takes as many files as fit into one new file. The
 * oldest files go first, so that tombstones can be dropped together with the records that they delete.
 *
 * This class also writes the *hint* (key listing) of each data file that has been *sealed*, that is,
 * closed for writing. Only one of these background jobs runs at a time.
 */

import { posixCode, yieldToEventLoop } from "@titan/platform";
import { type DataFile, hintFileName } from "../../files/data-file.js";
import { writeHintOf } from "../../files/hint-file.js";
import type { ScanPauses } from "../../files/record-scanner.js";
import type { Flusher } from "../../index/persistent-index.js";
import { type BitcaskError, isBitcaskError } from "../../model/errors.js";
import type { ResolvedOptions } from "../../model/options.js";
import type { MergeStats } from "../../model/stats.js";
import { isDamage, isOutOfSpace, isShortage, writeFailure } from "../../model/system/io-errors.js";
import { BOUND_PRESSURE, WriteThrottle } from "../write/write-throttle.js";
import { ExpirySweep } from "./expiry-sweep.js";
import { advanceHorizons } from "./kept-tombstones.js";
import { MergePace } from "./merge-pace.js";
import {
  activeGarbageLimit,
  filesOfPass,
  filesToMerge,
  firstFiles,
  groupIntoSteps,
  isWorthMerging,
  isWorthSealing,
  keptTombstoneBytes,
  type MergeThresholds,
  oldestFirst,
  oneByOne,
  roomFor,
  stepsAfter,
} from "./merge-policy.js";
import { type MergeParts, MergeSpace, MergeStep } from "./merge-step.js";
import { FullDiskWatch, GarbageWatch } from "./merge-triggers.js";

/** Below this size, scanning the data file is so fast that a hint is not worth writing. */
const MIN_HINTED_BYTES = 4 * 1024 * 1024;

/** How long to wait before retrying a merge that lacked space or descriptors. */
const RETRY_MS = 10_000;
/**
 * Closing the store merges the due files if they total at most this size, which takes tens of
 * milliseconds.
 */
const MERGED_ON_CLOSING_BYTES = 64 * 1024 * 1024;
/** With a disk index a step may take minutes, so closing waits only this long for it. */
const CLOSING_MS = 2000;
/** A program that runs too briefly for the background sweep makes one for this much growth. */
const SWEPT_EVERY_BYTES = 8 * 1024 * 1024;
/** How long closing, or the first write, waits for that sweep. */
const SWEEP_WAIT_MS = 2000;
const PASSING: ReadonlySet<string> = new Set(["BITCASK_DISK_FULL", "BITCASK_TOO_MANY_FILES"]);

export interface MergeResult {
  readonly filesMerged: number;
  readonly filesCreated: number;
  /** Bytes of the merged files less those of the new ones. */
  readonly bytesReclaimed: number;
}

interface AskedMerge {
  readonly isForced: boolean;
  readonly result: Promise<MergeResult>;
}

/** Thrown to stop writing a hint, so that a merge can run first. */
class HintPutOff extends Error {}

function sumOf(a: MergeResult, b: MergeResult): MergeResult {
  return {
    filesMerged: a.filesMerged + b.filesMerged,
    filesCreated: a.filesCreated + b.filesCreated,
    bytesReclaimed: a.bytesReclaimed + b.bytesReclaimed,
  };
}

export class Merger {
  readonly #parts: MergeParts;
  readonly #options: ResolvedOptions;
  /** The latest background job; jobs run one after the other. Never rejects. */
  #jobs: Promise<unknown> = Promise.resolve();
  /** The latest merge that a caller waits for. While there is one, the rate is not limited. */
  #asked: AskedMerge | undefined;
  /** True from the call of `stop`. Only closing's own merges and a requested one then continue. */
  #isClosing = false;
  #isStopping = false;
  #abortAtMs: number | undefined;
  #isAutoQueued = false;
  #step: MergeStep | undefined;
  readonly #pace: MergePace;
  readonly #throttle = new WriteThrottle(
    () => this.#pressure(),
    () => this.#pace.wakeUp(),
  );
  readonly #space: MergeSpace;
  readonly sweep: ExpirySweep;
  /** The cached result of `activeGarbageLimit`, which is too slow to compute for every write. */
  #garbageLimit = 0;
  #hintsFromMs = Number.NEGATIVE_INFINITY;
  /** Cancel the timers of the hints that are put off. */
  readonly #hintTimers = new Set<() => void>();
  #cancelRetry: (() => void) | undefined;
  /** See `PassState.stuckBytes`. */
  #stuckBytes = 0;
  #hasPassLeftTombstones = false;
  /** The size of the data files when the store was opened. */
  readonly #openedBytes: number;
  readonly #fullDisk: FullDiskWatch;
  /** The store notifies it of deletes and overwrites. */
  readonly garbage: GarbageWatch;
  /** Called after each step, with its output. */
  onMerged: ((created: DataFile | undefined) => void) | undefined;
  readonly #total = { completedSteps: 0, failedSteps: 0, filesRemoved: 0, bytesReclaimed: 0 };

  constructor(parts: MergeParts) {
    const { options, queue } = parts;
    this.#parts = parts;
    this.#options = options;
    this.#openedBytes = parts.files.totalBytes;
    const load = {
      pressure: () => this.#pressure(),
      foregroundWrites: () => queue.written.roundCount,
      waitingWrites: () => queue.queuedWrites,
      owedBytes: () => this.#throttle.owedBytes,
      isCrowded: () => parts.log.disk.isCrowded,
    };
    const { clock, mergeBytesPerSecond, cacheGroup } = options;
    this.#pace = new MergePace(clock, mergeBytesPerSecond, load, cacheGroup);
    parts.files.onUnpinned = (file) => void this.#enqueue(() => this.#unlink(file));
    parts.log.onSealed = (file) => this.#sealed(file);
    this.#fullDisk = new FullDiskWatch(options.clock, parts.files, () =>
      this.#enqueue(() => this.#mergeGarbage()).catch(() => undefined),
    );
    if (options.autoMerge) parts.log.onFull = () => this.#fullDisk.begin();
    if (options.autoMerge) parts.log.hasMuchGarbage = () => this.#hasMuchGarbage();
    this.garbage = new GarbageWatch(options.clock, () => this.#collectOnceCounted());
    this.#space = new MergeSpace(parts, this.#throttle);
    queue.throttle = this.#throttle;
    this.sweep = new ExpirySweep(parts, () => {
      if (options.autoMerge) this.garbage.note();
      this.#collect();
    });
  }

  /**
   * Checks a store that has just been opened for garbage and expired keys. A program that exits
   * without closing may never finish a merge in the background, so writes wait for urgent work.
   * @param unclosedBytes what the last program wrote, if it did not close the store
   */
  begin(unclosedBytes: number): void {
    const { autoMerge, mergesBeforeWrites } = this.#options;
    this.sweep.expect(0);
    const owesSweep = this.#passesSweepMark(this.#openedBytes - unclosedBytes, unclosedBytes);
    if (autoMerge && mergesBeforeWrites && (owesSweep || this.#pressure() >= 1)) {
      const { suspension } = this.#parts.queue;
      suspension.begin();
      suspension.endBefore(this.#options.maxWaitMs);
      this.#enqueue(async () => {
        // The program must be able to watch for `expire` events first.
        await yieldToEventLoop();
        if (owesSweep) await this.sweep.runFor(SWEEP_WAIT_MS);
        await this.#catchUp();
      })
        .finally(() => suspension.end())
        .catch((error: unknown) => this.#tryLater(error));
    }
    this.#collectOnceCounted();
  }

  /** Whether `addedBytes` take a store of `bytes` past a size at which a short program sweeps. */
  #passesSweepMark(bytes: number, addedBytes: number): boolean {
    const distance = Math.min(SWEPT_EVERY_BYTES, this.#options.dataFileMaxBytes / 2);
    return Math.floor((bytes + addedBytes) / distance) > Math.floor(bytes / distance);
  }

  /** Merges at full speed if the store is near its bound, but only a part of a large one. */
  async #catchUp(): Promise<void> {
    const { log, keydir } = this.#parts;
    await keydir.persistent?.pendingCounts?.finish();
    await this.#sealIfMuchGarbage();
    if (this.#pressure() < 1) return;
    const budget = Math.max(MERGED_ON_CLOSING_BYTES, 2 * log.disk.fileBytes);
    this.#pace.liftRateLimit();
    try {
      await this.#runSteps(firstFiles(this.#dueFiles(), budget));
    } finally {
      if (this.#asked === undefined) this.#pace.limitRate();
    }
  }

  #collectOnceCounted(): void {
    const counts = this.#parts.keydir.persistent?.pendingCounts;
    if (counts === undefined) this.#collect();
    else void this.#enqueue(() => counts.start().then(() => this.#collect()));
  }

  /**
   * Merges every file with dead bytes, including the active one. It shares a requested merge that is
   * already pending, unless only this call is forced, in which case it runs afterwards.
   */
  mergeAll(isForced: boolean): Promise<MergeResult> {
    // The limit is lifted at once, because the jobs queued earlier have to end first.
    this.#pace.liftRateLimit();
    if (this.#asked !== undefined && (this.#asked.isForced || !isForced)) return this.#asked.result;
    const result = this.#enqueue(() => this.#runAll(isForced)).finally(() => {
      if (this.#asked !== asked) return;
      this.#asked = undefined;
      this.#pace.limitRate();
    });
    const asked: AskedMerge = { isForced, result };
    this.#asked = asked;
    return result;
  }

  /** Merges due files in the background, and seals the active file if it has much garbage. */
  #collect(): void {
    if (this.#parts.health.isPoisoned) return;
    // Recompute the limit, since the live data may have shrunk.
    this.#garbageLimit = 0;
    this.#mergeIfDue();
    if (!this.#options.autoMerge || !this.#shouldSeal()) return;
    this.#enqueue(() => this.#sealIfMuchGarbage()).catch((error: unknown) => this.#tryLater(error));
  }

  /** Once it is sealed, the file is due. */
  #sealIfMuchGarbage(): Promise<void> {
    const { queue, log, health } = this.#parts;
    return queue.exclusively(async () => {
      if (!this.#isStopping && !health.isPoisoned && this.#shouldSeal()) await log.rotate();
    });
  }

  #shouldSeal(): boolean {
    const { log, files } = this.#parts;
    if (this.#hasMuchGarbage()) return true;
    if (!this.garbage.isAtRest) return false;
    return isWorthSealing(log.file, files.totals().liveBytes, this.#thresholds());
  }

  #mergeIfDue(): void {
    if (!this.#options.autoMerge || this.#isAutoQueued || this.#isClosing) return;
    if (this.#dueFiles().length === 0) return;
    this.#isAutoQueued = true;
    void this.#enqueue(async () => {
      this.#isAutoQueued = false;
      await this.#runDue();
    }).catch((error: unknown) => this.#tryLater(error));
  }

  /** Merges the due files, and schedules a pass if that has left too many tombstones. */
  async #runDue(): Promise<void> {
    const isPass = this.#filesOfPass().length > 0;
    await this.#runSteps(this.#dueFiles(), "background");
    if (isPass) {
      // One pass may leave tombstones if files had no known horizon. After two, damage is the cause.
      const keptBytes = keptTombstoneBytes(this.#parts.files.list());
      this.#stuckBytes = this.#hasPassLeftTombstones ? keptBytes : 0;
      this.#hasPassLeftTombstones = keptBytes > 0;
    }
    if (this.#filesOfPass().length > 0) this.#mergeIfDue();
  }

  /** Merges on a full disk every file that is worth it, due or not. */
  async #mergeGarbage(): Promise<void> {
    const { files, log, health, keydir } = this.#parts;
    if (health.isPoisoned || this.#isStopping) return;
    const counts = keydir.persistent?.pendingCounts;
    if (counts !== undefined) await counts.finish();
    if (isWorthMerging(log.file)) await this.#sealActive();
    const sealed = files.list().filter(({ isSealed }) => isSealed);
    await this.#runSteps(sealed.filter(isWorthMerging), "full disk");
  }

  /**
   * Schedules a retry after a temporary failure. A full disk accepts no writes that would trigger a
   * merge, but other programs may free space.
   */
  #tryLater(error: unknown): void {
    const isWorthwhile = isBitcaskError(error) && PASSING.has(error.code);
    if (!isWorthwhile || this.#isStopping) return;
    this.#cancelRetry ??= this.#options.clock.schedule(RETRY_MS, () => {
      this.#cancelRetry = undefined;
      this.#collect();
    });
  }

  /**
   * Writes a hint for the active file before the store closes, if a large part of the file has
   * none. The next opening then need not scan the file, which saves about twice what the hint
   * costs. Never rejects.
   */
  async hintActive(): Promise<void> {
    const { log, health, keydir } = this.#parts;
    if (keydir.persistent !== undefined) return;
    const unhinted = log.file.size - log.file.hintedBytes;
    const worthwhile = Math.min(MIN_HINTED_BYTES, this.#options.dataFileMaxBytes / 4);
    if (unhinted < worthwhile || unhinted * 4 < log.file.size || health.isPoisoned) return;
    await writeHintOf(this.#parts, log.file).catch(() => undefined);
  }

  /** Lets the step in progress finish, merges due files if they are small, and then stops. */
  async stop(): Promise<void> {
    this.#isClosing = true;
    this.garbage.stop();
    this.#pace.hurry();
    const owesSweep = this.#owesSweepOnClosing();
    if (owesSweep) await this.sweep.runFor(SWEEP_WAIT_MS);
    this.sweep.stop();
    const counts = this.#parts.keydir.persistent?.pendingCounts;
    if (counts !== undefined && this.#parts.flusher !== undefined) await counts.start();
    // Programs that run only briefly must still keep the garbage within its bound.
    if (this.#parts.flusher !== undefined && this.#asked === undefined && this.#pressure() < 1) {
      this.#abortAtMs = this.#options.clock.monotonicMs() + CLOSING_MS;
    }
    // The next opening may not know that the swept keys have expired. A merge that fails changes
    // nothing, or has stopped the store, which closing reports.
    if (owesSweep && this.sweep.removedKeys > 0)
      await this.#enqueue(() => this.#catchUp()).catch(() => undefined);
    if (this.#dueOnClosing().length > 0)
      await this.#enqueue(() => this.#runSteps(this.#dueOnClosing())).catch(() => undefined);
    this.#isStopping = true;
    // Files that are unpinned from now on are left for the next opening to remove, since nothing
    // would await their removal.
    this.#parts.files.onUnpinned = undefined;
    this.#cancelRetry?.();
    this.#cancelRetry = undefined;
    for (const cancel of this.#hintTimers) cancel();
    this.#fullDisk.stop();
    await this.#jobs;
    if (this.#parts.flusher !== undefined) await this.sweep.settled();
  }

  /** The due files if they are small, without those of a pass if only these make them too large. */
  #dueOnClosing(): DataFile[] {
    if (!this.#options.autoMerge) return [];
    const isLittle = (files: readonly DataFile[]): boolean =>
      files.reduce((sum, { size }) => sum + size, 0) <= MERGED_ON_CLOSING_BYTES;
    const withoutPass = filesToMerge(this.#parts.files.list(), this.#thresholds());
    return [this.#dueFiles(), withoutPass].find(isLittle) ?? [];
  }

  #owesSweepOnClosing(): boolean {
    const { queue } = this.#parts;
    if (!this.#options.autoMerge || this.sweep.hasFinished) return false;
    return this.#passesSweepMark(this.#openedBytes, queue.written.writtenBytes + queue.queuedBytes);
  }

  /** Postpones the hints of files that are sealed within `delayMs`, since they take much CPU time. */
  deferHints(delayMs: number): void {
    this.#hintsFromMs = this.#options.clock.monotonicMs() + delayMs;
  }

  stats(): MergeStats {
    return {
      isRunning: this.#step !== undefined,
      ...this.#total,
      currentBytes: this.#step?.doneBytes ?? 0,
      currentTotalBytes: this.#step?.totalBytes ?? 0,
    };
  }

  #enqueue<T>(job: () => Promise<T>): Promise<T> {
    const turn = this.#jobs.then(job);
    this.#jobs = turn.catch(() => undefined);
    return turn;
  }

  #sealed(file: DataFile): void {
    if (this.#isStopping) return;
    // Opening a disk index reads no hints.
    if (this.#parts.keydir.persistent !== undefined) return this.#mergeIfDue();
    const { clock } = this.#options;
    const delayMs = Math.ceil(this.#hintsFromMs - clock.monotonicMs());
    if (delayMs > 0) {
      const cancel = clock.schedule(delayMs, () => {
        this.#hintTimers.delete(cancel);
        this.#sealed(file);
      });
      this.#hintTimers.add(cancel);
      return;
    }
    void this.#enqueue(async () => {
      if (this.#isStopping || this.#parts.health.isPoisoned || !this.#parts.files.has(file.id))
        return;
      // A file that is about to be merged needs no hint.
      if (this.#options.autoMerge && this.#dueFiles().includes(file)) return;
      this.#throttle.enter("finishing");
      try {
        await writeHintOf(this.#parts, file, this.#pausesOfHint(file));
      } catch (error) {
        if (!(error instanceof HintPutOff)) throw this.#failure(error);
        // The file still needs its hint if that merge fails.
        this.#sealed(file);
      } finally {
        this.#throttle.enter("idle");
      }
    }).catch(() => undefined);
    this.#mergeIfDue();
  }

  /**
   * Returns the pauses for writing the hint of `file`. They abort that work once a requested merge
   * is going to rewrite the file.
   */
  #pausesOfHint(file: DataFile): ScanPauses {
    const pace = this.#pace;
    return {
      get sliceBytes() {
        return pace.sliceBytes;
      },
      pause: async (bytes) => {
        await pace.pause(bytes);
        if (this.#asked && this.#isTaken(file, this.#asked.isForced)) throw new HintPutOff();
      },
    };
  }

  /** Whether a requested merge would rewrite this file. */
  #isTaken({ isSealed, deadBytes, keyId }: DataFile, isForced: boolean): boolean {
    return isSealed && (isForced || deadBytes > 0 || keyId !== this.#parts.keys.currentKeyId);
  }

  async #runAll(isForced: boolean): Promise<MergeResult> {
    const { log, files, keydir } = this.#parts;
    await this.sweep.run();
    if (keydir.persistent !== undefined) await keydir.persistent.pendingCounts?.finish();
    if (isForced || log.file.deadBytes > 0) await this.#sealActive();
    const taken = files.list().filter((file) => this.#isTaken(file, isForced));
    const first = await this.#runSteps(taken);
    // Files without a known horizon, as earlier releases wrote them, may have come in the wrong order.
    const withTombstones = files.list().filter((file) => keptTombstoneBytes([file]) > 0);
    const result =
      withTombstones.length > 0 ? sumOf(first, await this.#runSteps(withTombstones)) : first;
    if (!this.#isStopping) await this.#parts.flusher?.rewriteRuns(isForced);
    return result;
  }

  async #sealActive(): Promise<void> {
    const { log, queue } = this.#parts;
    await queue.exclusively(async () => {
      if (log.hasRecords) await log.rotate();
    });
  }

  /** The files to merge now. Those that are due by themselves come first, as they free the most. */
  #dueFiles(): DataFile[] {
    const due = filesToMerge(this.#parts.files.list(), this.#thresholds());
    return [...new Set([...oldestFirst(due), ...oldestFirst(this.#filesOfPass())])];
  }

  #filesOfPass(): DataFile[] {
    const state = { isAtRest: this.garbage.isAtRest, stuckBytes: this.#stuckBytes };
    return filesOfPass(this.#parts.files.list(), this.#thresholds(), state);
  }

  #thresholds(): MergeThresholds {
    const { log } = this.#parts;
    const { mergeDeadFraction, mergeDeadBytes } = this.#options;
    // When disk space is short, files are kept small on purpose, so do not merge them for being
    // small.
    const mergeSmallFileBytes = log.disk.isCrowded ? 0 : this.#options.mergeSmallFileBytes;
    const dataFileMaxBytes = log.disk.fileBytes;
    return { mergeDeadFraction, mergeDeadBytes, mergeSmallFileBytes, dataFileMaxBytes };
  }

  /**
   * Returns the garbage relative to its bound, which is the live data plus two files. The result is
   * {@link BOUND_PRESSURE} at the bound, so there is still room when merges speed up at 1. The
   * current step's new file is not counted, because the bound on disk space allows one more file
   * for it.
   */
  #pressure(): number {
    const { liveBytes, sealedDeadBytes } = this.#parts.files.totals();
    const fileBytes = activeGarbageLimit(liveBytes, this.#options.dataFileMaxBytes);
    const garbage = sealedDeadBytes - (this.#step?.doubledBytes ?? 0);
    return (BOUND_PRESSURE * garbage) / (liveBytes + 2 * fileBytes);
  }

  /** Whether the active file holds so much garbage that it should be sealed and merged. */
  #hasMuchGarbage(): boolean {
    const { log, files } = this.#parts;
    if (log.file.deadBytes < this.#garbageLimit) return false;
    this.#garbageLimit = activeGarbageLimit(
      files.totals().liveBytes,
      this.#options.dataFileMaxBytes,
    );
    return log.file.deadBytes >= this.#garbageLimit;
  }

  /**
   * Merges the candidates, step by step. A file in which damage is found is left as it is, and its
   * step is repeated without it.
   * @throws BitcaskError `BITCASK_CORRUPT` in the end, when there was such a file
   */
  async #runSteps(
    candidates: readonly DataFile[],
    kind?: "background" | "full disk",
  ): Promise<MergeResult> {
    const isDiskFull = kind === "full disk";
    await advanceHorizons(this.#parts);
    const result = { filesMerged: 0, filesCreated: 0, bytesReclaimed: 0 };
    const { fileBytes } = this.#parts.log.disk;
    const { flusher } = this.#parts;
    const putOff = new Set<DataFile>();
    let steps = isDiskFull ? oneByOne(candidates) : groupIntoSteps(candidates, fileBytes);
    let damage: BitcaskError | undefined;
    for (let inputs = steps.shift(); inputs !== undefined; inputs = steps.shift()) {
      if (this.#isStopping || (this.#isClosing && kind === "background")) break;
      this.#parts.health.assertSound();
      if (isDiskFull) this.#parts.manifest.spare.needed = roomFor(steps[0]);
      try {
        const created = await (flusher
          ? this.#runStepWithRoom(inputs, flusher)
          : this.#runStep(inputs));
        const before = inputs.reduce((sum, { size }) => sum + size, 0);
        result.filesMerged += inputs.length;
        result.filesCreated += created === undefined ? 0 : 1;
        result.bytesReclaimed += before - (created?.size ?? 0);
      } catch (error) {
        const others = stepsAfter(inputs, steps, error, putOff);
        if (others === undefined) throw error;
        if (isDamage(error)) damage ??= error;
        steps = others;
      }
    }
    if (flusher !== undefined && !this.#isStopping) await flusher.reclaim();
    if (damage !== undefined) throw damage;
    return result;
  }

  /**
   * Runs a step, and if the disk is full, retries it after reclaiming space from the disk index.
   * Moving keys enlarges that index, so earlier steps may have used up the space.
   */
  #runStepWithRoom(inputs: readonly DataFile[], flusher: Flusher): Promise<DataFile | undefined> {
    return this.#runStep(inputs).catch(async (error: unknown) => {
      const mayRetry = isOutOfSpace(error) && inputs.length === 1 && !this.#isStopping;
      if (mayRetry && (await flusher.reclaim())) return this.#runStep(inputs);
      throw error;
    });
  }

  async #runStep(inputs: readonly DataFile[]): Promise<DataFile | undefined> {
    const observer = this.#options.onEvent;
    const step = new MergeStep(this.#parts, inputs, this.#pace, this.#throttle);
    this.#step = step;
    step.isAborted = () =>
      this.#abortAtMs !== undefined && this.#options.clock.monotonicMs() > this.#abortAtMs;
    const fileIds = inputs.map(({ id }) => id);
    const { totalBytes } = step;
    this.#parts.keydir.persistent?.trackChanges(totalBytes);
    observer?.({ type: "merge-begun", fileIds, totalBytes });
    this.#throttle.enter("reading");
    try {
      const created = await step.run();
      this.#total.completedSteps += 1;
      this.#total.filesRemoved += inputs.length;
      const bytesReclaimed = totalBytes - (created?.size ?? 0);
      this.#total.bytesReclaimed += bytesReclaimed;
      observer?.({
        type: "merge-ended",
        fileIds,
        createdFileId: created?.id,
        bytesReclaimed,
      });
      for (const file of inputs) {
        if (step.retire(file)) await this.#unlink(file);
      }
      this.onMerged?.(created);
      return created;
    } catch (error) {
      this.#total.failedSteps += 1;
      const failure = this.#failure(error);
      observer?.({ type: "merge-failed", fileIds, error: failure });
      throw failure;
    } finally {
      this.#throttle.enter("idle");
      this.#step = undefined;
      this.#parts.keydir.persistent?.trackChanges(undefined);
      await this.#parts.log.disk.refresh();
    }
  }

  /**
   * Deletes a merged file. If that fails, it stays listed as obsolete, and the next opening removes
   * it.
   */
  async #unlink(file: DataFile): Promise<void> {
    const { directory, files, manifest } = this.#parts;
    const hint = this.#options.fileSystem.join(directory, hintFileName(file.id));
    try {
      await this.#space.giveBack(() => files.unlinkRetired(file, [hint]));
      manifest.noteUnlinked(file.id);
    } catch {
      // The manifest still lists the file as obsolete.
    }
  }

  #failure(error: unknown): unknown {
    const { health, directory } = this.#parts;
    // The store's own errors are passed on unchanged. So is an error without a POSIX code, which is
    // a failed assertion.
    if (health.isPoisoned || isBitcaskError(error) || posixCode(error) === undefined) return error;
    const failure = writeFailure(error, "merge", directory);
    return isShortage(error) ? failure : health.poison(failure);
  }
}
