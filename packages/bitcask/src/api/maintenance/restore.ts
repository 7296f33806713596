/**
 * Restores a backup into a new or empty directory. An incomplete restore leaves nothing that can be
 * opened.
 */

import { closeAfter, isBytes } from "@titan/platform";
import { absolutePath } from "../../engine/open/directory.js";
import { dataFileName } from "../../files/data-file.js";
import { DATA_HEADER_BYTES, decodeDataFileHeader } from "../../files/format/data-file-header.js";
import type { ManifestFile } from "../../files/format/manifest.js";
import type { BitcaskError } from "../../model/errors.js";
import {
  type BitcaskOptions,
  checkOptionRecord,
  type OptionalPorts,
  resolveOptions,
} from "../../model/options.js";
import { readFailure, writeFailure } from "../../model/system/io-errors.js";
import { recordOf } from "../../model/time/time-record.js";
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
import { buildIndex } from "./build-index.js";
import { CopyTarget } from "./copy-target.js";

export interface RestoreOptions {
  /** The index of the restored store. @default that of the store that was backed up */
  readonly index?: BitcaskOptions["index"];
  /** Memory for building a disk index, as for opening a store. */
  readonly indexMemory?: BitcaskOptions["indexMemory"];
  /** Only needed to build the disk index of an encrypted store. */
  readonly encryption?: BitcaskOptions["encryption"];
  /** @default the real ones */
  readonly ports?: OptionalPorts | undefined;
}

export interface RestoreReport {
  readonly files: number;
  readonly bytes: number;
  /** When the backup was made, in ms since the Unix epoch. */
  readonly createdAtMs: number;
  /** Present if the store has a disk index. Says why it was not built, if it was not. */
  readonly warnings?: readonly string[];
}

/**
 * Restores a stream from `Bitcask.backup` into `directory`. The result is durable when the promise
 * resolves. A stream that is cut short, changed, or longer than the backup is refused, and what was
 * written is removed.
 * @throws BitcaskError `BITCASK_BACKUP_DAMAGED`, `BITCASK_TARGET_NOT_EMPTY`,
 *   `BITCASK_NEWER_FORMAT`, `BITCASK_READ_FAILED` when the source fails, …
 */
export async function restore(
  source: ByteSource,
  directory: string,
  options: RestoreOptions = {},
): Promise<RestoreReport> {
  checkOptionRecord(options, "restore()");
  const resolved = resolveOptions(options);
  const { fileSystem } = resolved;
  const reader = new BackupReader(source);
  // Resolved before any wait, since the working directory may change.
  const path = absolutePath(fileSystem, directory);
  try {
    const header = await reader.header();
    const end = await CopyTarget.fill(fileSystem, path, (target) =>
      restoreFiles(reader, target, header, options.index),
    );
    const report = { files: end.fileCount, bytes: end.bytes, createdAtMs: header.createdAtMs };
    if ((options.index ?? end.extras?.index) !== "disk") return report;
    return { ...report, warnings: await buildIndex(path, resolved) };
  } catch (error) {
    throw writeFailure(error, "restore into", directory);
  } finally {
    await reader.close().catch(() => undefined);
  }
}

async function restoreFiles(
  reader: BackupReader,
  target: CopyTarget,
  header: BackupHeader,
  mode: RestoreOptions["index"],
): Promise<BackupEnd> {
  const files: ManifestFile[] = [];
  let frame = await reader.frame();
  while (frame.type === FILE_FRAME) {
    const file = decodeBackupFile(frame.payload);
    if (
      file === undefined ||
      file.id <= (files.at(-1)?.id ?? 0) ||
      file.bytes < DATA_HEADER_BYTES
    ) {
      throw reader.damaged("it describes an invalid file");
    }
    frame = await restoreFile(reader, target, file, header.storeId);
    const { id, bytes, isSealed, keptTombstoneBytes } = file;
    files.push({ id, durableBytes: bytes, isSealed, keptTombstoneBytes });
  }
  if (frame.type === DATA_FRAME) throw reader.damaged("a file exceeds its declared size");
  const end = decodeBackupEnd(frame.payload);
  const totalBytes = files.reduce((sum, { durableBytes }) => sum + durableBytes, 0);
  if (end?.fileCount !== files.length || end.bytes !== totalBytes) {
    throw reader.damaged("its trailer does not match its contents");
  }
  await reader.assertEnd();
  const { nextSequence, nextFileId, timeFloorMs } = end;
  const { storeId, createdAtMs, storeTimeMs } = header;
  const time = storeTimeMs === 0 ? undefined : recordOf(storeTimeMs, createdAtMs);
  const extras = end.extras ?? (time && { time });
  const index = (mode ?? end.extras?.index) === "disk" ? "disk" : undefined;
  const manifest = { storeId, generation: 0, nextFileId, nextSequence, timeFloorMs, ...extras };
  await target.complete({ ...manifest, index, files, obsoleteFileIds: [] });
  return end;
}

/** Writes and syncs one file from its data frames. @returns the frame that follows them */
async function restoreFile(
  reader: BackupReader,
  target: CopyTarget,
  file: BackupFile,
  storeId: string,
): Promise<Frame> {
  const name = dataFileName(file.id);
  const handle = await target.fileSystem.open(target.claim(name), "create-exclusive");
  return closeAfter(handle, async () => {
    let written = 0;
    let frame = await reader.frame();
    for (; frame.type === DATA_FRAME; frame = await reader.frame()) {
      const { payload } = frame;
      if (written + payload.length > file.bytes)
        throw reader.damaged("a file exceeds its declared size");
      const header = written === 0 ? decodeDataFileHeader(payload, name) : undefined;
      if (header !== undefined && (header.fileId !== file.id || header.storeId !== storeId)) {
        throw reader.damaged("a file does not match its declaration");
      }
      await handle.write(payload, written);
      written += payload.length;
    }
    if (written !== file.bytes) throw reader.damaged("a file is not complete");
    await handle.sync();
    return frame;
  });
}

interface Frame {
  readonly type: number;
  readonly payload: Buffer;
}

/** Bytes in chunks of any size: an array, a generator, a Node `Readable` or a web stream. */
export type ByteSource = Iterable<Uint8Array> | AsyncIterable<Uint8Array>;

/**
 * Splits a byte stream into backup frames and verifies them. It buffers only one frame and one
 * chunk.
 */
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

  /** The next frame. @throws BitcaskError `BITCASK_BACKUP_DAMAGED`, also if the stream ends */
  async frame(): Promise<Frame> {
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
    const type = word & 0xff;
    if (type < FILE_FRAME || type > END_FRAME) throw this.damaged("a frame has an unknown type");
    return { type, payload };
  }

  /** Creates the error for damage found at the current offset. */
  damaged(what: string): BitcaskError {
    return backupDamaged(what, this.offset);
  }

  /** @throws BitcaskError `BITCASK_BACKUP_DAMAGED` when there is more */
  async assertEnd(): Promise<void> {
    while (this.#chunk.length === 0) {
      if (!(await this.#refill())) return;
    }
    throw this.damaged("it has trailing data");
  }

  /** Ends the iteration of the source. */
  async close(): Promise<void> {
    await this.#chunks.return?.();
  }

  async #take(count: number): Promise<Buffer> {
    const bytes = Buffer.allocUnsafe(count);
    let filled = 0;
    while (filled < count) {
      if (this.#chunk.length === 0) {
        if (!(await this.#refill())) throw this.damaged("it is truncated");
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
