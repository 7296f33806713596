/**
 * Commits groups: takes cohorts that fit the active file, numbers and writes them in one go, syncs
 * if one of them asks for it, makes them visible, and answers them.
 */

import { yieldToEventLoop } from "@titan/platform";
import { CONTROL, createRecordHeader, TOMBSTONE } from "../../files/format/record-format.js";
import type { WriteGate } from "../../index/persistent-index.js";
import { isBitcaskError, notApplied, type WriteOutcome } from "../../model/errors.js";
import type { Health } from "../../model/health.js";
import { isFileTooLarge, isOutOfSpace } from "../../model/system/io-errors.js";
import type { StoreParts } from "../store-parts.js";
import type { ActiveLog, NextSync } from "./active-log.js";
import type { WriteApplier } from "./write-applier.js";
import type { WriteCohort, WriteSegment } from "./write-backlog.js";
import { WritePace } from "./write-pace.js";

/** Larger writes go through the thread pool. Smaller ones block, even if their sync does not. */
const MAX_BLOCKING_WRITE_BYTES = 1024 * 1024;
/** With a disk index, a larger group would overfill the memtable and take too long to apply. */
const MAX_GATED_RECORDS = 4096;
/** A long key counts as one record for each so many bytes. */
const KEY_BYTES_PER_RECORD = 64;

/** Claimed space is kept from puts until this many data files fit into it. */
const CLAIMED_FILES = 4;

interface Group {
  readonly segment: WriteSegment;
  readonly cohorts: readonly WriteCohort[];
  readonly from: number;
  readonly to: number;
  readonly calls: number;
  readonly mustSync: boolean;
  isPrepared: boolean;
  /** Where its records begin in the active file, once their write has begun. */
  position: number | undefined;
}

export class GroupCommitter {
  readonly #log: ActiveLog;
  readonly #applier: WriteApplier;
  readonly #health: Health;
  readonly pace: WritePace;
  gate: WriteGate | undefined;
  /** Range deletions in progress that have found the disk full. */
  spaceClaims = 0;
  recordCount = 0;
  groupCount = 0;
  writtenBytes = 0;
  /** Called for every cohort that is answered or refused. */
  onAnswered: ((cohort: WriteCohort) => void) | undefined;
  /** Called when a group was refused while the store goes on; later writes must be refused too. */
  onRefused: ((error: unknown) => void) | undefined;
  /** Returns the segment to write next, if writing may go on now. */
  nextSegment: (() => WriteSegment | undefined) | undefined;
  /** Whether a merge needs turns of the event loop. */
  isMerging: () => boolean = () => false;
  /** Called when records were written that a timed sync has to cover. */
  onTimedWrite: (() => void) | undefined;

  constructor({ log, health, options }: StoreParts, applier: WriteApplier) {
    this.#log = log;
    this.#applier = applier;
    this.#health = health;
    this.pace = new WritePace(options.clock, options.blockingSyncs);
  }

  /**
   * Commits the next cohorts of `segment`, and perhaps more; all that it takes are answered, with
   * success or an error. It takes none while the event loop is owed a turn.
   * @returns a promise only when something had to be waited for
   */
  commit(segment: WriteSegment): Promise<void> | undefined {
    const next = segment.cohorts[segment.taken];
    if (next === undefined) return undefined;
    if (this.#isSpaceClaimed && next.keys > 0) return this.#refusePuts(segment);
    if (this.gate?.isFull() === true && segment.cohorts.at(-1)?.end !== next.start) {
      return this.gate.makeRoom().catch((error: unknown) => this.#fail(this.#take(segment), error));
    }
    if (this.#log.isTooFullFor(next.bytes) || this.#log.hasMuchGarbage()) {
      return this.#commitAfterRotation(segment, next.bytes);
    }
    if (this.pace.isTurnDue(this.isMerging()))
      return yieldToEventLoop().then(() => this.pace.yielded());
    const group = this.#take(segment);
    const mustWait = group.mustSync && this.#log.isSyncing;
    if (mustWait || !this.pace.mayBlock(group.calls, group.to - group.from, group.mustSync)) {
      return this.#commitPooled(this.#halfOf(group));
    }
    const preparing = this.#prepare(group);
    if (preparing !== undefined) {
      return preparing.then(
        () => this.#commitPooled(group),
        (error: unknown) => this.#fail(group, error),
      );
    }
    try {
      const startedAt = this.pace.started();
      this.#writeSync(group, "blocking");
      if (group.mustSync) this.#log.syncSync(group.position);
      this.pace.ended(startedAt);
    } catch (error) {
      return this.#fail(group, error);
    }
    this.#finish(group);
    return undefined;
  }

  get #isSpaceClaimed(): boolean {
    if (this.spaceClaims === 0) return false;
    const { freeBytes, fileBytes } = this.#log.disk;
    return freeBytes < CLAIMED_FILES * fileBytes;
  }

  async #refusePuts(segment: WriteSegment): Promise<void> {
    // Without this turn, a caller that retries at once would starve the deletion.
    await yieldToEventLoop();
    const message =
      "the disk is full, and a range is being deleted to make room; try again after it";
    const refusal = notApplied("BITCASK_DISK_FULL", message);
    this.#reject(this.#take(segment), this.#errorForCallers(refusal, "not-applied"));
  }

  #prepare(group: Group): Promise<void> | undefined {
    if (this.gate === undefined || group.isPrepared) return undefined;
    group.isPrepared = true;
    return this.gate.prepare(group.segment.records, group.from, group.to);
  }

  async #commitAfterRotation(segment: WriteSegment, bytes: number): Promise<void> {
    try {
      await this.#log.rotate();
    } catch (error) {
      // If the rotation failed for lack of space, a file that still has room takes the group.
      if (!this.#health.isPoisoned && !this.#log.isTooFullFor(bytes)) {
        return this.#commitPooled(this.#take(segment));
      }
      this.#reject(this.#takeAll(segment), this.#errorForCallers(error, "not-applied"));
      return;
    }
    await this.#commitPooled(this.#take(segment));
  }

  /**
   * Commits a group by way of the thread pool, and more after it as long as that pays: each is
   * written, and its sync begun, before the one ahead of it is applied and answered. So the disk is
   * busy with one half of the callers while the processor is with the other.
   *
   * Invariant: whenever something is waited for, one group at most is neither answered nor refused.
   */
  async #commitPooled(first: Group): Promise<void> {
    let group: Group | undefined = first;
    let stored = this.#store(first);
    while (group !== undefined) {
      try {
        await stored;
      } catch (error) {
        await this.#fail(group, error);
        return;
      } finally {
        this.pace.yielded();
      }
      const next = this.#takeBeside(group);
      if (next !== undefined) stored = this.#store(next);
      this.#finish(group);
      group = next;
    }
  }

  /** Writes a group, and syncs it if asked to. It runs synchronously up to its first wait. */
  async #store(group: Group): Promise<void> {
    const preparing = this.#prepare(group);
    if (preparing !== undefined) await preparing;
    const bytes = group.to - group.from;
    const isPooled = bytes > MAX_BLOCKING_WRITE_BYTES;
    const isSynced = group.mustSync && (bytes > 0 || this.#log.hasUnsynced);
    // Without this turn, a caller that never pauses would starve timers and I/O.
    if (!isPooled && !isSynced) await yieldToEventLoop();
    // A merge may have stopped the store in that turn, or during a rotation.
    if (this.#health.isPoisoned) throw this.#health.refusal("not-applied");
    // Into the page cache, a small write takes less time than its way through the thread pool.
    if (isPooled) await this.#write(group);
    else this.#writeSync(group, "pooled");
    this.#assertStillSound();
    if (!isSynced) return;
    const startedAt = this.pace.started();
    await this.#log.sync(group.position);
    this.pace.synced(startedAt);
    this.#assertStillSound();
  }

  async #write(group: Group): Promise<void> {
    const { segment, from, to } = group;
    group.position = this.#log.file.size;
    const count = this.#log.seal(segment.records, from, to);
    await this.#log.append(segment.records.sealed(from, to), count);
    this.recordCount += count;
  }

  #writeSync(group: Group, sync: NextSync): void {
    const { segment, from, to, mustSync } = group;
    if (to === from) return;
    group.position = this.#log.file.size;
    const count = this.#log.seal(segment.records, from, to);
    this.#log.appendSync(segment.records.sealed(from, to), count, mustSync ? sync : "none");
    this.recordCount += count;
  }

  /** Takes the cohorts that fit the active file, and at least one, however large it is. */
  #take(segment: WriteSegment): Group {
    const { cohorts, taken } = segment;
    const limit = (cohorts[taken] as WriteCohort).start + this.#log.room;
    let end = taken + 1;
    const gated = this.gate === undefined ? cohorts.length : gatedEnd(segment);
    const most = this.#isSpaceClaimed ? end : gated;
    while (end < most && (cohorts[end] as WriteCohort).end <= limit) end++;
    segment.taken = end;
    const isAll = taken === 0 && end === cohorts.length;
    return groupOf(segment, isAll ? cohorts : cohorts.slice(taken, end));
  }

  /** Takes the first half of a group, if the second should be written while that is synced. */
  #halfOf(group: Group): Group {
    const { segment, cohorts, calls } = group;
    if (!group.mustSync || !this.pace.mayOverlap(calls)) return group;
    let end = 0;
    let half = 0;
    while (half * 2 < calls) half += (cohorts[end++] as WriteCohort).calls;
    // The second half would be too small to be worth a sync of its own.
    if (!this.pace.mayOverlap(2 * (calls - half))) return group;
    segment.taken -= cohorts.length - end;
    return groupOf(segment, cohorts.slice(0, end));
  }

  /** The group to write and sync while `ahead` is answered, if that pays. */
  #takeBeside(ahead: Group): Group | undefined {
    if (!ahead.mustSync || !this.pace.mayOverlap(2 * ahead.calls)) return undefined;
    if (this.#isSpaceClaimed) return undefined;
    const segment = this.nextSegment?.();
    const cohort = segment?.cohorts[segment.taken];
    if (segment === undefined || cohort === undefined) return undefined;
    if (this.#log.isTooFullFor(cohort.bytes) || this.gate?.isFull() === true) return undefined;
    const isOpen = segment.taken === 0;
    const next = this.#take(segment);
    if (!isOpen || this.pace.mayOverlap(2 * next.calls)) return next;
    // The group is small, so it waits for the next writes of the callers about to be answered.
    segment.taken -= next.cohorts.length;
    return undefined;
  }

  #takeAll(segment: WriteSegment): Group {
    const cohorts = segment.cohorts.slice(segment.taken);
    segment.taken = segment.cohorts.length;
    return groupOf(segment, cohorts);
  }

  /** Makes a stored group visible and answers it. */
  #finish(group: Group): void {
    try {
      this.#apply(group);
    } catch (error) {
      // The group is on disk, but not wholly in the keydir.
      this.#health.poisonUnexpected(error);
      this.#reject(group, this.#health.refusal("unknown"));
      return;
    }
    this.#answer(group);
  }

  /** Applies the whole group before any answer, so that a woken caller sees all of its writes. */
  #apply({ segment, cohorts, from, to, position = 0 }: Group): void {
    const { file } = this.#log;
    for (const cohort of cohorts) {
      const { start, end } = cohort;
      const at = position + start - from;
      cohort.existed = this.#applier.apply(segment.records, start, end, file, at);
    }
    this.groupCount += 1;
    this.writtenBytes += to - from;
  }

  #answer({ cohorts }: Group): void {
    let hasTimed = false;
    this.pace.noteAnswer();
    for (const cohort of cohorts) {
      hasTimed ||= cohort.sync === "interval";
      this.onAnswered?.(cohort);
      cohort.answer();
    }
    if (hasTimed && this.#log.hasUnsynced) this.onTimedWrite?.();
  }

  async #fail(group: Group, error: unknown): Promise<void> {
    if (!isBitcaskError(error)) {
      this.#reject(group, this.#health.poisonUnexpected(error));
      return;
    }
    if (this.#health.isPoisoned) {
      const isBegun = group.position !== undefined;
      this.#reject(group, this.#errorForCallers(error, isBegun ? "unknown" : "not-applied"));
      return;
    }
    if (group.position === undefined && !isOutOfSpace(error)) {
      this.#reject(group, error);
      return;
    }
    // The disk is full: the whole group is undone, and the file is cut back.
    try {
      await this.#log.undoAppend();
    } catch (second) {
      this.#reject(group, second);
      return;
    }
    let stored: Group | undefined;
    try {
      stored = await this.#retryWithRoom(group, error);
    } catch (second) {
      this.#reject(group, this.#errorForCallers(second, "not-applied"));
      return;
    }
    if (stored !== undefined) this.#finish(stored);
    const rest = group.cohorts.slice(stored?.cohorts.length ?? 0);
    const told = this.#errorForCallers(error, "not-applied");
    if (rest.length > 0) this.#reject(groupOf(group.segment, rest), told);
  }

  /** Retries in a new file, or the leading deletions with spare space. @returns what was stored */
  async #retryWithRoom(group: Group, error: unknown): Promise<Group | undefined> {
    if (isFileTooLarge(error) && this.#log.hasRecords) {
      await this.#log.rotate();
      await this.#storeOrUndo(group);
      return group;
    }
    const urgent = isOutOfSpace(error) ? this.#deletionsAhead(group) : undefined;
    if (urgent !== undefined)
      await this.#log.disk.spendOnDeletions(() => this.#storeOrUndo(urgent));
    return urgent;
  }

  /** The leading cohorts that only delete. They make room, so they may use the spare space. */
  #deletionsAhead({ segment, cohorts }: Group): Group | undefined {
    const header = createRecordHeader();
    const isUrgent = ({ start, end }: WriteCohort): boolean => {
      for (let at = start; at < end; at += header.recordSize) {
        segment.records.readHeader(at, header);
        if (!(header.flags & (TOMBSTONE | CONTROL))) return false;
      }
      return true;
    };
    const other = cohorts.findIndex((cohort) => !isUrgent(cohort));
    if (other === 0) return undefined;
    return groupOf(segment, other < 0 ? cohorts : cohorts.slice(0, other));
  }

  async #storeOrUndo(group: Group): Promise<void> {
    try {
      await this.#store(group);
    } catch (error) {
      if (!this.#health.isPoisoned) await this.#log.undoAppend();
      throw error;
    }
  }

  /** @throws BitcaskError if the store was poisoned while records were on their way to disk */
  #assertStillSound(): void {
    if (this.#health.isPoisoned) throw this.#health.refusal("unknown");
  }

  /** In a poisoned store, callers get that error with `outcome` instead of a passing shortage. */
  #errorForCallers(error: unknown, outcome: WriteOutcome): unknown {
    const isPassing = isBitcaskError(error) && error.outcome === "not-applied";
    return this.#health.isPoisoned && isPassing ? this.#health.refusal(outcome) : error;
  }

  #reject(group: Group, error: unknown): void {
    for (const cohort of group.cohorts) {
      // Rejected first, so that the listener sees `isRefused`.
      cohort.reject(error);
      this.onAnswered?.(cohort);
    }
    if (!this.#health.isPoisoned) this.onRefused?.(error);
  }
}

function gatedEnd({ cohorts, taken }: WriteSegment): number {
  let end = taken;
  for (let records = 0; end < cohorts.length && records < MAX_GATED_RECORDS; end++) {
    const { keys, calls, keyBytes, bytes } = cohorts[end] as WriteCohort;
    // `keys` and `keyBytes` leave out deletions, whose records are little more than their keys.
    records += Math.max(keys, calls, (keys === 0 ? bytes : keyBytes) / KEY_BYTES_PER_RECORD);
  }
  return end;
}

function groupOf(segment: WriteSegment, cohorts: readonly WriteCohort[]): Group {
  let calls = 0;
  let mustSync = false;
  for (const cohort of cohorts) {
    calls += cohort.calls;
    mustSync ||= cohort.sync === "always";
  }
  const from = cohorts[0]?.start ?? 0;
  const to = cohorts.at(-1)?.end ?? from;
  return { segment, cohorts, from, to, calls, mustSync, isPrepared: false, position: undefined };
}
