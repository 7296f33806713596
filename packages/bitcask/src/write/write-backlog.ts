/**
 * Encoded writes that wait for the log, in the order of the calls: segments of cohorts, with an account
 * of what they hold.
 */
import { DATA_HEADER_BYTES } from "../format/data-file-header.js";
import { CONTROL } from "../format/record-format.js";
import { encodeTimeFloor } from "../open/file-loader.js";
import type { ResolvedOptions, SyncMode } from "../options.js";
import type { RecordBuffer, RecordEncoding } from "./record-buffer.js";
import { type CohortKind, WriteCohort } from "./write-cohort.js";
import { type QueuedRecord, WriteSegment } from "./write-segment.js";

const NO_KEY = new Uint8Array(0);
/** Segments kept for the next writes: one being filled, one on its way to disk. */
const MAX_SPARES = 2;

export class WriteBacklog {
  readonly #log: { readonly file: { readonly size: number } };
  readonly #dataFileMaxBytes: number;
  readonly #encoding: RecordEncoding;
  /** In order; the last takes new writes, until a group has taken some of it. */
  #segments: WriteSegment[] = [];
  readonly #spares: WriteSegment[] = [];
  /** Size of the active file, as it will be behind all that waits. */
  #plannedFileSize = 0;
  /** Calls, and bytes of their records, those of the group under way included. */
  calls = 0;
  bytes = 0;
  /** Told of each cohort that leaves, while its records can still be read. */
  onLeaving: ((cohort: WriteCohort, isApplied: boolean) => void) | undefined;

  /** @param log of which `file` is the one that takes the next record */
  constructor(
    log: { readonly file: { readonly size: number } },
    options: Pick<ResolvedOptions, "dataFileMaxBytes" | "encoding">,
  ) {
    this.#log = log;
    this.#dataFileMaxBytes = options.dataFileMaxBytes;
    this.#encoding = options.encoding;
  }

  /** The segment that holds what is to be written next. */
  get next(): WriteSegment | undefined {
    return this.#segments.find(({ isTaken }) => !isTaken);
  }

  /** The cohort of the latest call, unless all calls have been answered. */
  get lastCohort(): WriteCohort | undefined {
    return this.newestFirst().next().value?.cohort;
  }

  /** The unanswered cohorts, each with the buffer that holds its records. */
  *newestFirst(): Generator<{ cohort: WriteCohort; records: RecordBuffer }, undefined> {
    for (const { cohorts, answered, records } of this.#segments.toReversed()) {
      for (let index = cohorts.length - 1; index >= answered; index--) {
        yield { cohort: cohorts[index] as WriteCohort, records };
      }
    }
    return undefined;
  }

  /**
   * Takes a call's records.
   * @param fresh of puts among them: how many, and the bytes of their keys
   * @returns the answer, shared by the calls of a cohort
   * @throws BitcaskError `BITCASK_INVALID_STRING`; nothing has changed
   */
  add(
    kind: CohortKind,
    sync: SyncMode,
    records: readonly QueuedRecord[],
    fresh: { readonly keys: number; readonly keyBytes: number },
  ): Promise<unknown> {
    const segment = this.#openSegment();
    // Syncs next to each other are one, so that any number of them takes up one place.
    if (kind === "sync" && segment.lastCohort?.kind === "sync") return segment.lastCohort.promise;
    const start = segment.records.length;
    segment.write(records);
    const cohort = this.#cohortOf(segment, start, kind, sync);
    cohort.add(segment.records.length, fresh.keys, fresh.keyBytes);
    return cohort.promise;
  }

  /** As {@link WriteBacklog.add}, for a single put. */
  addPut(
    key: Uint8Array | string,
    value: Uint8Array | string,
    expiresAt: number,
    sync: SyncMode,
    keyBytes: number,
  ): Promise<unknown> {
    const segment = this.#openSegment();
    const start = segment.records.length;
    segment.records.append(key, value, expiresAt, 0);
    const cohort = this.#cohortOf(segment, start, "write", sync);
    cohort.add(segment.records.length, 1, keyBytes);
    return cohort.promise;
  }

  /** Those with whom a call is answered whose records lie in the segment from `start` on. */
  #cohortOf(segment: WriteSegment, start: number, kind: CohortKind, sync: SyncMode): WriteCohort {
    const bytes = segment.records.length - start;
    const isFileFull = this.#plan(bytes);
    let cohort = segment.lastCohort;
    if (cohort === undefined || isFileFull || !cohort.takes(kind, sync)) {
      cohort = new WriteCohort(kind, sync, start);
      segment.cohorts.push(cohort);
    }
    this.calls += 1;
    this.bytes += bytes;
    return cohort;
  }

  /** Takes a control record with the time floor. @returns its answer */
  addFloor(floor: number, sync: SyncMode): Promise<unknown> {
    const segment = this.#openSegment();
    const start = segment.records.length;
    segment.records.append(NO_KEY, encodeTimeFloor(floor), 0, CONTROL);
    const end = segment.records.length;
    this.#plan(end - start);
    const cohort = new WriteCohort("control", sync, start);
    cohort.add(end, 0, 0);
    segment.cohorts.push(cohort);
    this.calls += 1;
    this.bytes += end - start;
    return cohort.promise;
  }

  /** Takes a cohort of syncs that {@link WriteBacklog.drain} gave out. */
  addAgain(sync: WriteCohort): void {
    const segment = this.#openSegment();
    sync.moveTo(segment.records.length);
    segment.cohorts.push(sync);
    this.calls += sync.calls;
  }

  /** Forgets the first cohort, which is being answered; and its segment, if it was the last there. */
  answered(cohort: WriteCohort): void {
    this.#discount(cohort);
    this.onLeaving?.(cohort, !cohort.isRefused);
    const segment = this.#segments[0] as WriteSegment;
    segment.answered += 1;
    if (segment.answered < segment.cohorts.length) return;
    this.#segments.shift();
    segment.reset();
    if (this.#spares.length < MAX_SPARES) this.#spares.push(segment);
  }

  /** Gives out all cohorts that no group has taken, and forgets them. */
  drain(): WriteCohort[] {
    const left = this.#segments.flatMap(({ cohorts, taken }) => cohorts.slice(taken));
    this.#segments = [];
    for (const cohort of left) {
      this.#discount(cohort);
      this.onLeaving?.(cohort, false);
    }
    return left;
  }

  #discount({ calls, bytes }: WriteCohort): void {
    this.calls -= calls;
    this.bytes -= bytes;
  }

  /**
   * Plans the records' place in the active file, so that a cohort never lies in two files: should the
   * second part be refused, the first would be there all the same.
   * @returns whether the file before is full
   */
  #plan(bytes: number): boolean {
    if (this.calls === 0) this.#plannedFileSize = this.#log.file.size;
    const end = this.#plannedFileSize + bytes;
    const isFull = this.#plannedFileSize > DATA_HEADER_BYTES && end > this.#dataFileMaxBytes;
    this.#plannedFileSize = isFull ? DATA_HEADER_BYTES + bytes : end;
    return isFull;
  }

  #openSegment(): WriteSegment {
    const last = this.#segments.at(-1);
    // A segment whose buffer is being written must not grow: growing moves it.
    if (last !== undefined && !last.isFull && last.taken === 0) return last;
    const segment = this.#spares.pop() ?? new WriteSegment(this.#encoding);
    this.#segments.push(segment);
    return segment;
  }
}
