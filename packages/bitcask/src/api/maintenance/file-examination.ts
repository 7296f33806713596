/**
 * Checks one data file from start to end in bounded memory. It verifies every checksum, that
 * batches are complete, and that the *hint* (a file that lists the keys) agrees with the records.
 */

import type { FileHandle } from "@titan/platform";
import type { ManifestFile } from "../../files/format/manifest.js";
import {
  BATCH_END,
  BATCH_PART,
  CONTROL,
  ENCRYPTED,
  expiryOrFloor,
  headerFault,
  keyOf,
  RECORD_HEADER_BYTES,
  type RecordHeader,
  readRecordHeader,
  syncedBefore,
  TOMBSTONE,
} from "../../files/format/record-format.js";
import type { HintCursor } from "../../files/hint-cursor.js";
import {
  type ByteRange,
  endOfContent,
  everyMegabyte,
  findNextRecord,
  findWitness,
  isZeroed,
  type RecordVisitor,
  type ScanSource,
  scanRecords,
} from "../../files/record-scanner.js";
import type { RecordObserver } from "../../index/create-key-index.js";
import { unsupported } from "../../index/load/file-loader.js";
import type { TornTail } from "../../model/stats.js";
import type { DamageList, LostRecord } from "./damage.js";
import { type BatchState, HintComparison, type HintedLoss } from "./hint-comparison.js";

export interface ExaminationSubject extends ScanSource {
  readonly handle: FileHandle;
  /** The part of the file that may contain records. */
  readonly range: ByteRange;
  /** The file's entry in the manifest, if there is one. */
  readonly listed: ManifestFile | undefined;
}

export class FileExamination {
  records = 0;
  tombstones = 0;
  firstSequence: number = Infinity;
  lowestSequence: number = Infinity;
  highestSequence = 0;
  timeFloorMs = 0;
  /** The ranges that repair discards. They may overlap. */
  readonly badRanges: ByteRange[] = [];
  /** Damaged deletions that the hint lists, so that repair can write them again. */
  readonly knownDeletions: LostRecord[] = [];
  /**
   * An incomplete last write that was never acknowledged as durable. It is not damage, and the next
   * opening truncates it.
   */
  tornTail: TornTail | undefined;
  /** Whether the file ends with zeros that were preallocated for further records. */
  hasReserve = false;
  /** Describes what is wrong with the hint. It is `undefined` if the hint is intact or missing. */
  hintFault: string | undefined;

  readonly #subject: ExaminationSubject;
  readonly #damages: DamageList;
  readonly #hint: HintComparison;
  readonly #batches: BatchCheck;
  #provenDurable = 0;
  /** The position of the last intact record. */
  #position = 0;

  constructor(subject: ExaminationSubject, damages: DamageList, hint: HintCursor | undefined) {
    this.#subject = subject;
    this.#damages = damages;
    this.#hint = new HintComparison(hint);
    this.#batches = new BatchCheck((range, what) => this.#reject(range, what, undefined));
  }

  /**
   * Scans the records. After damage it continues where the hint says that the next record begins,
   * or else at the first place whose checksum fits.
   * @param progress called about once per megabyte
   * @throws BitcaskError `BITCASK_NEWER_FORMAT` for a sound record of an unknown kind
   */
  async run(progress: (position: number) => void, observer?: RecordObserver): Promise<void> {
    const subject = this.#subject;
    const { to } = subject.range;
    const visit: RecordVisitor = (...record) => {
      this.#visit(...record);
      observer?.visit(...record);
    };
    const pauses = everyMegabyte(async () => {
      progress(this.#position);
      await observer?.drain();
    });
    let rescannedAt = -1;
    for (let from = subject.range.from; from < to;) {
      const { offset, fault } = await scanRecords(subject, from, to, visit, pauses);
      if (fault === undefined || (await this.#isReserve(offset))) break;
      if (offset !== rescannedAt) {
        // A writer in another process may have completed the record meanwhile.
        from = offset;
        rescannedAt = offset;
        continue;
      }
      if (await this.#isTorn(offset, fault)) break;
      const hinted = this.#hint.take(offset, to);
      from = hinted?.end ?? (await findNextRecord(subject, offset + 1, to));
      this.#stepOver({ from: offset, to: from }, fault, hinted);
    }
    if (this.tornTail === undefined) await this.#finishBatches();
    this.hintFault = this.#hint.finish();
  }

  #visit(header: Readonly<RecordHeader>, buffer: Buffer, at: number, position: number): void {
    const refusal = unsupported(this.#subject, header, buffer, at, position);
    if (refusal !== undefined) throw refusal;
    this.#batches.add(header, position);
    if (this.records === 0) this.firstSequence = header.sequence;
    this.records += 1;
    this.lowestSequence = Math.min(this.lowestSequence, header.sequence);
    this.highestSequence = Math.max(this.highestSequence, header.sequence);
    this.#provenDurable = Math.max(this.#provenDurable, syncedBefore(header, position));
    this.#position = position;
    const time = expiryOrFloor(header, buffer, at);
    if (header.flags & TOMBSTONE) this.tombstones += 1;
    if (header.flags & CONTROL) this.timeFloorMs = Math.max(this.timeFloorMs, time);
    this.#hint.compare(header, keyOf(header, buffer, at), time, position);
  }

  async #isReserve(offset: number): Promise<boolean> {
    const { range, listed } = this.#subject;
    // A file that no manifest lists may have been the active one.
    if (listed !== undefined && (listed.isSealed || offset < listed.durableBytes)) return false;
    if (!(await isZeroed(this.#subject, offset, range.to))) return false;
    this.hasReserve = true;
    this.badRanges.push({ from: offset, to: range.to });
    return true;
  }

  /** Tells a torn tail from damage, by the same rule as `file-loader.ts`. */
  async #isTorn(offset: number, what: string): Promise<boolean> {
    const { range } = this.#subject;
    const whole = this.#batches.openBatch ?? offset;
    if (this.#isSynced(offset, whole)) return false;
    const witness = await findWitness(this.#subject, offset, range.to, this.highestSequence);
    if (witness !== undefined) return false;
    await this.#cutAt(whole, what);
    return true;
  }

  #isSynced(offset: number, whole: number): boolean {
    const { listed } = this.#subject;
    if (listed === undefined || listed.isSealed) return true;
    return whole < listed.durableBytes || offset < this.#provenDurable;
  }

  async #cutAt(offset: number, reason: string): Promise<void> {
    const { path, range } = this.#subject;
    const bytes = (await endOfContent(this.#subject, offset, range.to)) - offset;
    this.tornTail = { file: path, offset, bytes, reason };
    this.badRanges.push({ from: offset, to: range.to });
  }

  async #finishBatches(): Promise<void> {
    const { to } = this.#subject.range;
    const { openBatch } = this.#batches;
    if (openBatch === undefined || this.#isSynced(to, openBatch)) this.#batches.finish(to);
    else await this.#cutAt(openBatch, "an incomplete batch");
  }

  #stepOver(range: ByteRange, what: string, hinted: HintedLoss | undefined): void {
    const lost = hinted ? hinted.lost : probableRecord(this.#subject.handle, range);
    this.#reject(range, what, lost);
    this.#batches.skip(range, hinted?.before ?? "unknown");
    if (hinted === undefined) return;
    this.highestSequence = Math.max(this.highestSequence, hinted.sequence);
    if (lost?.isDeletion && !hinted.isBatchMember) this.knownDeletions.push(lost);
  }

  #reject(range: ByteRange, what: string, lost: LostRecord | undefined): void {
    this.badRanges.push(range);
    this.#damages.add({
      kind: "data",
      file: this.#subject.path,
      offset: range.from,
      bytes: range.to - range.from,
      what,
      lost: lost === undefined ? [] : [lost],
    });
  }
}

/**
 * Reads the key of the damaged record in `range`, if the sizes in its header match the range
 * exactly. The damage is then in the value, the key or the checksum, so the key is probably right.
 */
function probableRecord(handle: FileHandle, range: ByteRange): LostRecord | undefined {
  const bytes = range.to - range.from;
  if (bytes < RECORD_HEADER_BYTES) return undefined;
  const head = Buffer.alloc(RECORD_HEADER_BYTES + 8);
  handle.readSync(head.subarray(0, Math.min(head.length, bytes)), range.from);
  const header = readRecordHeader(head);
  const fits = header.recordSize === bytes && headerFault(header, bytes) === undefined;
  if (!fits || header.flags & (CONTROL | ENCRYPTED)) return undefined;
  const key = new Uint8Array(header.keySize);
  handle.readSync(key, range.from + header.keyStart);
  const isDeletion = (header.flags & TOMBSTONE) !== 0;
  return { key, sequence: header.sequence, isDeletion, source: "record" };
}

/**
 * Checks batches during a scan that may skip damage. An incomplete batch counts entirely as damage.
 */
class BatchCheck {
  readonly #onBroken: (range: ByteRange, what: string) => void;
  /** The start position of the batch whose end has not been seen yet. */
  openBatch: number | undefined;
  #lastSequence = 0;
  #state: BatchState = "between batches";

  constructor(onBroken: (range: ByteRange, what: string) => void) {
    this.#onBroken = onBroken;
  }

  add({ flags, sequence, recordSize }: Readonly<RecordHeader>, position: number): void {
    const isMember = (flags & (BATCH_PART | BATCH_END)) !== 0;
    const end = position + recordSize;
    if (this.openBatch !== undefined && !(isMember && sequence === this.#lastSequence + 1)) {
      this.#breakOff(position, "a batch is interrupted by another record");
    }
    this.#lastSequence = sequence;
    if (!isMember) {
      this.#state = "between batches";
      return;
    }
    const isLast = (flags & BATCH_END) !== 0;
    if (this.#state === "between batches") {
      if (isLast && this.openBatch === undefined) {
        this.#onBroken({ from: position, to: end }, "a batch has an end but no beginning");
      } else if (isLast) {
        this.openBatch = undefined;
      } else {
        this.openBatch ??= position;
      }
      return;
    }
    // The start of this batch may have been damaged. A batch is rejected unless it is known to be
    // complete.
    const what =
      this.#state === "unknown"
        ? "a batch whose beginning may be in the preceding damaged range"
        : "a batch whose beginning is damaged";
    this.#onBroken({ from: position, to: end }, what);
    if (isLast) this.#state = "between batches";
  }

  /** Notes that the scan has skipped the damaged `range`. */
  skip(range: ByteRange, before: BatchState): void {
    this.#breakOff(range.from, "a batch with a damaged part");
    this.#state = before;
  }

  /** Notes that the scan has ended at `end`. */
  finish(end: number): void {
    this.#breakOff(end, "an incomplete batch");
  }

  #breakOff(end: number, what: string): void {
    if (this.openBatch === undefined) return;
    this.#onBroken({ from: this.openBatch, to: end }, what);
    this.openBatch = undefined;
  }
}
