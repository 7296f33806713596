/**
 * Detects that another program has truncated a file, or copied an older one over it, by reading
 * back samples of what was written.
 *
 * Checking the size would not be enough, because logs are preallocated, and the next write after a
 * truncation restores the size. Also, on Linux a `stat` makes the next write update the inode.
 */

import { closeSync, fstatSync, openSync, readSync } from "node:fs";
import type { BasicFileHandle } from "../ports.js";

/** Records and frames begin with a checksum, so this many bytes identify a write. */
const SAMPLE_BYTES = 16;
/** Samples within this distance are read in one call. */
const SPAN_BYTES = 16 * 1024;
const TRUNCATED = "truncated";
const OVERWRITTEN = "truncated or overwritten";

let span: Uint8Array | undefined;

/** The first bytes of a write. */
class Sample {
  readonly bytes = new Uint8Array(SAMPLE_BYTES);
  /** The sample's offset in the file. It is negative if there is no sample. */
  position = -1;
  /** Where the write ended. */
  end = 0;

  /**
   * Whether `found` has this sample. One wrong byte is tolerated: that is damage to a single
   * record, which its reader reports.
   */
  isIn(found: Uint8Array, at: number): boolean {
    let wrong = 0;
    for (let index = 0; index < SAMPLE_BYTES; index++) {
      if (found[at + index] !== this.bytes[index]) wrong += 1;
    }
    return wrong <= 1;
  }
}

export class WrittenBytes {
  readonly #file: Pick<BasicFileHandle, "readSync">;
  /** The file is at least this long. */
  #size: number;
  readonly #latest = new Sample();
  /**
   * The sample that was newest at the last check. It reveals a change even after further writes.
   */
  readonly #checked = new Sample();

  constructor(file: Pick<BasicFileHandle, "readSync">, size: number) {
    this.#file = file;
    this.#size = size;
  }

  get minSize(): number {
    return this.#size;
  }

  /**
   * Whether the file at `path` has the same size, the same final bytes, and the same bytes at the
   * latest write. The last test is needed because the file may end in preallocated zeros.
   */
  areIn(path: string): boolean {
    const other = openSync(path, "r");
    const isEqualAt = (position: number): boolean => {
      const [ours, theirs] = [Buffer.alloc(SPAN_BYTES), Buffer.alloc(SPAN_BYTES)];
      const from = Math.max(position, 0);
      const count = this.#file.readSync(ours, from);
      return readSync(other, theirs, 0, SPAN_BYTES, from) === count && ours.equals(theirs);
    };
    try {
      const positions = [this.#size - SPAN_BYTES, this.#latest.position];
      return fstatSync(other).size === this.#size && positions.every(isEqualAt);
    } finally {
      closeSync(other);
    }
  }

  /** Called before the bytes in `[from, to)` are changed. An infinite `to` cuts the file. */
  forget(from: number, to: number): void {
    if (to === Number.POSITIVE_INFINITY) this.#size = Math.min(this.#size, from);
    const [latest, checked] = [this.#latest, this.#checked];
    if (from < latest.position + SAMPLE_BYTES && to > latest.position) latest.position = -1;
    if (from < checked.position + SAMPLE_BYTES && to > checked.position) checked.position = -1;
  }

  /**
   * Takes a sample after a write has succeeded. A write that begins with zeros is not sampled,
   * since a hole in a file also reads as zeros.
   */
  note(chunk: Uint8Array, position: number): void {
    if (chunk.length > 0) this.#size = Math.max(this.#size, position + chunk.length);
    if (chunk.length < SAMPLE_BYTES) return;
    let bits = 0;
    for (let index = 0; index < SAMPLE_BYTES; index++) bits |= chunk[index] as number;
    if (bits === 0) return;
    const latest = this.#latest;
    for (let index = 0; index < SAMPLE_BYTES; index++) latest.bytes[index] = chunk[index] as number;
    latest.position = position;
    latest.end = position + chunk.length;
  }

  /**
   * Returns what has happened to the file, if anything.
   * @param withEnd whether to also check that the file's end, after the last write, still exists
   */
  findChange(withEnd: boolean): string | undefined {
    span ??= new Uint8Array(SPAN_BYTES);
    const [latest, checked] = [this.#latest, this.#checked];
    const end = Math.min(latest.end, this.#size);
    const from = checked.position < 0 ? latest.position : checked.position;
    const isNear = from >= 0 && from <= latest.position && end - from <= SPAN_BYTES;
    if (isNear) {
      if (this.#file.readSync(span.subarray(0, end - from), from) < end - from) return TRUNCATED;
      if (!latest.isIn(span, latest.position - from)) return OVERWRITTEN;
      if (checked.position >= 0 && !checked.isIn(span, 0)) return OVERWRITTEN;
    } else if (!this.#has(latest, span) || !this.#has(checked, span)) {
      return OVERWRITTEN;
    }
    const isEndKnown = this.#size === 0 || (isNear && (!withEnd || end === this.#size));
    if (!isEndKnown && this.#file.readSync(span.subarray(0, 1), this.#size - 1) === 0) {
      return TRUNCATED;
    }
    checked.bytes.set(latest.bytes);
    checked.position = latest.position;
    return undefined;
  }

  #has(sample: Sample, buffer: Uint8Array): boolean {
    if (sample.position < 0) return true;
    const count = this.#file.readSync(buffer.subarray(0, SAMPLE_BYTES), sample.position);
    return count === SAMPLE_BYTES && sample.isIn(buffer, 0);
  }
}
