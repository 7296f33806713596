/**
 * Reads a log's *frames* (checksummed batches) in order, and distinguishes a torn tail from damage.
 *
 * An unreadable frame either was not yet synced when the power failed, or was corrupted after it
 * became durable. Each frame records how far the file was durable when it was written, and so
 * *vouches* for those bytes. An unreadable position is therefore damage if a later frame vouches
 * for it, or if a later segment has a frame (a segment is synced before the next is begun).
 * Otherwise it belongs to the unsynced tail and may be discarded.
 *
 * Corruption of the very last batch before an unclean stop therefore looks like a torn tail. A
 * clean close writes an empty frame that vouches for the last batch.
 */

import { type DamagedRegion, type LostEntries, region } from "../damage.js";
import { salvageRecordHeaders } from "../frame.js";
import { RECORD_HEADER_BYTES } from "../record.js";
import { SEGMENT_HEADER_BYTES } from "../segment-header.js";
import type { ReadFrame, SegmentReader, SegmentSet } from "./segment-reader.js";

const SALVAGE_BYTES = 1024 * 1024;

/** Called for each frame, in order. @returns a description of any problem with its contents */
export type OnFrame = (
  segment: number,
  frame: ReadFrame,
) => string | undefined | Promise<string | undefined>;

/** The end of the log: where the next frame goes, and the sequence and digest that it carries. */
export interface LogTail {
  readonly segment: number;
  readonly offset: number;
  /** The offset up to which the last whole frame proves that the file was durable. */
  readonly syncedOffset: number;
  /** The offset after the last non-zero byte, where torn batches end. */
  readonly contentEnd: number;
  readonly sequence: number;
  readonly digest: number;
  /** The number of frames before `offset` in the segment. */
  readonly framesBefore: number;
}

export interface ScanResult {
  /** The oldest segment that is needed. */
  readonly firstSegment: number;
  /** `undefined` when damage hides where the log ends. */
  readonly tail: LogTail | undefined;
  readonly frames: number;
  readonly regions: readonly DamagedRegion[];
  readonly lost: readonly LostEntries[];
}

interface Expected {
  readonly sequence: number;
  readonly digest: number;
}

/**
 * Hands each frame to `onFrame`, starting at the last run of consecutive segments.
 * @param restart called before the frames are handed out again, when the log turns out to begin at
 * another segment; without it there is only one pass
 */
export async function scanLog(
  set: SegmentSet,
  onFrame: OnFrame,
  restart?: () => void,
): Promise<ScanResult> {
  const start = firstOfLastRun(set.readers.map(({ number }) => number));
  const scan = await new LogScanner(set, start, onFrame).run();
  // Only an intact frame can tell where the log begins, because the copied records that a torn
  // frame relied on may be torn too. An older segment left over by a crash must not be replayed: a
  // record in it may have been ignored because of a record in a deleted segment, and would now take
  // effect.
  if (scan.firstSegment === start || restart === undefined) return scan;
  restart();
  return new LogScanner(set, scan.firstSegment, onFrame).run();
}

/** Returns the start of the last run of consecutive numbers, for example 4 for [1, 2, 4, 5]. */
function firstOfLastRun(numbers: readonly number[]): number {
  let first = numbers.at(-1) ?? 1;
  while (numbers.includes(first - 1)) first -= 1;
  return first;
}

class LogScanner {
  readonly #readers: readonly SegmentReader[];
  readonly #onFrame: OnFrame;
  readonly #regions: DamagedRegion[];
  readonly #lost: LostEntries[] = [];
  #expected: Expected | undefined;
  #frames = 0;
  #framesBefore = 0;
  /** The oldest needed segment, according to the last frame that was read. */
  #firstSegment = 1;
  #syncedOffset = SEGMENT_HEADER_BYTES;

  constructor(set: SegmentSet, start: number, onFrame: OnFrame) {
    this.#readers = set.readers.filter(({ number }) => number >= start);
    this.#onFrame = onFrame;
    const broken = set.broken.filter(({ segment }) => segment >= start);
    this.#regions = [...broken, ...this.#missing(start, broken)];
    if (start === 1) this.#expected = { sequence: 1, digest: 0 };
  }

  async run(): Promise<ScanResult> {
    let tail: LogTail | undefined;
    let position = 0;
    let offset = SEGMENT_HEADER_BYTES;
    for (let reader = this.#readers[0]; reader !== undefined; reader = this.#readers[position]) {
      offset = await this.#walk(reader, offset);
      const next = await this.#findNext(position, offset);
      if (next === undefined) {
        tail = await this.#tailAt(reader, offset);
        break;
      }
      if (next.position > position) {
        this.#syncedOffset = SEGMENT_HEADER_BYTES;
        this.#framesBefore = 0;
      }
      ({ position, offset } = next);
    }
    const regions = this.#regions.sort((a, b) => a.segment - b.segment || a.offset - b.offset);
    return {
      firstSegment: this.#firstSegment,
      tail,
      frames: this.#frames,
      regions,
      lost: this.#lost,
    };
  }

  /**
   * Passes frames to `onFrame` from `offset` on, as long as each follows from the previous one.
   * @returns the offset after the last such frame
   */
  async #walk(reader: SegmentReader, offset: number): Promise<number> {
    let at = offset;
    for (;;) {
      const frame = await reader.frame(at);
      if (typeof frame === "string" || !this.#continues(frame)) return at;
      this.#expected = { sequence: frame.header.sequence + 1, digest: frame.digest };
      this.#syncedOffset = at - frame.header.unsyncedBytes;
      this.#frames += 1;
      this.#firstSegment = frame.header.firstSegment;
      this.#framesBefore = frame.header.framesBefore + 1;
      const problem = await this.#onFrame(reader.number, frame);
      if (problem !== undefined) await this.#note(reader, at, at + frame.bytes, problem);
      at += frame.bytes;
    }
  }

  #continues({ header }: ReadFrame): boolean {
    const expected = this.#expected;
    return (
      expected === undefined ||
      (header.sequence === expected.sequence && header.previousDigest === expected.digest)
    );
  }

  /**
   * Finds where to continue after reading has stopped at `offset`, and records any damage in
   * between.
   */
  async #findNext(
    position: number,
    offset: number,
  ): Promise<{ readonly position: number; readonly offset: number } | undefined> {
    const reader = this.#readers[position];
    const following = this.#readers[position + 1];
    if (reader === undefined) return undefined;
    const begin = { position: position + 1, offset: SEGMENT_HEADER_BYTES };
    if (following !== undefined && this.#expected !== undefined) {
      const first = await following.frame(SEGMENT_HEADER_BYTES);
      if (typeof first !== "string" && this.#continues(first)) return begin;
    }
    const later = await this.#laterSegment(position);
    // If no frame is missing between here and the next segment, the damage is at that segment's
    // start.
    const isComplete =
      later?.position === position + 1 && this.#expected?.sequence === later.firstSequence;
    if (isComplete) return begin;
    const witness = await this.#witness(reader, offset, later !== undefined);
    if (witness !== undefined) {
      await this.#note(reader, offset, witness.offset);
      this.#expected = undefined;
      return { position, offset: witness.offset };
    }
    if (later === undefined) return undefined;
    // If the next segment is missing, do not also report the rest of this one as damaged.
    const isMissing = following !== undefined && following.number !== reader.number + 1;
    if (!isMissing) await this.#note(reader, offset, reader.fileBytes);
    this.#expected = undefined;
    return later;
  }

  /** A whole frame at or after `offset` that proves the bytes at `offset` were durable. */
  async #witness(
    reader: SegmentReader,
    offset: number,
    isSealed: boolean,
  ): Promise<ReadFrame | undefined> {
    let frame = await reader.findFrame(offset);
    while (frame !== undefined) {
      if (isSealed || frame.offset - frame.header.unsyncedBytes > offset) return frame;
      frame = await reader.findFrame(frame.offset + frame.bytes);
    }
    return undefined;
  }

  async #laterSegment(position: number) {
    for (let later = position + 1; later < this.#readers.length; later += 1) {
      const frame = await this.#readers[later]?.findFrame(SEGMENT_HEADER_BYTES);
      if (frame === undefined) continue;
      const firstSequence = frame.header.sequence - frame.header.framesBefore;
      return { position: later, offset: SEGMENT_HEADER_BYTES, firstSequence };
    }
    return undefined;
  }

  async #tailAt(reader: SegmentReader, offset: number): Promise<LogTail | undefined> {
    if (this.#expected === undefined) return undefined;
    const contentEnd = await reader.endOfContent(offset);
    return {
      segment: reader.number,
      offset,
      syncedOffset: this.#syncedOffset,
      contentEnd,
      framesBefore: this.#framesBefore,
      ...this.#expected,
    };
  }

  /** Adds a damaged region with the groups and entries whose records can be recognised in it. */
  async #note(reader: SegmentReader, from: number, to: number, problem?: string): Promise<void> {
    const found = await reader.frame(from);
    const reason =
      problem ?? (typeof found === "string" ? found : "frames are missing before this position");
    const groups = new Set<number>();
    for (let at = from; at < to; at += SALVAGE_BYTES) {
      // Each piece overlaps the previous one, so that a header on the boundary is found in the
      // later piece.
      const begin = Math.max(from, at - RECORD_HEADER_BYTES + 8);
      const bytes = await reader.bytes(begin, Math.min(at + SALVAGE_BYTES, to) - begin);
      for (const header of salvageRecordHeaders(bytes, reader.header.salt)) {
        groups.add(header.group);
        const { group, index: first, count } = header;
        if (count > 0) this.#lost.push({ group, first, last: first + count - 1 });
      }
    }
    const sorted = [...groups].sort((a, b) => a - b);
    this.#regions.push({ ...region(reader.number, from, to - from, reason), groups: sorted });
  }

  #missing(start: number, broken: readonly DamagedRegion[]): DamagedRegion[] {
    const present = new Set([
      ...this.#readers.map(({ number }) => number),
      ...broken.map(({ segment }) => segment),
    ]);
    const last = Math.max(start, ...present);
    const missing: DamagedRegion[] = [];
    for (let segment = start; segment <= last; segment += 1) {
      if (present.has(segment)) continue;
      missing.push(region(segment, 0, 0, "the file is missing"));
    }
    return missing;
  }
}
