/**
 * Streams a backup of a store: its files without the values that are overwritten, deleted or expired.
 * Their sequence numbers have gaps, so each is marked as a merge's output, and sealed.
 */

import type { Store } from "../../engine/store.js";
import {
  DATA_HEADER_BYTES,
  decodeDataFileHeader,
  encodeDataFileHeader,
} from "../../files/format/data-file-header.js";
import type { Manifest } from "../../files/format/manifest.js";
import { bytesOf } from "../../model/bytes.js";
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
import { LiveRecords } from "./live-records.js";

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
  using stack = new DisposableStack();
  let live!: LiveRecords;
  const onFrozen = () => void (live = stack.use(new LiveRecords(store)));
  using frozen = await freezeFiles(store, { onFrozen });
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
  const total = { fileCount: 0, bytes: 0 };
  for (const file of files) {
    const fileHeader = await mergedHeader(store, file);
    const records = await live.find(file);
    // The last file stays even if it is empty, since its header names the encryption key.
    if (records.bytes === 0 && file !== files.at(-1)) continue;
    const bytes = DATA_HEADER_BYTES + records.bytes;
    total.fileCount += 1;
    total.bytes += bytes;
    const about = { id: file.file.id, isSealed: true, bytes, keptTombstoneBytes: 0 };
    yield frame(FILE_FRAME, encodeBackupFile(about));
    yield frame(DATA_FRAME, fileHeader);
    for await (const piece of live.copy(file, records)) {
      for (let at = 0; at < piece.length; at += MAX_PAYLOAD_BYTES) {
        store.assertReadable();
        yield frame(DATA_FRAME, piece.subarray(at, at + MAX_PAYLOAD_BYTES));
      }
    }
  }
  const { nextSequence, nextFileId, timeFloorMs } = manifest;
  const end = { ...total, nextSequence, nextFileId, timeFloorMs, extras };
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

async function mergedHeader(store: Store, { file }: FrozenFile): Promise<Buffer> {
  store.assertReadable();
  const bytes = Buffer.allocUnsafe(DATA_HEADER_BYTES);
  const count = await store.files.readerOf(file).read(bytes, 0);
  const header = decodeDataFileHeader(bytes.subarray(0, count), file.path);
  return encodeDataFileHeader({ ...header, isMerged: true }, file.cipher);
}
