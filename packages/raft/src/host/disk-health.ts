/**
 * Decides whether this host is fit to lead, from its disk's write latency and the free space on the
 * disk and in the log's index. An unfit host transfers its leaderships, and leads only groups that
 * no fit host can.
 */

import { warnOfFailure } from "@titan/platform";
import { wrongType } from "../core/arguments.js";
import type { HostEngine } from "./host-engine.js";

/** How long a stalled write is remembered. */
const STALL_MEMORY_MS = 30_000;
const SPACE_CHECK_MS = 1000;
/**
 * Below this much free space (or `MIN_FREE_SHARE` of `minFreeBytes`, if that is less), even
 * commands that free space are refused: a state machine on disk has to write them too, and reads
 * would wait for it.
 */
const MIN_FREE_BYTES = 4 * 1024 * 1024;
const MIN_FREE_SHARE = 1 / 64;
/**
 * The most writes that one vote waits for. The candidate and then each voter write the vote, and
 * both may first have to wait for another write.
 */
const WRITES_PER_VOTE = 4;
/**
 * The fewest and most election timeouts for which an unfit host waits, so that other hosts can
 * campaign first.
 */
const MIN_TIMEOUTS = 2;
const MAX_TIMEOUTS = 20;

interface StalledWrite {
  readonly ms: number;
  readonly endMs: number;
}

export class DiskHealth {
  /**
   * How many ticks beyond the election timeout this host waits before it campaigns. It is 0 if the
   * host is fit to lead.
   */
  reluctanceTicks = 0;
  readonly #host: HostEngine;
  #lastStall: StalledWrite | undefined;
  #previousStall: StalledWrite | undefined;
  #isStalled = false;
  #isSpaceLow = false;
  #isSpaceOut = false;
  #isIndexFullReported = false;
  #isResigning = false;
  #isStopped = false;
  #cancelCheck: (() => void) | undefined;

  constructor(host: HostEngine) {
    this.#host = host;
  }

  get isFit(): boolean {
    return this.reluctanceTicks === 0;
  }

  /** No command can be accepted, not even one that frees space. */
  get isOutOfSpace(): boolean {
    return this.#host.writer.isShort || this.#isSpaceOut;
  }

  /** Less than `minFreeBytes` is left, or the index has been full for longer than `diskStallMs`. */
  get isShortOfSpace(): boolean {
    const { writer, options } = this.#host;
    return writer.isShort || this.#isSpaceLow || (writer.indexFullMs ?? 0) > options.diskStallMs;
  }

  /** The log takes no entries until groups have compacted theirs. */
  get isIndexFull(): boolean {
    return this.#host.writer.indexFullMs !== undefined;
  }

  /** Checks the free space once a second, until {@link DiskHealth.stop}. */
  async watchSpace(freeBytes: () => Promise<number>): Promise<void> {
    const { ports, options } = this.#host;
    let free = Number.NaN;
    try {
      const found: unknown = await freeBytes();
      if (typeof found === "number" || typeof found === "bigint") free = Number(found);
      else warnOfFailure("freeBytes", freeBytes, wrongType("its result", "a number", found));
    } catch {
      // The last known state stays.
    }
    if (this.#isStopped) return;
    if (!Number.isNaN(free)) {
      const wasLow = this.#isSpaceLow;
      this.#isSpaceOut = free < Math.min(MIN_FREE_BYTES, options.minFreeBytes * MIN_FREE_SHARE);
      this.#isSpaceLow = free < options.minFreeBytes;
      if (this.#isSpaceLow !== wasLow) this.onSpace(this.#isSpaceLow);
    }
    this.#cancelCheck = ports.clock.schedule(SPACE_CHECK_MS, () => void this.watchSpace(freeBytes));
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelCheck?.();
  }

  /** Gives up all leaderships, permanently. */
  resign(): void {
    this.#isResigning = true;
    this.update();
  }

  onWriteEnded(ms: number): void {
    if (ms <= this.#host.options.diskStallMs) return;
    this.#previousStall = this.#lastStall;
    this.#lastStall = { ms, endMs: this.#host.ports.clock.monotonicMs() };
  }

  onSpace(isShort: boolean): void {
    this.#host.observer.onSpace?.(isShort);
    this.update();
  }

  onDescriptors(isShort: boolean): void {
    this.#host.observer.onDescriptors?.(isShort);
    this.update();
  }

  /**
   * Frees room in the log's index by compacting logs, the longest first, until half of all applied
   * entries are being removed. That is cheaper than compacting all logs, and if it is not enough,
   * the next call halves the rest.
   */
  onIndexFull(): void {
    const { writer, observer, options, groups } = this.#host;
    // At first, keep the entries that are needed by members with a snapshot in progress.
    const sparesMembers = (writer.indexFullMs ?? 0) * 2 < options.diskStallMs;
    if (!this.#isIndexFullReported) observer.onIndexFull?.(true);
    this.#isIndexFullReported = true;
    const logs = [...groups.values()]
      .filter(({ state }) => state === "running")
      .map(({ compaction }) => ({ compaction, length: compaction.appliedEntries }))
      .sort((a, b) => b.length - a.length);
    const total = logs.reduce((sum, { length }) => sum + length, 0);
    let gone = 0;
    for (const { compaction, length } of logs) {
      if (length === 0 || gone * 2 >= total) return;
      // Count only compactions that start now, so that a group that is already compacting, or
      // cannot compact, does not stop the others.
      if (compaction.shorten(sparesMembers)) gone += length;
    }
  }

  onIndexRoom(): void {
    this.#isIndexFullReported = false;
    this.#host.observer.onIndexFull?.(false);
  }

  /** Works out the reluctance again, and tells the groups if it has changed. */
  update(): void {
    const { writer, options, observer, groups } = this.#host;
    const isStalled = writer.pendingMs > options.diskStallMs;
    if (isStalled !== this.#isStalled) {
      this.#isStalled = isStalled;
      observer.onDiskStall?.(isStalled);
    }
    const ticks = this.#reluctance();
    if (ticks === this.reluctanceTicks) return;
    const hasFitnessChanged = this.isFit || ticks === 0;
    this.reluctanceTicks = ticks;
    for (const group of groups.values()) {
      group.setReluctance(ticks);
      if (hasFitnessChanged) this.#host.markDirty(group);
    }
  }

  #reluctance(): number {
    if (this.#isResigning) return Number.POSITIVE_INFINITY;
    const slowMs = this.#slowMs();
    const isShort = this.isShortOfSpace || this.#host.writer.descriptorShortage !== undefined;
    if (!this.#isStalled && slowMs === 0 && !isShort) return 0;
    const { electionTicks, tickMs } = this.#host.options;
    // If all disks are slow, a campaign needs enough time to collect its votes, or elections would
    // never finish.
    const timeouts = Math.ceil((WRITES_PER_VOTE * slowMs) / (electionTicks * tickMs));
    return electionTicks * Math.min(Math.max(timeouts, MIN_TIMEOUTS), MAX_TIMEOUTS);
  }

  /**
   * Returns the duration of the longer of the last two stalled writes if both are recent, or else
   * 0. So a single stall is ignored. A disk that keeps stalling also counts as slow between stalls,
   * since leaderships would otherwise move back and forth.
   */
  #slowMs(): number {
    const [last, previous] = [this.#lastStall, this.#previousStall];
    if (last === undefined || previous === undefined) return 0;
    const nowMs = this.#host.ports.clock.monotonicMs();
    const isOld =
      nowMs - previous.endMs > 2 * STALL_MEMORY_MS || nowMs - last.endMs > STALL_MEMORY_MS;
    return isOld ? 0 : Math.max(last.ms, previous.ms);
  }
}
