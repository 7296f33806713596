/** Streams a backup of a store, and verifies each record as it is read. */

import type { Store } from "../../engine/store.js";
import { DATA_HEADER_BYTES, decodeDataFileHeader } from "../../files/format/data-file-header.js";
import type { Manifest } from "../../files/format/manifest.js";
import { createRecordHeader } from "../../files/format/record-format.js";
import { FileWindow } from "../../files/record-scanner.js";
import { bytesOf } from "../../model/bytes.js";
import { corruption } from "../../model/errors.js";
import type { StoreTime } from "../../model/time/store-time.js";
import {
  type BackupExtras,
  type BackupHeader,
  DATA_FRAME,
  END_FRAME,
  encodeBackupEnd,
  encodeBackupFile,
  encodeBackupHeader,
  encodeFrame,
  FILE_FRAME,
  FRAME_HEADER_BYTES,
  MAX_PAYLOAD_BYTES,
} from "./backup-format.js";
import { type FrozenFile, freezeFiles } from "./frozen-files.js";

/** The extras must fit in the last frame. This allows expiry corrections for about 7,000 clock jumps. */
const MAX_EXTRAS_BYTES = MAX_PAYLOAD_BYTES - 1024;

/**
 * The backup, in chunks of at most about 1 MiB, which the caller may keep. The store is frozen at
 * the first `next()`; files that merges replace meanwhile stay on disk until the end, or
 * `return()`.
 * @throws BitcaskError `BITCASK_CORRUPT` at the first damaged record, and what reading throws
 */
export async function* streamBackup(store: Store): AsyncGenerator<Uint8Array, void, undefined> {
  store.assertReadable();
  using frozen = await freezeFiles(store);
  const { manifest, files } = frozen;
  const extras = extrasOf(manifest);
  if (JSON.stringify(extras ?? {}).length > MAX_EXTRAS_BYTES) {
    throw new RangeError(
      "the store has recorded more jumps of the system clock than a backup stream can hold; use checkpoint()",
    );
  }
  const header = encodeBackupHeader(headerOf(manifest, store.time), extras !== undefined);
  let crc = header.readUInt32LE(header.length - 4);
  yield bytesOf(header);
  const frame = (type: number, payload: Uint8Array): Uint8Array => {
    const bytes = encodeFrame(type, payload, crc);
    crc = bytes.readUInt32LE(FRAME_HEADER_BYTES - 4);
    return bytesOf(bytes);
  };
  for (const file of files) {
    const { id, keptTombstoneBytes } = file.file;
    const about = { id, isSealed: file.isSealed, bytes: file.bytes, keptTombstoneBytes };
    yield frame(FILE_FRAME, encodeBackupFile(about));
    for await (const chunk of checkedBytes(store, file)) {
      store.assertReadable();
      yield frame(DATA_FRAME, chunk);
    }
  }
  const { nextSequence, nextFileId, timeFloorMs } = manifest;
  const bytes = files.reduce((sum, file) => sum + file.bytes, 0);
  const end = { fileCount: files.length, bytes, nextSequence, nextFileId, timeFloorMs, extras };
  yield frame(END_FRAME, encodeBackupEnd(end));
}

function headerOf({ storeId, time }: Manifest, now: StoreTime): BackupHeader {
  // If the manifest records no time, the backup omits it too, so that the restored store corrects
  // its expiries as this one did.
  if (time === undefined) return { storeId, createdAtMs: now.toWall(now.now()), storeTimeMs: 0 };
  const storeTimeMs = time.storeMs + Math.max(0, time.claimMs);
  return { storeId, createdAtMs: time.wallMs, storeTimeMs };
}

/**
 * Returns the manifest fields that do not fit in the header, if there are any: an unconfirmed clock
 * jump, expiry corrections and the index mode.
 */
function extrasOf({ time, expiryCorrections = [], index }: Manifest): BackupExtras | undefined {
  const isAll = (time?.claimMs ?? 0) === 0 && expiryCorrections.length === 0 && index === undefined;
  return isAll ? undefined : { ...(time && { time }), expiryCorrections, index };
}

/**
 * The bytes of a file in pieces, each valid until the next is asked for. Every record is checked
 * before its first byte is handed out.
 */
async function* checkedBytes(
  store: Store,
  { file, bytes }: FrozenFile,
): AsyncGenerator<Buffer, void, undefined> {
  // Each chunk is read separately. Keeping the file open for the whole stream would make `close`
  // wait for a consumer that has gone away.
  const handle = store.files.readerOf(file);
  const chunk = Buffer.allocUnsafe(MAX_PAYLOAD_BYTES);
  let used = await handle.read(chunk.subarray(0, DATA_HEADER_BYTES), 0);
  decodeDataFileHeader(chunk.subarray(0, used), file.path);
  const window = new FileWindow({ handle, path: file.path }, bytes);
  const header = createRecordHeader();
  for (let position = DATA_HEADER_BYTES; position < bytes; position += header.recordSize) {
    const shown = window.showRecord(position, header, file.salt);
    const at = typeof shown === "object" ? await shown : shown;
    if (typeof at === "string") {
      const message = `${file.path} is damaged at offset ${position}: ${at}`;
      throw corruption(`${message}; a damaged store cannot be backed up`, file.path, position);
    }
    let record = window.buffer.subarray(at, at + header.recordSize);
    if (used + record.length > chunk.length) {
      yield chunk.subarray(0, used);
      used = 0;
      store.assertReadable();
    }
    for (; record.length > chunk.length; record = record.subarray(chunk.length)) {
      yield record.subarray(0, chunk.length);
      store.assertReadable();
    }
    used += record.copy(chunk, used);
  }
  yield chunk.subarray(0, used);
}
