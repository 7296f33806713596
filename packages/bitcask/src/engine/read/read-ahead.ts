/**
 * Read-ahead for scans. Keys that were written in order are adjacent in a data file. When a scan reads
 * adjacent records, it fetches a larger range of the file, the *window*, with one system call. All
 * scans of a store share one buffer for the window, so an open scan holds no memory of its own.
 */

import type { FileHandle } from "@titan/platform";
import type { DataFile } from "../../files/data-file.js";
import type { Location } from "../../index/key-index.js";

const MIN_WINDOW_BYTES = 4096;
const MAX_WINDOW_BYTES = 32 * 1024;
/** For larger records, the extra copy costs about as much as the system call. */
const MAX_RECORD_BYTES = 4096;
/** Records count as neighbours across a batch's commit record or a few overwritten values. */
const MAX_GAP_BYTES = 512;

/** What one scan has read so far. */
export class ScanProgress {
  rows = 0;
  /** The record that was read from the disk last. */
  fileId = -1;
  start = 0;
  end = 0;
  /** The size of the next window; 0 unless the last two records were neighbours. */
  windowBytes = 0;
}

export class ReadAhead {
  #buffer: Buffer | undefined;
  /**
   * The scan that filled the buffer. No other may use it, since it could lack records written since.
   */
  #owner: ScanProgress | undefined;
  #fileId = -1;
  #from = 0;
  #to = 0;

  /** @returns the record's bytes, valid until the next call; `undefined` to read it separately */
  find(
    scan: ScanProgress,
    location: Readonly<Location>,
    file: DataFile,
    handle: FileHandle,
  ): Uint8Array | undefined {
    const { position, size } = location;
    const isForward = position >= scan.end;
    const gap = isForward ? position - scan.end : scan.start - position - size;
    const isNeighbour = scan.fileId === file.id && gap >= 0 && gap <= MAX_GAP_BYTES;
    scan.fileId = file.id;
    scan.start = position;
    scan.end = position + size;
    if (!this.#covers(scan)) {
      // The window doubles only if this scan still owns the buffer, so interleaved scans waste few
      // reads.
      const grown = this.#owner === scan ? 2 * scan.windowBytes : 0;
      const bytes = Math.min(Math.max(MIN_WINDOW_BYTES, 4 * size, grown), MAX_WINDOW_BYTES);
      scan.windowBytes = isNeighbour && size <= MAX_RECORD_BYTES ? bytes : 0;
      if (scan.windowBytes === 0) return undefined;
      this.#fill(scan, handle, isForward ? position : Math.max(0, scan.end - bytes));
      if (!this.#covers(scan)) return undefined;
    }
    const { buffer, byteOffset } = this.#buffer as Buffer;
    return new Uint8Array(buffer, byteOffset + position - this.#from, size);
  }

  #covers(scan: ScanProgress): boolean {
    if (this.#owner !== scan || this.#fileId !== scan.fileId) return false;
    return scan.start >= this.#from && scan.end <= this.#to;
  }

  #fill(scan: ScanProgress, handle: FileHandle, from: number): void {
    this.#buffer ??= Buffer.allocUnsafeSlow(MAX_WINDOW_BYTES);
    this.#owner = scan;
    this.#fileId = scan.fileId;
    this.#from = from;
    try {
      this.#to = from + handle.readSync(this.#buffer, from, 0, scan.windowBytes);
    } catch {
      // The error may concern another record in the window, so the caller retries with this one alone.
      this.#owner = undefined;
    }
  }
}
