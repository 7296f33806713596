/**
 * Scans the records of a data file in order and in bounded memory, and finds where the valid ones
 * end.
 */

import { type FileHandle, yieldToEventLoop } from "@titan/platform";
import { readFailure } from "../model/system/io-errors.js";
import type { FileCipher } from "./encryption/file-cipher.js";
import { ByteView } from "./format/byte-view.js";
import { crc32Of } from "./format/crc32.js";
import {
  createRecordHeader,
  decodeRecordHeader,
  ENCRYPTED,
  EXPIRY_BYTES,
  hasValidCrc,
  headerFault,
  RECORD_HEADER_BYTES,
  type RecordHeader,
  syncedBefore,
} from "./format/record-format.js";

const WINDOW_BYTES = 1024 * 1024;
/** Offsets that a search tries before it lets the event loop turn. */
const SEARCH_BYTES = 4096;
const ZEROS = new Uint8Array(SEARCH_BYTES);
const LONGEST_HEADER_BYTES = RECORD_HEADER_BYTES + EXPIRY_BYTES;
/**
 * No real store has had more writes than this. The bound keeps most garbage from passing as a
 * record.
 */
const MAX_LIKELY_SEQUENCE = 2 ** 48 - 1;

type SaltedFile = Omit<ScanSource, "cipher">;
type RecordFilter = (header: Readonly<RecordHeader>, position: number) => boolean;

/** A half-open range of bytes. */
export interface ByteRange {
  readonly from: number;
  readonly to: number;
}

/** A file to be read in order. */
export interface WindowedFile {
  readonly handle: Pick<FileHandle, "read">;
  /** Names the file in error messages. */
  readonly path: string;
}

export interface ScanSource extends WindowedFile {
  readonly salt: number;
  /** `undefined` unless the file is encrypted. */
  readonly cipher: FileCipher | undefined;
}

/**
 * Called for every record. The record begins at offset `at` of `buffer`, and at `position` in the
 * file. `header` and `buffer` are valid only during the call. The key and value are decrypted, but
 * a compressed value stays compressed.
 */
export type RecordVisitor = (
  header: Readonly<RecordHeader>,
  buffer: Buffer,
  at: number,
  position: number,
) => void;

/** Lets a long scan pause between two records. */
export interface ScanPauses {
  /** Bytes until the next pause, as of now. */
  readonly sliceBytes: number;
  /** Called after at least `sliceBytes` were scanned. `bytes` is the amount since the last pause. */
  pause(bytes: number): Promise<void>;
}

/** A pause about once per megabyte. */
export function everyMegabyte(pause: () => Promise<void>): ScanPauses {
  return { sliceBytes: WINDOW_BYTES, pause };
}

/** Where a scan stopped: at `to` without a fault, or at the first bytes that are not a record. */
export interface ScanEnd {
  readonly offset: number;
  readonly fault: string | undefined;
}

/** Visits the records in `[from, to)`; `to` is at most the size of the file. */
export async function scanRecords(
  source: ScanSource,
  from: number,
  to: number,
  visit: RecordVisitor,
  pauses?: ScanPauses,
): Promise<ScanEnd> {
  const window = new FileWindow(source, to);
  const header = createRecordHeader();
  let position = from;
  let pausedAt = from;
  let slice = pauses?.sliceBytes ?? 0;
  while (position < to) {
    if (pauses !== undefined && position - pausedAt >= slice) {
      await pauses.pause(position - pausedAt);
      pausedAt = position;
      slice = pauses.sliceBytes;
    }
    const shown = window.showRecord(position, header, source.salt);
    const at = typeof shown === "object" ? await shown : shown;
    if (typeof at === "string") return { offset: position, fault: at };
    if (header.flags & ENCRYPTED || source.cipher !== undefined) {
      const refusal = decryptInPlace(source.cipher, window.buffer, at, header);
      if (refusal !== undefined) return { offset: position, fault: refusal };
    }
    visit(header, window.buffer, at, position);
    position += header.recordSize;
  }
  return { offset: position, fault: undefined };
}

/** @returns why a record with a valid checksum cannot be decrypted, which means tampering */
function decryptInPlace(
  cipher: FileCipher | undefined,
  buffer: Buffer,
  at: number,
  header: Readonly<RecordHeader>,
): string | undefined {
  const isEncrypted = (header.flags & ENCRYPTED) !== 0;
  if (cipher === undefined) return "an encrypted record in an unencrypted file";
  if (!isEncrypted) return "an unencrypted record in an encrypted file";
  const body = cipher.open(buffer, at, header);
  if (body === undefined) return "it was not encrypted with the key of its file";
  body.copy(buffer, at + header.keyStart);
  return undefined;
}

/**
 * Searches after the damage at `damagedAt` for a *witness*: a later record whose header shows that
 * the damaged bytes had been synced when it was written. Its sequence number must exceed
 * `lastSequence`, which is 0 if no earlier record is known.
 * @returns the witness's position, or `undefined` if the damage may be a torn, unsynced write
 */
export function findWitness(
  source: SaltedFile,
  damagedAt: number,
  to: number,
  lastSequence: number,
): Promise<number | undefined> {
  // Each record uses one sequence number and at least a header's bytes, which limits the later
  // numbers. There is no such limit if the file's first record is the damaged one.
  const highest =
    lastSequence === 0
      ? Number.MAX_SAFE_INTEGER
      : lastSequence + Math.ceil((to - damagedAt) / RECORD_HEADER_BYTES) + 1;
  const isWitness: RecordFilter = (header, position) => syncedBefore(header, position) > damagedAt;
  return searchRecords(source, damagedAt + 1, to, [lastSequence + 1, highest], isWitness);
}

/** @returns the first offset in `[from, to)` where a valid record begins, or `to` */
export async function findNextRecord(
  source: SaltedFile,
  from: number,
  to: number,
): Promise<number> {
  return (await searchRecords(source, from, to, [1, MAX_LIKELY_SEQUENCE], () => true)) ?? to;
}

/** Tries every offset for a record with a sequence number in the range and a matching checksum. */
async function searchRecords(
  source: SaltedFile,
  from: number,
  to: number,
  [lowest, highest]: readonly [number, number],
  isWanted: RecordFilter,
): Promise<number | undefined> {
  const window = new FileWindow(source, to);
  const header = createRecordHeader();
  for (let position = from, step = 1; to - position >= RECORD_HEADER_BYTES; step++) {
    if (step % SEARCH_BYTES === 0) await yieldToEventLoop();
    const shown = window.show(position, Math.min(LONGEST_HEADER_BYTES, to - position));
    let at = typeof shown === "number" ? shown : await shown;
    decodeRecordHeader(window.source, at, header);
    const isInRange = header.sequence >= lowest && header.sequence <= highest;
    if (isInRange && headerFault(header, to - position) === undefined) {
      at = await window.show(position, header.recordSize);
      if (hasValidCrc(window.buffer, at, header, source.salt)) {
        if (isWanted(header, position)) return position;
        position += header.recordSize;
        continue;
      }
    }
    position += 1;
  }
  return undefined;
}

/** Whether `[from, to)` is all zeros, as the preallocated end of an active file is. */
export async function isZeroed(source: WindowedFile, from: number, to: number): Promise<boolean> {
  return (await endOfContent(source, from, to)) === from;
}

/**
 * Returns the offset at which the trailing zeros of `[from, to)` begin, or `from` if it is all
 * zeros.
 */
export async function endOfContent(
  source: WindowedFile,
  from: number,
  to: number,
): Promise<number> {
  const window = new FileWindow(source, to);
  let end = from;
  for (let position = from; position < to; position += WINDOW_BYTES) {
    const bytes = Math.min(WINDOW_BYTES, to - position);
    const at = await window.show(position, bytes);
    for (let stop = bytes; stop > 0; stop -= SEARCH_BYTES) {
      const start = Math.max(0, stop - SEARCH_BYTES);
      const piece = window.buffer.subarray(at + start, at + stop);
      if (piece.equals(ZEROS.subarray(0, piece.length))) continue;
      end = position + start + piece.findLastIndex((byte) => byte !== 0) + 1;
      break;
    }
  }
  return end;
}

/** A sliding window over a file. `show` loads a range into `buffer`. */
export class FileWindow {
  source = ByteView.allocate(WINDOW_BYTES);
  readonly #file: WindowedFile;
  readonly #to: number;
  #start = 0;
  #length = 0;

  constructor(source: WindowedFile, to: number) {
    this.#file = source;
    this.#to = to;
  }

  /** The bytes in view. {@link FileWindow.show} may replace the buffer. */
  get buffer(): Buffer {
    return this.source.bytes;
  }

  /**
   * Loads a range into the window. It returns no promise if the range is already there, so a scan
   * awaits once per window, not per record.
   * @returns the offset of `position` in `buffer`, from which `bytes` bytes are valid
   */
  show(position: number, bytes: number): number | Promise<number> {
    const at = position - this.#start;
    if (at >= 0 && at + bytes <= this.#length) return at;
    return this.#fill(position, bytes);
  }

  /**
   * Brings the record at `position` into view, decodes its header and checks both.
   * @returns where it lies in `buffer`, or a string saying why there is no record
   */
  showRecord(
    position: number,
    header: RecordHeader,
    salt: number,
  ): number | string | Promise<number | string> {
    const available = this.#to - position;
    if (available < RECORD_HEADER_BYTES) return "header is truncated";
    const at = this.show(position, Math.min(LONGEST_HEADER_BYTES, available));
    if (typeof at !== "number") return this.#showRecordAfter(at, position, header, salt);
    decodeRecordHeader(this.source, at, header);
    const fault = headerFault(header, available);
    if (fault !== undefined) return fault;
    const whole = this.show(position, header.recordSize);
    if (typeof whole !== "number") return this.#showRecordAfter(whole, position, header, salt);
    if (header.recordSize > WINDOW_BYTES) return this.#checkInTurns(at, header, salt);
    const crc = crc32Of(this.source, at + 4, at + header.recordSize, salt);
    return crc === header.crc ? at : "checksum does not match";
  }

  async #showRecordAfter(
    filling: Promise<number>,
    position: number,
    header: RecordHeader,
    salt: number,
  ) {
    await filling;
    return this.showRecord(position, header, salt);
  }

  async #checkInTurns(at: number, header: RecordHeader, salt: number): Promise<number | string> {
    const end = at + header.recordSize;
    let crc = salt;
    for (let from = at + 4; from < end; from += WINDOW_BYTES) {
      crc = crc32Of(this.source, from, Math.min(end, from + WINDOW_BYTES), crc);
      await yieldToEventLoop();
    }
    return crc === header.crc ? at : "checksum does not match";
  }

  async #fill(position: number, bytes: number): Promise<number> {
    const { length } = this.buffer;
    if (bytes > length) this.source = ByteView.allocate(bytes);
    else if (length > 2 * WINDOW_BYTES) this.source = ByteView.allocate(WINDOW_BYTES);
    const size = Math.max(bytes, WINDOW_BYTES);
    const wanted = this.buffer.subarray(0, Math.min(size, this.#to - position));
    const count = await this.#file.handle.read(wanted, position).catch((error: unknown) => {
      throw readFailure(error, "read", this.#file.path);
    });
    // If the file has shrunk meanwhile, the missing bytes read as zeros, which are not a valid
    // record.
    if (count < wanted.length) wanted.fill(0, count);
    this.#start = position;
    this.#length = wanted.length;
    return 0;
  }
}
