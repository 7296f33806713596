/**
 * Batches the log writes (*jobs*) of all Raft groups of a host, in order. Only one write and sync runs
 * at a time, and the next one takes the jobs that were queued meanwhile.
 *
 * If the disk is full, jobs stay queued and are retried. If the log's in-memory entry index is full,
 * jobs with entries are deferred until compaction has made room. An invalid job is rejected without
 * affecting the others. Any other failure stops the writer permanently.
 *
 * The queue is bounded by each group's limits on uncommitted and unacknowledged bytes.
 */

import { type Entry, entryBytes } from "../core/entry.js";
import { earlierIndex, shiftIndex } from "../core/ids.js";
import { isRaftWalError, type RaftWalError, type RaftWalErrorCode } from "../wal/errors.js";
import type { GroupUpdate } from "../wal/group-update.js";
import type { HostMeter } from "./observer.js";
import type { GroupLogs } from "./ports.js";

/** One group's update to the log, with the callbacks for its outcome. */
export interface WriteJob {
  readonly update: GroupUpdate;
  readonly mustSync: boolean;
  /** Called when the update and all earlier ones are written, and synced if `mustSync`. */
  readonly onWritten: () => void;
  /** Called if the update contradicts the group's log, and was not written. */
  readonly onRefused: (error: unknown) => void;
}

export interface LogWriterDeps {
  readonly log: GroupLogs;
  /**
   * A clock that excludes the time for which this process was stalled, used to measure disk latency.
   */
  readonly livedMs: () => number;
  readonly maxWriteBytes: number;
  /** Called when a write has ended, even in failure. */
  readonly onAnswer: (ms: number) => void;
  /** Called when jobs are done, which may give groups more work. */
  readonly onProgress: () => void;
  /** Called when the log has failed permanently. */
  readonly onFailed: (error: unknown) => void;
  readonly onSpace: (isShort: boolean) => void;
  readonly onDescriptors?: (isShort: boolean) => void;
  /** Called at each write that the log's index has no room for. */
  readonly onIndexFull: () => void;
  /** Called when the index accepts entries again. */
  readonly onIndexRoom: () => void;
  readonly meter: HostMeter;
}

/** Estimates of the bytes that an update and an entry take in the log beside their data. */
const UPDATE_BYTES = 512;
const ENTRY_OVERHEAD_BYTES = 16;
const TERM_BYTES = 12;

/** Temporary failures, after which the write is retried. */
const SHORTAGES: ReadonlySet<RaftWalErrorCode> = new Set([
  "RAFT_WAL_DISK_FULL",
  "RAFT_WAL_TOO_MANY_FILES",
  "RAFT_WAL_BACKLOG_FULL",
] as const);

/** Failures that are caused by a single update in the batch. */
const REFUSALS: ReadonlySet<RaftWalErrorCode> = new Set([
  "RAFT_WAL_INVALID_UPDATE",
  "RAFT_WAL_BATCH_TOO_LARGE",
] as const);

/**
 * After a temporary failure, the state is `waiting` until {@link LogWriter.retry} is called, and
 * then `trying` until the retried write ends.
 */
type Shortage = "none" | "waiting" | "trying";

export class LogWriter {
  readonly #deps: LogWriterDeps;
  #jobs: WriteJob[] = [];
  /** How many of the leading `#jobs` the log is writing. */
  #inFlight = 0;
  /** Resolves when the current write has ended. */
  #answer: Promise<unknown> = Promise.resolve();
  /** Groups that were dropped during the current write, and whose jobs must not be retried. */
  readonly #dropped = new Set<number>();
  #writingSince = 0;
  #shortage: Shortage = "none";
  /** The log's latest error, while a temporary failure lasts. */
  #refusal: RaftWalError | undefined;
  #refusedSince = 0;
  readonly #deferred = new DeferredJobs();
  #indexFullSince: number | undefined;
  #hasFailed = false;

  constructor(deps: LogWriterDeps) {
    this.#deps = deps;
  }

  /** How long the write in progress has taken so far; 0 when there is none. */
  get pendingMs(): number {
    return this.#inFlight === 0 ? 0 : this.#deps.livedMs() - this.#writingSince;
  }

  /** How long the log has been unable to write, because a write hangs or is refused. */
  get blockedMs(): number {
    const refusedMs = this.#refusal === undefined ? 0 : this.#deps.livedMs() - this.#refusedSince;
    return Math.max(this.pendingMs, refusedMs, this.indexFullMs ?? 0);
  }

  /** Whether the log refuses writes for lack of space. */
  get isShort(): boolean {
    return this.#refusal !== undefined && this.descriptorShortage === undefined;
  }

  /** The log's error, while it refuses writes for lack of a file descriptor. */
  get descriptorShortage(): RaftWalError | undefined {
    return this.#refusal?.code === "RAFT_WAL_TOO_MANY_FILES" ? this.#refusal : undefined;
  }

  /** How long the index has been full; undefined while it takes entries. */
  get indexFullMs(): number | undefined {
    const since = this.#indexFullSince;
    return since === undefined ? undefined : this.#deps.livedMs() - since;
  }

  /** Queues a job. Nothing is written before {@link LogWriter.flush}. */
  add(job: WriteJob): void {
    if (this.#hasFailed) return;
    for (const part of split(job, this.#deps.maxWriteBytes)) {
      if (!this.#deferred.takes(part)) this.#jobs.push(part);
    }
  }

  /** Writes the queued jobs, now or as soon as the write in progress is done. */
  flush(): void {
    if (this.#hasFailed || this.#shortage === "waiting") return;
    if (this.#inFlight > 0 || this.#jobs.length === 0) return;
    void this.#write(countToWrite(this.#jobs, this.#deps.maxWriteBytes));
  }

  /** Retries the jobs that failed for lack of disk space or of room in the index. */
  retry(): void {
    if (this.#deferred.isDeferring) {
      this.#release();
      if (this.#jobs.length === 0) this.#reportIndexRoom();
      this.flush();
    }
    if (this.#shortage !== "waiting") return;
    this.#shortage = "trying";
    this.flush();
  }

  /** Drops a group's jobs. Those being written are finished, but not retried. */
  drop(group: number): void {
    if (this.#inFlight > 0) this.#dropped.add(group);
    this.#deferred.drop(group);
    this.#jobs = this.#jobs.filter(
      ({ update }, at) => at < this.#inFlight || update.group !== group,
    );
  }

  /** Resolves when the current write has ended, whatever is queued behind it. */
  settleInFlight(): Promise<void> {
    return this.#answer.then(ignore, ignore);
  }

  /**
   * Resolves when no write is in progress. Jobs that failed for lack of space may still be queued.
   */
  async settle(): Promise<void> {
    while (this.#inFlight > 0) await this.settleInFlight();
  }

  /** Writes the first `count` jobs, and then starts the next write. */
  async #write(count: number): Promise<void> {
    const { log, livedMs, onProgress, onAnswer } = this.#deps;
    const jobs = this.#jobs.slice(0, count);
    const updates = jobs.map(({ update }) => update);
    this.#inFlight = count;
    this.#writingSince = livedMs();
    const sync = jobs.some(({ mustSync }) => mustSync);
    try {
      const answer = log.append(updates, { sync });
      this.#answer = answer;
      await answer;
    } catch (error) {
      onAnswer(this.pendingMs);
      this.#inFlight = 0;
      this.#afterFailure(error, jobs);
      this.flush();
      return;
    }
    const ms = this.pendingMs;
    this.#inFlight = 0;
    this.#jobs = this.#jobs.slice(count);
    onAnswer(ms);
    if (this.#dropped.size > 0) this.#dropped.clear();
    this.#meter(updates, sync, ms);
    if (this.#shortage !== "none") this.#noteRefusal(undefined);
    this.#shortage = "none";
    if (this.#indexFullSince !== undefined && updates.some(hasEntries)) this.#reportIndexRoom();
    if (this.#deferred.isDeferring && updates.some(cuts)) this.#release();
    for (const job of jobs) job.onWritten();
    onProgress();
    this.flush();
  }

  #noteRefusal(refusal: RaftWalError | undefined): void {
    const [lackedSpace, lackedDescriptors] = [this.isShort, this.descriptorShortage !== undefined];
    if (this.#refusal === undefined) this.#refusedSince = this.#deps.livedMs();
    this.#refusal = refusal;
    if (this.isShort !== lackedSpace) this.#deps.onSpace(this.isShort);
    const lacksDescriptors = this.descriptorShortage !== undefined;
    if (lacksDescriptors !== lackedDescriptors) this.#deps.onDescriptors?.(lacksDescriptors);
  }

  /** Deferred jobs are older than the queued ones, so they go first. */
  #release(): void {
    this.#jobs.splice(this.#inFlight, 0, ...this.#deferred.release());
  }

  #reportIndexRoom(): void {
    if (this.#indexFullSince === undefined) return;
    this.#indexFullSince = undefined;
    this.#deps.onIndexRoom();
  }

  #meter(updates: readonly GroupUpdate[], isSynced: boolean, ms: number): void {
    const { meter } = this.#deps;
    if (meter.onWrite === undefined) return;
    let bytes = 0;
    for (const update of updates) bytes += updateBytes(update);
    meter.onWrite({ updates: updates.length, bytes, isSynced, ms });
  }

  #afterFailure(error: unknown, jobs: readonly WriteJob[]): void {
    if (isRaftWalError(error) && error.outcome === "not-applied") {
      // A dropped group may be reopened with a different state, so its old jobs must not be
      // retried.
      const isKept = ({ update }: WriteJob): boolean => !this.#dropped.has(update.group);
      const left = this.#dropped.size === 0 ? jobs : jobs.filter(isKept);
      this.#dropped.clear();
      this.#jobs.splice(0, jobs.length, ...left);
      if (left.length === 0) return;
      if (error.code === "RAFT_WAL_INDEX_FULL" && left.some(({ update }) => hasEntries(update))) {
        this.#jobs = this.#deferred.defer(this.#jobs);
        this.#indexFullSince ??= this.#deps.livedMs();
        this.#deps.onIndexFull();
        return;
      }
      if (SHORTAGES.has(error.code)) {
        this.#shortage = "waiting";
        this.#noteRefusal(error);
        return;
      }
      if (REFUSALS.has(error.code)) {
        // Writes the jobs one by one, to find the one that is refused.
        if (left.length > 1 || left.length < jobs.length) return void this.#write(1);
        this.#jobs.shift();
        left[0]?.onRefused(error);
        this.#deps.onProgress();
        return;
      }
    }
    this.#hasFailed = true;
    this.#jobs = [];
    this.#deps.onFailed(error);
  }
}

/** How many of the leading jobs fit one write; at least one. */
function countToWrite(jobs: readonly WriteJob[], maxBytes: number): number {
  let bytes = 0;
  let count = 0;
  for (const { update } of jobs) {
    bytes += updateBytes(update) + termBytes(update);
    if (count > 0 && bytes > maxBytes) break;
    count += 1;
  }
  return count;
}

/** A batch needs room for a group's terms, although they are written only when they change. */
function termBytes(update: GroupUpdate): number {
  return "remove" in update ? 0 : TERM_BYTES * (update.hardState?.history?.terms?.length ?? 0);
}

function updateBytes(update: GroupUpdate): number {
  let bytes = UPDATE_BYTES;
  if ("remove" in update) return bytes;
  for (const entry of update.entries ?? []) bytes += entryBytes(entry) + ENTRY_OVERHEAD_BYTES;
  bytes += update.installSnapshot?.data.length ?? 0;
  return bytes + (update.saveSnapshot?.data.length ?? 0);
}

/**
 * Splits a job whose entries do not fit one write. Each part carries the commit index as far as its
 * entries reach. A member that has an entry after a configuration change must know, even after a
 * crash, that the change is committed, or it could campaign under an outdated configuration.
 */
function split(job: WriteJob, maxBytes: number): readonly WriteJob[] {
  const { update } = job;
  if ("remove" in update || updateBytes(update) + termBytes(update) <= maxBytes) return [job];
  const { hardState, installSnapshot, entries = [], ...rest } = update;
  const first = entries[0];
  if (first === undefined || entries.length === 1) return [job];
  const parts: WriteJob[] = [];
  let from = 0;
  while (from < entries.length) {
    const count = countEntries(entries, from, maxBytes - UPDATE_BYTES - termBytes(update));
    const part = entries.slice(from, from + count);
    // A snapshot replaces the log, so it goes with the first part.
    const base = from === 0 && installSnapshot !== undefined ? { installSnapshot } : {};
    from += count;
    const isLast = from === entries.length;
    const last = shiftIndex(first.index, from - 1);
    const state =
      hardState === undefined
        ? {}
        : { hardState: { ...hardState, commit: earlierIndex(hardState.commit, last) } };
    parts.push({
      update: { group: update.group, ...state, ...base, entries: part, ...(isLast ? rest : {}) },
      mustSync: job.mustSync && isLast,
      onWritten: isLast ? job.onWritten : ignore,
      onRefused: job.onRefused,
    });
  }
  return parts;
}

function countEntries(entries: readonly Entry[], from: number, maxBytes: number): number {
  let bytes = 0;
  let count = 0;
  for (let at = from; at < entries.length; at += 1) {
    const entry = entries[at];
    bytes += entry === undefined ? 0 : entryBytes(entry) + ENTRY_OVERHEAD_BYTES;
    if (count > 0 && bytes > maxBytes) break;
    count += 1;
  }
  return count;
}

export function ignore(): void {
  // This is a no-op callback.
}

/**
 * The jobs that a full index defers: those with entries, and later ones of the same groups.
 * Other groups continue, and so do compactions, since only they make room.
 *
 * Invariant: the jobs of a group stay in order, except for compactions. These concern only applied
 * entries, which no job that they overtake touches.
 */
export class DeferredJobs {
  #jobs: WriteJob[] = [];
  readonly #groups = new Set<number>();
  #isDeferring = false;

  get isDeferring(): boolean {
    return this.#isDeferring;
  }

  /** Starts deferring jobs. @returns those of `jobs` that need not wait, in order */
  defer(jobs: readonly WriteJob[]): WriteJob[] {
    this.#isDeferring = true;
    return jobs.filter((job) => !this.takes(job));
  }

  /** Defers `job` if it has to wait, and returns whether it did. */
  takes(job: WriteJob): boolean {
    const { update } = job;
    if (!this.#isDeferring) return false;
    const mustWait = hasEntries(update) || this.#groups.has(update.group);
    if (!mustWait || onlyCuts(update)) return false;
    this.#groups.add(update.group);
    this.#jobs.push(job);
    return true;
  }

  /** Stops deferring jobs. @returns all deferred jobs, which must be written before later ones */
  release(): readonly WriteJob[] {
    const jobs = this.#jobs;
    this.#jobs = [];
    this.#groups.clear();
    this.#isDeferring = false;
    return jobs;
  }

  drop(group: number): void {
    if (!this.#groups.delete(group)) return;
    this.#jobs = this.#jobs.filter(({ update }) => update.group !== group);
  }
}

export function hasEntries(update: GroupUpdate): boolean {
  return "entries" in update && (update.entries?.length ?? 0) > 0;
}

/** Whether the update does nothing but drop entries that are not needed any more. */
function onlyCuts(update: GroupUpdate): boolean {
  if ("remove" in update) return false;
  const { hardState, installSnapshot, config } = update;
  const isAboutState = (hardState ?? installSnapshot ?? config) !== undefined;
  return !isAboutState && !hasEntries(update);
}

/** Whether the update makes a log shorter. */
export function cuts(update: GroupUpdate): boolean {
  if ("remove" in update) return true;
  return update.compactTo !== undefined || update.installSnapshot !== undefined;
}
