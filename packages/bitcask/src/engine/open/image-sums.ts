/**
 * Verifies the checksums of an index *image*, the saved copy of the in-memory index, in bounded memory.
 * The image is divided into *pieces* with one CRC-32 each. A *run* is a series of pieces that are read
 * together.
 */

import { crc32 } from "node:zlib";
import type { ReadableFile } from "../../files/encryption/sealed-file.js";
import { crc32Joiner } from "../../files/format/crc32.js";
import { bytesOf } from "../../model/bytes.js";

/** Small pieces are read together in runs of this size. */
const RUN_BYTES = 1024 * 1024;
/**
 * Concurrent reads. Three keep this thread busy, and leave one of the thread pool's four threads free.
 */
const BUFFERS = 3;
/**
 * For fewer pieces, building a `crc32Joiner`, which combines their checksums, costs more than it saves.
 */
const MIN_JOINED_PIECES = 32;

/** The consecutive pieces of an image. */
interface ImagedPieces {
  readonly handle: ReadableFile;
  /** Where the first piece begins in the file. */
  readonly position: number;
  readonly sizes: Float64Array;
  /** The CRC-32 of each piece. */
  readonly sums: Float64Array;
}

/** Neighbouring pieces, `[piece, end)`, that were read by one call. */
interface Run {
  readonly piece: number;
  readonly end: number;
  readonly buffer: Uint8Array;
  /** The part of the buffer that they fill; `undefined` if the file ends before they do. */
  readonly bytes: Uint8Array | undefined;
}

/**
 * Reads all pieces and verifies their checksums. The thread pool reads the next runs while this
 * thread checks one. An encrypted image is read by this thread.
 * @param onProgress called with the bytes checked so far
 * @returns a description of the fault, or `undefined` if there is none
 */
export async function checkPieces(
  { handle, position, sizes, sums }: ImagedPieces,
  onProgress: (checkedBytes: number) => void,
): Promise<string | undefined> {
  const reads: Promise<Run>[] = [];
  const next = { piece: 0, position };
  const readNext = (idle?: Uint8Array): void => {
    const { piece } = next;
    if (piece === sizes.length) return;
    const { end, bytes: size } = runFrom(sizes, piece);
    const buffer = idle && idle.length >= size ? idle : new Uint8Array(Math.max(size, RUN_BYTES));
    const bytes = buffer.subarray(0, size);
    const read = handle
      .read(bytes, next.position)
      .then((count) => ({ piece, end, buffer, bytes: count === size ? bytes : undefined }));
    // Avoid an unhandled rejection. The loop below awaits this read later.
    read.catch(() => undefined);
    reads.push(read);
    next.piece = end;
    next.position += size;
  };
  const isSound = runChecker();
  let checkedBytes = 0;
  try {
    for (let count = 0; count < BUFFERS; count++) readNext();
    while (reads.length > 0) {
      const { piece, end, buffer, bytes } = await (reads.shift() as Promise<Run>);
      if (bytes === undefined) return "it is truncated";
      if (!isSound(bytes, sizes.subarray(piece, end), sums.subarray(piece, end)))
        return "block checksum mismatch";
      readNext(buffer);
      checkedBytes += bytes.length;
      onProgress(checkedBytes);
    }
    return undefined;
  } finally {
    // The caller closes the file next.
    await Promise.allSettled(reads);
  }
}

/**
 * Returns a function that verifies a run. It checks many pieces of equal size with one CRC call,
 * which is a third faster than one call per piece.
 */
function runChecker(): (bytes: Uint8Array, sizes: Float64Array, sums: Float64Array) => boolean {
  let joiner: { readonly size: number; readonly join: (sums: Float64Array) => number } | undefined;
  return (bytes, sizes, sums) => {
    const size = sizes[0] as number;
    if (sizes.length >= MIN_JOINED_PIECES && areEqual(sizes)) {
      if (joiner?.size !== size) joiner = { size, join: crc32Joiner(size) };
      return crc32(bytes) === joiner.join(sums);
    }
    let end = 0;
    return sizes.every((length, piece) => {
      end += length;
      return crc32(bytes.subarray(end - length, end)) === sums[piece];
    });
  };
}

/**
 * Whether all sizes are equal. It uses `Buffer.compare`, because this code runs only once, before
 * the JIT compiler would optimize a loop.
 */
function areEqual(sizes: Float64Array): boolean {
  return Buffer.compare(bytesOf(sizes, sizes.length - 1), bytesOf(sizes.subarray(1))) === 0;
}

/**
 * Returns the run that starts at piece `from`: as many pieces as fit in {@link RUN_BYTES}, but at
 * least one.
 */
function runFrom(
  sizes: Float64Array,
  from: number,
): { readonly end: number; readonly bytes: number } {
  let end = from + 1;
  let bytes = sizes[from] as number;
  const like = sizes.subarray(from, from + Math.floor(RUN_BYTES / bytes));
  if (like.length > 1 && areEqual(like))
    return { end: from + like.length, bytes: like.length * bytes };
  while (end < sizes.length && bytes + (sizes[end] as number) <= RUN_BYTES) {
    bytes += sizes[end++] as number;
  }
  return { end, bytes };
}
