/**
 * Deletes old *segments* (files) of the write-ahead log. It copies the live records of the oldest
 * segment to the end of the log and syncs them. It then durably records that the log starts at the next
 * segment, and finally removes the file. So after a crash at any point, the segment either still exists
 * or is not needed.
 *
 * Segments are deleted oldest first. Otherwise a record could disappear before an older one that it has
 * overwritten, and recovery would bring the older one back.
 */

import { syncNames, unlinkIfPresent } from "@titan/platform";
import type { ActiveSegment } from "./active-segment.js";
import type { AppendQueue } from "./append-queue.js";
import type { WalContext } from "./context.js";
import { readEntries } from "./entries/entry-reader.js";
import { RaftWalError } from "./errors.js";
import { FRAME_OVERHEAD_BYTES } from "./frame.js";
import type { GroupLog } from "./group-log.js";
import type { GroupBytes, LiveBytes } from "./live-bytes.js";
import { RECORD_HEADER_BYTES, recordBytes, type WalRecord } from "./record.js";
import { SEGMENT_HEADER_BYTES } from "./segment-header.js";

/** The most bytes in one frame of copies, unless a single entry is larger. */
const MAX_COPY_BYTES = 256 * 1024;

/** What one run of garbage collection did. */
export interface CollectReport {
  readonly segmentsFreed: number;
  readonly bytesFreed: number;
  /** Bytes of live records that were copied to the end of the log. */
  readonly bytesCopied: number;
}

/**
 * A segment that cannot be deleted yet, with the groups that need it. The host may snapshot and
 * compact those groups.
 */
export interface PinnedSegment {
  readonly segment: number;
  readonly fileBytes: number;
  readonly liveBytes: number;
  /** Sorted by live bytes, largest first. */
  readonly groups: readonly GroupBytes[];
}

interface CollectorDeps extends WalContext {
  readonly active: ActiveSegment;
  readonly queue: AppendQueue;
}

export class GarbageCollector {
  readonly #deps: CollectorDeps;
  readonly #live: LiveBytes;
  #running: Promise<CollectReport> | undefined;

  constructor(deps: CollectorDeps) {
    this.#deps = deps;
    this.#live = deps.logs.live;
  }

  /** Whether a run would free something. */
  get isWorthwhile(): boolean {
    return this.#shouldCollect(this.#oldest());
  }

  /** Frees what may be freed by the rules of `rewriteLiveShare`. Concurrent calls share a run. */
  collect(): Promise<CollectReport> {
    this.#running ??= this.#run().finally(() => {
      this.#running = undefined;
    });
    return this.#running;
  }

  async settle(): Promise<void> {
    await this.#running?.catch(() => undefined);
  }

  pinned(): readonly PinnedSegment[] {
    const { files, active } = this.#deps;
    return [...files.numbers()]
      .filter((number) => number !== active.number)
      .map((segment) => ({
        segment,
        fileBytes: files.get(segment)?.bytes ?? 0,
        liveBytes: this.#live.of(segment),
        groups: this.#live.groupsOf(segment),
      }));
  }

  async #run(): Promise<CollectReport> {
    let segmentsFreed = 0;
    let bytesFreed = 0;
    let bytesCopied = 0;
    // Segments that this run fills are left to the next one, or it might never end.
    const end = this.#deps.active.number;
    for (let oldest = this.#oldest(); oldest < end; oldest = this.#oldest()) {
      if (!this.#shouldCollect(oldest)) break;
      bytesCopied += await this.#copyLive(oldest);
      bytesFreed += await this.#free(oldest);
      segmentsFreed += 1;
    }
    return { segmentsFreed, bytesFreed, bytesCopied };
  }

  #oldest(): number {
    for (const number of this.#deps.files.numbers()) return number;
    throw new Error("assertion: a log has at least one segment");
  }

  #shouldCollect(segment: number): boolean {
    const { files, active, health, options } = this.#deps;
    if (segment === active.number || health.isPoisoned) return false;
    const fileBytes = files.get(segment)?.bytes ?? 0;
    if (this.#live.of(segment) <= fileBytes * options.rewriteLiveShare) return true;
    // Copying one full old segment is cheaper than keeping many dead ones behind it.
    const sealedBytes = files.totalBytes - (files.get(active.number)?.bytes ?? 0);
    const dead = sealedBytes - this.#live.total;
    return dead > this.#live.total && dead > 2 * fileBytes;
  }

  /** @returns bytes copied */
  async #copyLive(segment: number): Promise<number> {
    const { queue, options } = this.#deps;
    const usual = Math.min(MAX_COPY_BYTES, options.maxBatchBytes);
    const steps = [FRAME_OVERHEAD_BYTES, usual, options.segmentBytes - SEGMENT_HEADER_BYTES];
    let step = 0;
    let copied = 0;
    while (this.#live.of(segment) > 0) {
      // Use the room that is left in the active segment; reserve more only if nothing fits.
      const reserved = steps[step];
      if (reserved === undefined) throw tooLarge(segment);
      let bytes = 0;
      const copy = (room: number) => {
        const limit = Math.min(room, Math.max(usual, reserved)) - FRAME_OVERHEAD_BYTES;
        const records = [...this.#liveRecords(segment, limit)];
        bytes = records.reduce((sum, record) => sum + recordBytes(record), 0);
        return records;
      };
      await queue.appendLate(copy, reserved);
      copied += bytes;
      step = bytes === 0 ? step + 1 : 0;
    }
    return copied;
  }

  /** Live records of `segment`, as many as fit `limit` bytes. */
  *#liveRecords(segment: number, limit: number): Generator<WalRecord> {
    let room = limit;
    for (const { group } of this.#live.groupsOf(segment)) {
      const log = this.#deps.logs.byGroup.get(group);
      if (log === undefined) throw new Error(`assertion: group ${group} is live and unknown`);
      for (const record of log.stateRecordsIn(segment)) {
        if (recordBytes(record) > room) return;
        room -= recordBytes(record);
        yield record;
      }
      for (const record of this.#liveEntries(log, segment, room)) {
        room -= recordBytes(record);
        yield record;
      }
      if (room < RECORD_HEADER_BYTES) return;
    }
  }

  *#liveEntries(log: GroupLog, segment: number, limit: number): Generator<WalRecord> {
    const { index, group } = log;
    let room = limit;
    for (let at = index.first; at < index.end; at += 1) {
      if (index.segmentAt(at) !== segment) continue;
      const from = at;
      room -= RECORD_HEADER_BYTES + 8;
      while (at < index.end && index.segmentAt(at) === segment && room >= index.bytesAt(at)) {
        room -= index.bytesAt(at);
        at += 1;
      }
      if (at === from) return;
      yield { kind: "relocated", group, entries: readEntries(this.#deps.files, log, from, at) };
    }
  }

  /**
   * Durably records that the log starts after `segment`, and removes its file.
   * @returns the bytes freed
   */
  async #free(segment: number): Promise<number> {
    const { fileSystem, directory, files, active, queue, health, options } = this.#deps;
    const trim = () => {
      active.advanceFirstSegment(segment + 1);
      return [];
    };
    await queue.appendLate(trim, FRAME_OVERHEAD_BYTES);
    const bytes = files.get(segment)?.bytes ?? 0;
    const path = files.pathOf(segment);
    files.remove(segment);
    try {
      await unlinkIfPresent(fileSystem, path);
    } catch (error) {
      // The file only wastes space, and the next open tries again.
      options.observer.onCollectFailed?.(error);
      return 0;
    }
    try {
      await syncNames(fileSystem, directory);
    } catch (error) {
      throw health.poison("sync", directory, error);
    }
    return bytes;
  }
}

function tooLarge(segment: number): RaftWalError {
  const message = `a record of segment ${segment} does not fit a segment of segmentBytes`;
  return new RaftWalError({ code: "RAFT_WAL_BATCH_TOO_LARGE", message });
}
