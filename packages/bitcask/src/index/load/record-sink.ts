/** The base class of everything that fills an index from data files. */

import type { DataFile } from "../../files/data-file.js";
import { CONTROL } from "../../files/format/record-format.js";
import type { LogParts } from "../../files/log-parts.js";
import type { WorkSlices } from "../../model/work-slices.js";
import type { KeySlice } from "../keys/key-probe.js";
import { createLocation, type Location } from "../location.js";
import type { LoadedRecord } from "./batch-assembler.js";
import { type FileScan, loadRecords, type RecordReceiver } from "./file-loader.js";

/**
 * The directory and options of the store that is being opened, with its files and encryption keys.
 */
export type LoadTarget = Pick<LogParts, "directory" | "options" | "files" | "keys">;

/**
 * Receives the records of data files, and tracks their count, highest sequence number and time
 * floor.
 */
export abstract class RecordSink implements RecordReceiver {
  highestSequence = 0;
  timeFloorMs = 0;
  recordsScanned = 0;
  hintEntriesLoaded = 0;
  /** The scan of the active file; `undefined` when an image covers all of it. */
  scan: FileScan | undefined;
  readonly #location = createLocation();

  abstract loadCopy(file: DataFile, record: LoadedRecord, key: KeySlice): void;

  /** Loads the records of `file` from offset `from` on. */
  async scanFile(
    { files, options }: LoadTarget,
    file: DataFile,
    from: number,
    slices: WorkSlices,
  ): Promise<void> {
    const range = { from, to: file.size };
    const scan = await files.withHandle(file, (handle) =>
      loadRecords(this, file, handle, range, slices),
    );
    this.recordsScanned += scan.recordCount;
    if (!file.isSealed) this.scan = scan;
    else if (!options.readOnly) files.closeIdle(file);
  }

  /** Notes a record. @returns its location, valid until the next call; none for a control record */
  protected note(
    file: DataFile,
    { sequence, flags, position, expiresAt }: Omit<LoadedRecord, "recordSize">,
    size: number,
  ): Location | undefined {
    if (sequence > this.highestSequence) this.highestSequence = sequence;
    if (sequence < file.minSequence) file.minSequence = sequence;
    if (flags & CONTROL) {
      this.timeFloorMs = Math.max(this.timeFloorMs, expiresAt);
      return undefined;
    }
    const location = this.#location;
    location.fileId = file.id;
    location.position = position;
    location.size = size;
    location.sequence = sequence;
    location.expiresAt = expiresAt;
    return location;
  }
}
