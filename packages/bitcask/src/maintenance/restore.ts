/** Makes a store of a backup, in a new or empty directory: all of it, or nothing that could be opened. */

import { isBytes } from "@titan/platform";
import { dataFileName } from "../files/data-file.js";
import { readFailure, writeFailure } from "../files/io-failures.js";
import { DATA_HEADER_BYTES, decodeDataFileHeader } from "../format/data-file-header.js";
import type { ManifestFile } from "../format/manifest.js";
import { absolutePath } from "../open/directory.js";
import { type OptionalPorts, resolveOptions } from "../options.js";
import type { FileHandle } from "../ports.js";
import { recordOf } from "../time/time-record.js";
import {
  BACKUP_HEADER_BYTES,
  type BackupEnd,
  type BackupFile,
  type BackupHeader,
  backupDamaged,
  DATA_FRAME,
  decodeBackupEnd,
  decodeBackupFile,
  decodeBackupHeader,
  END_FRAME,
  FILE_FRAME,
  FRAME_HEADER_BYTES,
  frameCrc,
  MAX_PAYLOAD_BYTES,
} from "./backup-format.js";
import { CopyTarget } from "./copy-target.js";

export interface RestoreOptions {
  /** @default the real ones */
  readonly ports?: OptionalPorts | undefined;
}

export interface RestoreReport {
  readonly files: number;
  readonly bytes: number;
  /** When the backup was made, in ms since the Unix epoch. */
  readonly createdAtMs: number;
}

/**
 * Restores what `Bitcask.backup` gave into `directory`, durable when the promise resolves. A stream that
 * is cut short, changed, or longer than the backup is refused, and what was written is removed.
 * @throws BitcaskError `BITCASK_BACKUP_DAMAGED`, `BITCASK_TARGET_NOT_EMPTY`, `BITCASK_NEWER_FORMAT`,
 *   `BITCASK_READ_FAILED` when the source fails, …
 */
export async function restore(
  source: ByteSource,
  directory: string,
  options: RestoreOptions = {},
): Promise<RestoreReport> {
  const { fileSystem } = resolveOptions(options);
  const reader = new BackupReader(source);
  // Before the source is waited for.
  const path = absolutePath(fileSystem, directory);
  try {
    const header = await reader.header();
    const target = await CopyTarget.begin(fileSystem, path);
    try {
      const end = await new Restoration(reader, target, header).run();
      return { files: end.fileCount, bytes: end.bytes, createdAtMs: header.createdAtMs };
    } catch (error) {
      await target.abandon();
      throw error;
    }
  } catch (error) {
    throw writeFailure(error, "restore into", directory);
  } finally {
    await reader.close();
  }
}

class Restoration {
  readonly #reader: BackupReader;
  readonly #target: CopyTarget;
  readonly #header: BackupHeader;
  readonly #files: ManifestFile[] = [];
  #current: BackupFile | undefined;
  #handle: FileHandle | undefined;
  #written = 0;

  constructor(reader: BackupReader, target: CopyTarget, header: BackupHeader) {
    this.#reader = reader;
    this.#target = target;
    this.#header = header;
  }

  async run(): Promise<BackupEnd> {
    try {
      for (;;) {
        const { type, payload } = await this.#reader.frame();
        if (type === END_FRAME) return await this.#finish(payload);
        if (type === FILE_FRAME) await this.#beginFile(payload);
        else if (type === DATA_FRAME) await this.#append(payload);
        else throw this.#damaged("a frame has an unknown type");
      }
    } finally {
      await this.#handle?.close();
    }
  }

  async #beginFile(payload: Buffer): Promise<void> {
    await this.#endFile();
    const file = decodeBackupFile(payload);
    const last = this.#files.at(-1)?.id ?? 0;
    if (file === undefined || file.id <= last || file.bytes < DATA_HEADER_BYTES) {
      throw this.#damaged("it describes an impossible file");
    }
    const path = this.#target.claim(dataFileName(file.id));
    this.#handle = await this.#target.fileSystem.open(path, "create-exclusive");
    this.#current = file;
    this.#written = 0;
  }

  async #append(payload: Buffer): Promise<void> {
    const current = this.#current;
    if (current === undefined || this.#written + payload.length > current.bytes) {
      throw this.#damaged("a file holds more than was announced");
    }
    if (this.#written === 0) {
      const header = decodeDataFileHeader(payload, dataFileName(current.id));
      if (header.fileId !== current.id || header.storeId !== this.#header.storeId) {
        throw this.#damaged("a file is another than was announced");
      }
    }
    await this.#handle?.write(payload, this.#written);
    this.#written += payload.length;
  }

  async #endFile(): Promise<void> {
    const current = this.#current;
    if (current === undefined) return;
    if (this.#written !== current.bytes) throw this.#damaged("a file is not complete");
    await this.#handle?.sync();
    await this.#handle?.close();
    this.#handle = undefined;
    const { id, bytes, isSealed, keptTombstoneBytes } = current;
    this.#files.push({ id, durableBytes: bytes, isSealed, keptTombstoneBytes });
    this.#current = undefined;
  }

  async #finish(payload: Buffer): Promise<BackupEnd> {
    await this.#endFile();
    const end = decodeBackupEnd(payload);
    const totalBytes = this.#files.reduce((sum, { durableBytes }) => sum + durableBytes, 0);
    const isWhole = end?.fileCount === this.#files.length && end.bytes === totalBytes;
    if (end === undefined || !isWhole) throw this.#damaged("its end does not fit what came before");
    await this.#reader.assertEnd();
    const { nextSequence, nextFileId, timeFloorMs } = end;
    const { storeId, createdAtMs, storeTimeMs } = this.#header;
    const time = storeTimeMs === 0 ? undefined : recordOf(storeTimeMs, createdAtMs);
    const times = end.times ?? (time && { time });
    await this.#target.complete({
      storeId,
      generation: 0,
      nextFileId,
      nextSequence,
      timeFloorMs,
      ...times,
      files: this.#files,
      obsoleteFileIds: [],
    });
    return end;
  }

  #damaged(what: string): Error {
    return backupDamaged(what, this.#reader.offset);
  }
}

/** A stream of bytes in chunks of any size: an array, a generator, a Node `Readable`, a web stream. */
export type ByteSource = Iterable<Uint8Array> | AsyncIterable<Uint8Array>;

/** Cuts a stream of bytes into the checked frames of a backup. Holds one frame and one chunk. */
class BackupReader {
  readonly #chunks: Iterator<Uint8Array> | AsyncIterator<Uint8Array>;
  #chunk: Uint8Array = new Uint8Array(0);
  #crc = 0;
  /** Bytes taken so far. */
  offset = 0;

  constructor(source: ByteSource) {
    this.#chunks =
      Symbol.asyncIterator in source ? source[Symbol.asyncIterator]() : source[Symbol.iterator]();
  }

  /** @throws BitcaskError `BITCASK_BACKUP_DAMAGED`, `BITCASK_NEWER_FORMAT` */
  async header(): Promise<BackupHeader> {
    const bytes = await this.#take(BACKUP_HEADER_BYTES);
    const header = decodeBackupHeader(bytes);
    this.#crc = bytes.readUInt32LE(BACKUP_HEADER_BYTES - 4);
    return header;
  }

  /** The next frame. @throws BitcaskError `BITCASK_BACKUP_DAMAGED`, also at the end of the stream */
  async frame(): Promise<{ readonly type: number; readonly payload: Buffer }> {
    const start = this.offset;
    const head = await this.#take(FRAME_HEADER_BYTES);
    const word = head.readUInt32LE(0);
    const payloadBytes = word >>> 8;
    if (payloadBytes > MAX_PAYLOAD_BYTES) throw backupDamaged("a frame is too large", start);
    const payload = await this.#take(payloadBytes);
    const crc = head.readUInt32LE(4);
    if (frameCrc(Buffer.concat([head, payload]), this.#crc) !== crc) {
      throw backupDamaged("the checksum of a frame does not match", start);
    }
    this.#crc = crc;
    return { type: word & 0xff, payload };
  }

  /** @throws BitcaskError `BITCASK_BACKUP_DAMAGED` when there is more */
  async assertEnd(): Promise<void> {
    while (this.#chunk.length === 0) {
      if (!(await this.#refill())) return;
    }
    throw backupDamaged("bytes follow its end", this.offset);
  }

  /** Lets the source go. */
  async close(): Promise<void> {
    await this.#chunks.return?.();
  }

  async #take(count: number): Promise<Buffer> {
    const bytes = Buffer.allocUnsafe(count);
    let filled = 0;
    while (filled < count) {
      if (this.#chunk.length === 0) {
        if (!(await this.#refill())) throw backupDamaged("it ends too early", this.offset);
        continue;
      }
      const part = this.#chunk.subarray(0, count - filled);
      bytes.set(part, filled);
      filled += part.length;
      this.offset += part.length;
      this.#chunk = this.#chunk.subarray(part.length);
    }
    return bytes;
  }

  async #refill(): Promise<boolean> {
    let result: IteratorResult<Uint8Array>;
    try {
      result = await this.#chunks.next();
    } catch (error) {
      throw readFailure(error, "read", "the backup");
    }
    if (result.done === true) return false;
    const chunk: unknown = result.value;
    if (!isBytes(chunk)) throw backupDamaged("it is not a stream of bytes", 0);
    this.#chunk = chunk;
    return true;
  }
}
