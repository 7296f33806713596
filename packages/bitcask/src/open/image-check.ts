import { crc32 } from "node:zlib";
import { turnOfEventLoop } from "@titan/platform";
import type { ReadableFile } from "../encryption/sealed-file.js";
import type { Clock } from "../ports.js";

/** Of one read: small pieces are read together. */
const RUN_BYTES = 512 * 1024;
/** The event loop turns after so many runs; a turn after each one slows opening down. */
const RUNS_PER_TURN = 4;
/** As long as durable writes may hold up the event loop. From the page cache a run takes 1 ms at the most. */
const SLOW_READ_MS = 5;

/** Pieces of an image, back to back. */
export interface ImagedPieces {
  readonly handle: ReadableFile;
  /** Where the first one begins. */
  readonly position: number;
  readonly sizes: Float64Array;
  /** CRC-32 of each. */
  readonly sums: Float64Array;
}

/**
 * Reads pieces through once, into the same memory, and checks them. Blocking while they come from the page
 * cache: that takes 30 µs a run, and a way through the thread pool 150. As soon as one takes long, the
 * others are left to the pool, unless the image is encrypted.
 * @param onProgress told the bytes checked so far
 * @returns a string saying what is wrong
 */
export async function checkPieces(
  { handle, position, sizes, sums }: ImagedPieces,
  clock: Clock,
  onProgress: (checkedBytes: number) => void,
): Promise<string | undefined> {
  const largest = sizes.reduce((most, size) => Math.max(most, size), 0);
  const buffer = new Uint8Array(Math.max(RUN_BYTES, largest));
  let isCached = true;
  let checked = 0;
  let piece = 0;
  for (let runs = 0; piece < sizes.length; runs++) {
    const run = runFrom(sizes, piece);
    const bytes = buffer.subarray(0, run.bytes);
    const startedAt = clock.monotonicMs();
    const count = isCached
      ? handle.readSync(bytes, position + checked)
      : await handle.read(bytes, position + checked);
    isCached &&= clock.monotonicMs() - startedAt < SLOW_READ_MS;
    if (count < bytes.length) return "it is cut short";
    for (let at = 0; piece < run.end; piece++) {
      const size = sizes[piece] as number;
      // Not `subarray`, which takes as long as the sum.
      if (crc32(new Uint8Array(buffer.buffer, at, size)) !== sums[piece]) {
        return "a block's checksum";
      }
      at += size;
    }
    checked += bytes.length;
    onProgress(checked);
    if (!isCached || runs % RUNS_PER_TURN === 0) await turnOfEventLoop();
  }
  return undefined;
}

/** As many pieces as fit {@link RUN_BYTES}, one at least. */
function runFrom(
  sizes: Float64Array,
  from: number,
): { readonly end: number; readonly bytes: number } {
  let end = from + 1;
  let bytes = sizes[from] as number;
  while (end < sizes.length && bytes + (sizes[end] as number) <= RUN_BYTES) {
    bytes += sizes[end++] as number;
  }
  return { end, bytes };
}
