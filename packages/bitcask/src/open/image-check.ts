import { crc32 } from "node:zlib";
import { turnOfEventLoop } from "@titan/platform";
import type { ReadableFile } from "../encryption/sealed-file.js";
import { crc32Joiner } from "../format/crc32.js";
import { bytesOf } from "../keydir/table-image.js";
import type { Clock } from "../ports.js";

/** Small pieces are read together in runs of this size. */
const RUN_BYTES = 512 * 1024;
/** The event loop turns after so many runs; a turn after each one slows opening down. */
const RUNS_PER_TURN = 8;
/** Making a joiner costs as much as summing so many pieces. */
const LEAST_JOINED_PIECES = 32;
/** A slower read did not come from the page cache, where a run takes 1 ms at most. */
const SLOW_READ_MS = 5;

/** Pieces of an image, back to back. */
export interface ImagedPieces {
  readonly handle: ReadableFile;
  /** Where the first piece begins in the file. */
  readonly position: number;
  readonly sizes: Float64Array;
  /** The CRC-32 of each piece. */
  readonly sums: Float64Array;
}

/**
 * Reads all pieces into one buffer and checks them. Reads block while they come from the page
 * cache, which takes 30 µs per run against 150 µs through the thread pool. After one slow read the
 * rest go through the pool, unless the image is encrypted.
 * @param onProgress called with the bytes checked so far
 * @returns a string saying what is wrong
 */
export async function checkPieces(
  { handle, position, sizes, sums }: ImagedPieces,
  clock: Clock,
  onProgress: (checkedBytes: number) => void,
): Promise<string | undefined> {
  let buffer = new Uint8Array(RUN_BYTES);
  const isSound = runChecker();
  let isCached = true;
  let checked = 0;
  let piece = 0;
  for (let runs = 0; piece < sizes.length; runs++) {
    const run = runFrom(sizes, piece);
    if (run.bytes > buffer.length) buffer = new Uint8Array(run.bytes);
    const bytes = buffer.subarray(0, run.bytes);
    const startedAt = clock.monotonicMs();
    const count = isCached
      ? handle.readSync(bytes, position + checked)
      : await handle.read(bytes, position + checked);
    isCached &&= clock.monotonicMs() - startedAt < SLOW_READ_MS;
    if (count < bytes.length) return "it is cut short";
    if (!isSound(bytes, sizes.subarray(piece, run.end), sums.subarray(piece, run.end)))
      return "a block's checksum";
    piece = run.end;
    checked += bytes.length;
    onProgress(checked);
    if (!isCached || runs % RUNS_PER_TURN === 0) await turnOfEventLoop();
  }
  return undefined;
}

/** Checks many pieces of one size with one call, which is a third faster than one each. */
function runChecker(): (bytes: Uint8Array, sizes: Float64Array, sums: Float64Array) => boolean {
  let joiner: { readonly size: number; readonly join: (sums: Float64Array) => number } | undefined;
  return (bytes, sizes, sums) => {
    const size = sizes[0] as number;
    if (sizes.length >= LEAST_JOINED_PIECES && areEqual(sizes)) {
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

/** Compares natively, because this code runs once, before the compiler has optimised loops. */
function areEqual(sizes: Float64Array): boolean {
  return Buffer.compare(bytesOf(sizes, sizes.length - 1), bytesOf(sizes.subarray(1))) === 0;
}

/** As many pieces as fit {@link RUN_BYTES}, one at least. */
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
