/**
 * Tells a read-only store whether another process has written since it was opened. A write either
 * continues the active file, or goes to a new file, which the manifest lists first.
 */

import { type Clock, type FileHandle, type FileSystem, posixCode } from "@titan/platform";
import type { DataFile } from "../../files/data-file.js";
import { decodeManifest, MANIFEST_NAME, type Manifest } from "../../files/format/manifest.js";
import { BATCH_PART, RECORD_HEADER_BYTES } from "../../files/format/record-format.js";
import { endOfContent, type RecordVisitor, scanRecords } from "../../files/record-scanner.js";
import { BitcaskError } from "../../model/errors.js";
import { readFailure } from "../../model/system/io-errors.js";
import type { StoreParts } from "../store-parts.js";

/** Covers the manifest's first line, which has the checksum of the rest. */
const MANIFEST_START_BYTES = 32;
/** Timestamps have steps of up to two seconds, so a younger manifest may share one with its successor. */
const TRUSTED_AGE_MS = 2_100;
const NO_RECORD = Buffer.alloc(RECORD_HEADER_BYTES);

/** Bytes of the active file that the next write changes. */
interface Mark {
  readonly handle: FileHandle;
  readonly position: number;
  readonly bytes: Buffer;
}

export class LaterWrites {
  readonly #fileSystem: FileSystem;
  readonly #clock: Clock;
  readonly #directory: string;
  readonly #manifestPath: string;
  readonly #opened: Manifest;
  readonly #nextSequence: number;
  readonly #marks: Mark[] = [];
  readonly #scratch = Buffer.alloc(MANIFEST_START_BYTES);
  /** The start of the last manifest that was found to list no later write. */
  #manifestStart: Buffer | undefined;
  /** The stamp of that manifest, which is cheaper to check than its start. */
  #manifestStamp: bigint | undefined;
  #areFound = false;

  private constructor({ options, directory, manifest, log }: StoreParts) {
    this.#fileSystem = options.fileSystem;
    this.#clock = options.clock;
    this.#directory = directory;
    this.#manifestPath = options.fileSystem.join(directory, MANIFEST_NAME);
    this.#opened = manifest.current;
    this.#nextSequence = log.upcomingSequence;
  }

  /** @param active has been read up to its `size` */
  static async after(parts: StoreParts, active: DataFile | undefined): Promise<LaterWrites> {
    const writes = new LaterWrites(parts);
    if (active !== undefined) await writes.#markEnd(active, parts.files.handleOf(active));
    return writes;
  }

  /** @throws BitcaskError `BITCASK_OUTDATED` from the first later write on */
  assertNone(): void {
    try {
      this.#areFound ||= this.#marks.some(this.#hasChanged) || this.#hasManifestMovedOn();
    } catch (error) {
      if (posixCode(error) !== "ENOENT")
        throw readFailure(error, "check for changes in", this.#directory);
      this.#areFound = true;
    }
    if (!this.#areFound) return;
    const message =
      `the store in ${this.#directory} has changed since it was opened with readOnly: true. ` +
      'Open it again; to keep reading the state at the opening, pass readOnly: "snapshot"; ' +
      "to follow the changes, use openShared() in every process";
    throw new BitcaskError({ code: "BITCASK_OUTDATED", message, file: this.#directory });
  }

  /**
   * A torn write may follow the last record. If it is still under way, it continues at its end. If its
   * process has crashed, the next one overwrites its start.
   */
  async #markEnd({ path, salt, cipher, size }: DataFile, handle: FileHandle): Promise<void> {
    const source = { handle, path, salt, cipher };
    const start = Buffer.alloc(RECORD_HEADER_BYTES);
    await handle.read(start, size);
    this.#marks.push({ handle, position: size, bytes: start });
    if (start.equals(NO_RECORD)) return;
    try {
      const fileSize = await handle.size();
      const end = await endOfContent(source, size, fileSize);
      this.#marks.push({ handle, position: end, bytes: NO_RECORD });
      const visit: RecordVisitor = ({ flags }) => {
        this.#areFound ||= (flags & BATCH_PART) === 0;
      };
      await scanRecords(source, size, fileSize, visit);
    } catch {
      // A writer has shortened the file meanwhile, or its end is unreadable.
      this.#areFound = true;
    }
  }

  readonly #hasChanged = ({ handle, position, bytes }: Mark): boolean => {
    // Beyond its end, a file counts as zeros, like the space that a writer reserves.
    handle.readSync(this.#scratch.fill(0), position, 0, bytes.length);
    return bytes.compare(this.#scratch, 0, bytes.length) !== 0;
  };

  #hasManifestMovedOn(): boolean {
    const sinceMs = this.#clock.wallMs() - TRUSTED_AGE_MS;
    const stamp = this.#fileSystem.stampIfUnchanged?.(this.#manifestPath, sinceMs);
    if (stamp !== undefined && stamp === this.#manifestStamp) return false;
    if (this.#listsLaterWrites()) return true;
    this.#manifestStamp = stamp;
    return false;
  }

  /** Opening and closing replace the manifest too, so its contents decide. */
  #listsLaterWrites(): boolean {
    const handle = this.#fileSystem.openSync(this.#manifestPath, "read");
    try {
      handle.readSync(this.#scratch.fill(0), 0);
      if (this.#manifestStart?.equals(this.#scratch)) return false;
      if (!this.#isSame(decodeManifest(readWhole(handle), this.#manifestPath))) return true;
      this.#manifestStart = Buffer.from(this.#scratch);
      return false;
    } finally {
      handle.closeSync();
    }
  }

  #isSame({ storeId, files, nextSequence }: Manifest): boolean {
    const opened = this.#opened;
    return (
      storeId === opened.storeId &&
      nextSequence >= opened.nextSequence &&
      nextSequence <= this.#nextSequence &&
      files.length === opened.files.length &&
      files.every(({ id }, at) => id === opened.files[at]?.id)
    );
  }
}

function readWhole(handle: FileHandle): Buffer {
  for (let size = 4096; ; size *= 4) {
    const bytes = Buffer.allocUnsafe(size);
    const count = handle.readSync(bytes, 0);
    if (count < size) return bytes.subarray(0, count);
  }
}
