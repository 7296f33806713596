/** Opens the segments of a directory and reads each front to back through a small window. */

import { type DamagedRegion, region } from "../damage.js";
import { toReadError } from "../errors.js";
import {
  decodeFrame,
  decodeFrameHeader,
  FRAME_HEADER_BYTES,
  FRAME_MAGIC,
  FRAME_OVERHEAD_BYTES,
  type FramedRecord,
  type FrameHeader,
} from "../frame.js";
import type { FileHandle, FileSystem } from "../ports.js";
import {
  decodeSegmentHeader,
  type LogId,
  SEGMENT_HEADER_BYTES,
  type SegmentHeader,
  segmentName,
  segmentNumber,
} from "../segment-header.js";

const WINDOW_BYTES = 1024 * 1024;
const ZEROS = Buffer.alloc(WINDOW_BYTES);

/** A whole frame. Its records are views of a buffer that the next read overwrites. */
export interface ReadFrame {
  readonly offset: number;
  readonly bytes: number;
  readonly header: FrameHeader;
  readonly digest: number;
  readonly records: readonly FramedRecord[];
}

export class SegmentReader {
  readonly header: SegmentHeader;
  /** The real size of the file, whatever its header says. */
  readonly fileBytes: number;
  readonly #handle: FileHandle;
  readonly #path: string;
  #buffer = Buffer.alloc(0);
  #window = Buffer.alloc(0);
  #windowAt = 0;

  constructor(handle: FileHandle, path: string, header: SegmentHeader, fileBytes: number) {
    this.header = header;
    this.fileBytes = fileBytes;
    this.#handle = handle;
    this.#path = path;
  }

  get number(): number {
    return this.header.number;
  }

  /** Reads `length` bytes, fewer at the end of the file. They are valid until the next call. */
  async bytes(at: number, length: number): Promise<Buffer> {
    const from = at - this.#windowAt;
    if (from >= 0 && from + length <= this.#window.length) {
      return this.#window.subarray(from, from + length);
    }
    const wanted = Math.min(Math.max(length, WINDOW_BYTES), Math.max(0, this.fileBytes - at));
    if (this.#buffer.length < wanted) this.#buffer = Buffer.allocUnsafe(wanted);
    try {
      const count = await this.#handle.read(this.#buffer.subarray(0, wanted), at);
      this.#window = this.#buffer.subarray(0, count);
    } catch (error) {
      throw toReadError(error, this.#path);
    }
    this.#windowAt = at;
    return this.#window.subarray(0, length);
  }

  /** Returns the frame at `offset`, or a description of why it cannot be read. */
  async frame(offset: number): Promise<ReadFrame | string> {
    const { salt } = this.header;
    const head = await this.bytes(offset, FRAME_HEADER_BYTES);
    const header = decodeFrameHeader(head, salt);
    if (header === undefined) return isZero(head) ? "no frame" : "frame header checksum";
    const bytes = FRAME_OVERHEAD_BYTES + header.bodyBytes;
    if (offset + bytes > this.fileBytes) return "frame past the end of the file";
    const decoded = decodeFrame(await this.bytes(offset, bytes), salt);
    return typeof decoded === "string" ? decoded : { offset, bytes, header, ...decoded };
  }

  /** The first whole frame at or after `from`. */
  async findFrame(from: number): Promise<ReadFrame | undefined> {
    const nearest = await this.frame(from);
    if (typeof nearest !== "string") return nearest;
    for (let at = from + 1; at + FRAME_HEADER_BYTES <= this.fileBytes;) {
      const window = await this.bytes(at, Math.min(WINDOW_BYTES, this.fileBytes - at));
      const found = window.indexOf(FRAME_MAGIC);
      if (found < 0) {
        // The magic number may straddle the end of the window.
        at += Math.max(1, window.length - FRAME_MAGIC.length + 1);
        continue;
      }
      const frame = await this.frame(at + found);
      if (typeof frame !== "string") return frame;
      at += found + 1;
    }
    return undefined;
  }

  /** Offset after the last byte at or after `from` that is not zero; `from` when all are. */
  async endOfContent(from: number): Promise<number> {
    let end = from;
    for (let at = from; at < this.fileBytes;) {
      const window = await this.bytes(at, Math.min(WINDOW_BYTES, this.fileBytes - at));
      if (window.length === 0) break;
      if (!isZero(window)) end = at + window.findLastIndex((byte) => byte !== 0) + 1;
      at += window.length;
    }
    return end;
  }

  async close(): Promise<void> {
    await this.#handle.close();
  }
}

/** @param bytes at most one window */
function isZero(bytes: Buffer): boolean {
  return bytes.compare(ZEROS, 0, bytes.length) === 0;
}

export interface SegmentSet {
  /** Ascending by number. */
  readonly readers: readonly SegmentReader[];
  /** Files with a bad header, and files that are cut short. */
  readonly broken: readonly DamagedRegion[];
  /** `undefined` when there is no segment with an intact header. */
  readonly logId: LogId | undefined;
}

/**
 * Opens a reader for each segment in the directory.
 * @param expectedId the ID in the directory's identity file, if there is one
 * @throws RaftWalError `RAFT_WAL_READ_FAILED`, `RAFT_WAL_NEWER_FORMAT`
 */
export async function openSegments(
  fileSystem: FileSystem,
  directory: string,
  expectedId: LogId | undefined,
): Promise<SegmentSet> {
  const readers: SegmentReader[] = [];
  const broken: DamagedRegion[] = [];
  let logId = expectedId;
  try {
    const names = await fileSystem.list(directory);
    const numbers = names.map(segmentNumber).filter((number) => number !== undefined);
    for (const number of numbers.sort((a, b) => a - b)) {
      const opened = await openSegment(fileSystem, directory, number, logId);
      if (opened instanceof SegmentReader) {
        logId ??= opened.header.logId;
        readers.push(opened);
        const missing = opened.header.bytes - opened.fileBytes;
        if (missing > 0)
          broken.push(region(number, opened.fileBytes, missing, "the file is truncated"));
      } else broken.push(opened);
    }
  } catch (error) {
    await closeAll(readers);
    throw toReadError(error, directory);
  }
  return { readers, broken, logId };
}

/** Never rejects, since the files were only read. */
export async function closeAll(readers: readonly SegmentReader[]): Promise<void> {
  for (const reader of readers) await reader.close().catch(() => undefined);
}

async function openSegment(
  fileSystem: FileSystem,
  directory: string,
  number: number,
  logId: LogId | undefined,
): Promise<SegmentReader | DamagedRegion> {
  const path = fileSystem.join(directory, segmentName(number));
  const handle = await fileSystem.open(path, "read");
  try {
    const fileBytes = await handle.size();
    const buffer = Buffer.alloc(SEGMENT_HEADER_BYTES);
    const count = await handle.read(buffer, 0);
    const header = checkIdentity(decodeSegmentHeader(buffer.subarray(0, count)), number, logId);
    if (typeof header !== "string") return new SegmentReader(handle, path, header, fileBytes);
    await handle.close();
    return region(number, 0, fileBytes, header);
  } catch (error) {
    await handle.close().catch(() => undefined);
    throw error;
  }
}

/** @returns the header if it is that of this segment of this log, else what is wrong */
function checkIdentity(
  header: SegmentHeader | string,
  number: number,
  logId: LogId | undefined,
): SegmentHeader | string {
  if (typeof header === "string") return header;
  if (header.number !== number) return `the file holds segment ${header.number}`;
  const isOurs =
    logId === undefined || (header.logId[0] === logId[0] && header.logId[1] === logId[1]);
  return isOurs ? header : "the file belongs to another log";
}
