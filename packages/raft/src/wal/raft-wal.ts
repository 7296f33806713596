/**
 * The write-ahead log that all groups of a process share, so that one sync serves many groups. The
 * format is in `docs/formats/raft-log.md`.
 */

import { closeAfter } from "@titan/platform";
import type { LogStorage } from "../core/storage.js";
import type { ActiveSegment, PlacedFrame } from "./active-segment.js";
import { AppendQueue, type AppendReceipt } from "./append-queue.js";
import { checkBatch, checkWalOpen } from "./arguments.js";
import type { WalContext } from "./context.js";
import { RaftWalError, toReadError, toShortage } from "./errors.js";
import { FRAME_OVERHEAD_BYTES, frameBytes } from "./frame.js";
import { type CollectReport, GarbageCollector, type PinnedSegment } from "./garbage-collector.js";
import {
  type AcceptedState,
  acceptedStateOf,
  type GroupUpdate,
  invalid,
  toRecords,
} from "./group-update.js";
import { WalHealth } from "./health.js";
import { bindDirectory } from "./log-owner.js";
import { LogsByGroup } from "./logs-by-group.js";
import { type LockedDirectory, openDirectory } from "./open-directory.js";
import { type RaftWalOptions, resolveWalOptions } from "./options.js";
import type { WalPorts } from "./ports.js";
import type { WalRecord } from "./record.js";
import { type Recovered, type RecoveryReport, recover } from "./recovery/recovery.js";
import { SegmentFiles } from "./segment-files.js";
import type { SegmentPreparer } from "./segment-preparer.js";

/** Figures of a log, for metrics. */
export interface WalStats {
  readonly groups: number;
  readonly segments: number;
  /** The size of all segment files. */
  readonly fileBytes: number;
  /** The bytes of records that are still needed. */
  readonly liveBytes: number;
  /** The memory that the index of entries takes. */
  readonly indexBytes: number;
  readonly cachedBytes: number;
  /** The bytes of batches that wait for the disk. */
  readonly queuedBytes: number;
  /** How long the write or sync in progress has taken so far; 0 when there is none. */
  readonly pendingWriteMs: number;
  readonly isPoisoned: boolean;
}

export class RaftWal {
  /** What opening found and did. */
  readonly recovery: RecoveryReport;
  readonly #context: WalContext;
  readonly #lock: LockedDirectory;
  readonly #active: ActiveSegment;
  readonly #preparer: SegmentPreparer;
  readonly #queue: AppendQueue;
  readonly #collector: GarbageCollector;
  /** Groups with batches that have been accepted and not yet written. */
  #accepted: Map<number, AcceptedState> | undefined;
  /** Groups that a batch has removed since the log was last idle. */
  readonly #removed = new Set<number>();
  #closing: Promise<void> | undefined;

  private constructor(context: WalContext, lock: LockedDirectory, recovered: Recovered) {
    const { active, preparer, report } = recovered;
    this.recovery = report;
    this.#context = context;
    this.#lock = lock;
    this.#active = active;
    this.#preparer = preparer;
    this.#queue = new AppendQueue({
      active,
      preparer,
      health: context.health,
      options: context.options,
      onWritten: (frames) => this.#apply(frames),
      onIdle: () => this.#onIdle(),
    });
    this.#collector = new GarbageCollector({ ...context, active, queue: this.#queue });
  }

  /**
   * Opens the log in the directory `path`, or creates one there. All that was found is durable when
   * it resolves.
   * @throws RaftWalError `RAFT_WAL_LOCKED`, `RAFT_WAL_DAMAGED` with a report,
   * `RAFT_WAL_NEWER_FORMAT`, `RAFT_WAL_READ_FAILED`, `RAFT_WAL_WRITE_FAILED`,
   * `RAFT_WAL_SYNC_FAILED`, `RAFT_WAL_DISK_FULL`; RangeError for an option out of range
   */
  static async open(path: string, ports: WalPorts, options: RaftWalOptions = {}): Promise<RaftWal> {
    checkWalOpen(path, ports);
    const resolved = resolveWalOptions(options);
    const directory = ports.fileSystem.resolve?.(path) ?? path;
    const lock = await openDirectory(ports, directory);
    const { fileSystem } = lock;
    const files = new SegmentFiles(fileSystem, directory);
    const logs = new LogsByGroup(files, resolved);
    const health = new WalHealth(resolved.observer);
    const context = { ...ports, fileSystem, directory, options: resolved, files, logs, health };
    try {
      const recovered = await recover(context);
      lock.watchPath(recovered.logId);
      const wal = new RaftWal(context, lock, recovered);
      try {
        await wal.#vouch();
      } catch (error) {
        await wal.#releaseFiles();
        throw error;
      }
      return wal;
    } catch (error) {
      // A failure to release the lock must not hide the failure to open.
      await lock.release().catch(() => undefined);
      throw toShortage(error, directory) ?? toReadError(error, directory);
    }
  }

  /** The largest encoded size of a batch that `append` accepts. */
  get maxBatchBytes(): number {
    return this.#context.options.maxBatchBytes;
  }

  /**
   * Records that the log belongs to `nodeId`, unless it has an owner. `RaftHost.start` calls it.
   * @throws RaftWalError `RAFT_WAL_WRONG_NODE` if that is another node; `RAFT_WAL_DAMAGED`,
   *   `RAFT_WAL_READ_FAILED`, `RAFT_WAL_WRITE_FAILED`, `RAFT_WAL_CLOSED`, `RAFT_WAL_POISONED`
   */
  async bindTo(nodeId: number): Promise<void> {
    this.#assertUsable();
    await bindDirectory(this.#context.fileSystem, this.#context.directory, nodeId);
  }

  /** Groups that the log holds anything of, ascending. */
  groupIds(): readonly number[] {
    const logs = [...this.#context.logs.byGroup.values()].filter((log) => log.exists);
    return logs.map(({ group }) => group).sort((a, b) => a - b);
  }

  /**
   * Returns the group's log, for its Raft core. A batch becomes visible once it is written. An
   * unknown group is empty. After removing a group, call this again before reusing its number.
   */
  storage(group: number): LogStorage {
    return this.#context.logs.of(group);
  }

  /**
   * Writes a batch over any number of groups: whole or not at all, after all earlier batches. Callers
   * that do not wait for each other share a sync. Data of entries must not change afterwards.
   * @param options `sync: false` lets the batch survive a crash of the process only; a later synced
   *   batch makes it durable
   * @throws RaftWalError `RAFT_WAL_INVALID_UPDATE`, `RAFT_WAL_BATCH_TOO_LARGE`,
   *   `RAFT_WAL_BACKLOG_FULL`, `RAFT_WAL_INDEX_FULL`, `RAFT_WAL_DISK_FULL`, `RAFT_WAL_POISONED`,
   *   `RAFT_WAL_CLOSED` with outcome "not-applied"; `RAFT_WAL_WRITE_FAILED`, `RAFT_WAL_SYNC_FAILED`
   *   with outcome "unknown"
   */
  async append(
    updates: readonly GroupUpdate[],
    options: { readonly sync?: boolean } = {},
  ): Promise<AppendReceipt> {
    checkBatch(updates, options);
    const batch = this.#accept(updates);
    const { maxQueuedBytes } = this.#context.options;
    const queued = this.#queue.queuedBytes;
    if (queued > 0 && queued + batch.bytes > maxQueuedBytes) {
      const message = `${queued} bytes are queued for writing; maxQueuedBytes is ${maxQueuedBytes}`;
      throw new RaftWalError({ code: "RAFT_WAL_BACKLOG_FULL", message });
    }
    if (this.#accepted === undefined) this.#accepted = batch.states;
    else for (const [group, state] of batch.states) this.#accepted.set(group, state);
    const receipt = await this.#queue.append(batch, options.sync !== false);
    return receipt;
  }

  /**
   * As {@link RaftWal.append}, blocking: at low load it has less than half the latency, but it
   * blocks the event loop.
   * @returns undefined when it could not be done without a wait, because batches are in flight or a
   *   segment is full and the next not ready; nothing has happened then
   */
  tryAppendSync(
    updates: readonly GroupUpdate[],
    options: { readonly sync?: boolean } = {},
  ): AppendReceipt | undefined {
    checkBatch(updates, options);
    if (!this.#queue.isIdle) return undefined;
    const receipt = this.#queue.tryAppendSync(this.#accept(updates), options.sync !== false);
    this.#onIdle();
    return receipt;
  }

  /** Makes all batches durable that were appended without a sync. */
  async sync(): Promise<void> {
    this.#assertUsable();
    await this.#queue.sync();
  }

  /**
   * Frees the segments that have little or no live data. Runs by itself unless `autoCollect` is
   * off.
   */
  async collectGarbage(): Promise<CollectReport> {
    this.#assertUsable();
    const report = await this.#collector.collect();
    return report;
  }

  /** All segments but the one being written, oldest first, with the groups that need them. */
  pinnedSegments(): readonly PinnedSegment[] {
    return this.#collector.pinned();
  }

  stats(): WalStats {
    const { files, logs, health } = this.#context;
    return {
      groups: this.groupIds().length,
      segments: files.count,
      fileBytes: files.totalBytes,
      liveBytes: logs.live.total,
      indexBytes: logs.indexBytes,
      cachedBytes: logs.cache.bytes,
      queuedBytes: this.#queue.queuedBytes,
      pendingWriteMs: this.#active.pendingMs,
      isPoisoned: health.isPoisoned,
    };
  }

  /** Waits for batches in progress, syncs, and unlocks the directory. Idempotent. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    await this.#collector.settle();
    await this.#queue.settle();
    const close = async (): Promise<void> => {
      await this.#releaseFiles();
      await this.#lock.release();
    };
    await closeAfter({ close }, async () => {
      if (!this.#context.health.isPoisoned) await this.#vouch();
    });
  }

  async #releaseFiles(): Promise<void> {
    await this.#preparer.close();
    await this.#active.close();
    this.#context.files.closeSync();
  }

  /** Writes an empty frame that proves all earlier ones durable, unless the segment is full. */
  async #vouch(): Promise<void> {
    await this.#queue.sync();
    if (this.#active.room < FRAME_OVERHEAD_BYTES) return;
    await this.#queue.appendLate(() => [], FRAME_OVERHEAD_BYTES);
  }

  #accept(updates: readonly GroupUpdate[]) {
    this.#assertUsable();
    const { options } = this.#context;
    const states = new Map<number, AcceptedState>();
    const records: WalRecord[] = [];
    for (const update of updates) {
      const { group } = update;
      if (!Number.isSafeInteger(group) || group < 1) throw invalid(group, "invalid group number");
      const log = this.#context.logs.of(group);
      const queued = this.#accepted?.get(group);
      const state = states.get(group) ?? (queued ? { ...queued } : acceptedStateOf(log));
      states.set(group, state);
      for (const record of toRecords(update, log, state, options.maxSnapshotDataBytes)) {
        records.push(record);
      }
    }
    const bytes = frameBytes(records);
    if (bytes > options.maxBatchBytes) {
      const message = `a batch of ${bytes} bytes; maxBatchBytes is ${options.maxBatchBytes}`;
      throw new RaftWalError({ code: "RAFT_WAL_BATCH_TOO_LARGE", message });
    }
    if (records.some(({ kind }) => kind === "entries")) this.#assertIndexRoom();
    return { records, bytes, states };
  }

  /** Only batches with entries are checked: votes, commits and compactions must still pass. */
  #assertIndexRoom(): void {
    const { options, logs } = this.#context;
    const { maxIndexBytes } = options;
    if (logs.indexBytes < maxIndexBytes) return;
    // Recently compacted groups still have spare capacity in their indexes, so release that first.
    for (const log of logs.byGroup.values()) log.trimIndex();
    if (logs.indexBytes < maxIndexBytes) return;
    const message = `the index uses ${logs.indexBytes} of ${maxIndexBytes} bytes; compact a group`;
    throw new RaftWalError({ code: "RAFT_WAL_INDEX_FULL", message });
  }

  #apply(frames: readonly PlacedFrame[]): void {
    for (const { records, segment, offset: start } of frames) {
      for (const { record, offset } of records) {
        const place = { segment, offset: start + offset };
        const problem = this.#context.logs.of(record.group).apply(record, place, true);
        if (problem !== undefined) throw new Error(`assertion: ${problem}`);
        if (record.kind === "remove") this.#removed.add(record.group);
      }
    }
  }

  #onIdle(): void {
    const { logs, options } = this.#context;
    for (const group of this.#removed) {
      if (logs.byGroup.get(group)?.exists === false) logs.byGroup.delete(group);
      this.#removed.delete(group);
    }
    this.#accepted = undefined;
    if (options.autoCollect && this.#closing === undefined && this.#collector.isWorthwhile) {
      this.#collector
        .collect()
        .catch((error: unknown) => options.observer.onCollectFailed?.(error));
    }
  }

  #assertUsable(): void {
    if (this.#closing !== undefined) {
      throw new RaftWalError({ code: "RAFT_WAL_CLOSED", message: "the log is closed" });
    }
    const refusal = this.#context.health.refusal();
    if (refusal !== undefined) throw refusal;
  }
}
