/**
 * Writes an index *image*, a file with a copy of the in-memory key index that speeds up opening. The
 * writer is a generator, which yields after about a megabyte so that the caller can pace it.
 */

import { crc32 } from "node:zlib";
import type { FileHandle } from "@titan/platform";
import type { FileCipher } from "../../files/encryption/file-cipher.js";
import { beginSealed, SEGMENT_BYTES, WHOLE_STORE } from "../../files/encryption/sealed-file.js";
import {
  encodeContents,
  encodeImageHeader,
  IMAGE_HEADER_BYTES,
  type ImagedFile,
  type ImageHeader,
} from "../../files/format/image-format.js";
import type { Manifest } from "../../files/format/manifest.js";
import type { FrozenTables } from "../../index/tables/frozen-tables.js";
import type { TableWriter } from "../../index/tables/table-image.js";
import type { StoreParts } from "../store-parts.js";

/** Small blocks are joined into writes of at least this size. */
const RUN_BYTES = 512 * 1024;

/** The state of the store that an image describes, and the cipher to encrypt it with. */
export interface ImageSubject {
  readonly manifest: Manifest;
  readonly files: readonly ImagedFile[];
  readonly cipher: FileCipher | undefined;
}

export function subjectOf({ manifest: { current }, files, keys }: StoreParts): ImageSubject {
  const copies = files.list().map(({ id, size, salt, liveBytes, minSequence, hintedBytes }) => {
    return { id, size, salt, liveBytes, minSequence, hintedBytes };
  });
  return { manifest: current, files: copies, cipher: keys.cipherOfStore(current.storeId) };
}

/** @param frozen the view of `tables`, if the index is still in use */
export async function* writeImage(
  handle: FileHandle,
  { manifest: { storeId, generation }, files, cipher }: ImageSubject,
  { blocks, numbers }: TableWriter,
  frozen?: FrozenTables,
): AsyncGenerator<void, ImageHeader> {
  let contentsAt = IMAGE_HEADER_BYTES;
  let pieces = 0;
  let largest = 0;
  for (const { bytes, pieceBytes } of blocks) {
    contentsAt += bytes.length;
    pieces += Math.ceil(bytes.length / pieceBytes);
    largest = Math.max(largest, bytes.length);
  }
  const sums = new Float64Array(pieces);
  const contentsBytes = encodeContents(files, sums, numbers).length;
  const fileBytes = contentsAt + contentsBytes;
  const file = cipher ? await beginSealed(handle, cipher, WHOLE_STORE, fileBytes) : handle;
  const run = Buffer.allocUnsafe(Math.min(fileBytes, RUN_BYTES + Math.max(largest, contentsBytes)));
  // The first segment is written last, because it contains the header and is encrypted only once.
  let first: Buffer | undefined;
  let position = 0;
  let filled = IMAGE_HEADER_BYTES;
  const flush = async (end: number): Promise<Buffer> => {
    first ??= Buffer.from(run.subarray(0, Math.min(end, SEGMENT_BYTES)));
    const from = position === 0 ? first.length : 0;
    if (from < end) await file.write(run.subarray(from, end), position + from);
    run.copyWithin(0, end, filled);
    position += end;
    filled -= end;
    return first;
  };
  let piece = 0;
  for (const block of blocks) {
    const bytes = run.subarray(filled, filled + block.bytes.length);
    if (frozen === undefined) bytes.set(block.bytes);
    else frozen.take(block, bytes);
    for (let at = 0; at < bytes.length; at += block.pieceBytes) {
      sums[piece++] = crc32(bytes.subarray(at, at + block.pieceBytes));
    }
    filled += bytes.length;
    if (filled < RUN_BYTES) continue;
    await flush(filled - (filled % SEGMENT_BYTES));
    yield;
  }
  const contents = encodeContents(files, sums, numbers);
  run.set(contents, filled);
  filled += contentsBytes;
  const start = await flush(filled);
  const sizes = { contentsAt, contentsBytes, contentsCrc: crc32(contents) };
  const header = { storeId, generation, isOnline: frozen !== undefined, ...sizes };
  start.set(encodeImageHeader(header));
  await file.write(start, 0);
  return header;
}
