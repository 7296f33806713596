/**
 * A frame: one batch of records, written at once, whole or absent after a crash.
 *
 *     header   0  4  magic "TRFB"
 *              4  4  bytes of the body, a multiple of 8
 *              8  8  sequence number: one more than the frame before, also across segments
 *             16  4  number of the oldest segment that the log still needs
 *             20  4  bytes before this frame, in this file, that were not known to be durable
 *             24  4  commit digest of the frame before; 0 for the very first
 *             28  4  number of frames before this one in this segment
 *             32  4  zero
 *             36  4  CRC-32 of bytes 0 to 35, seeded with the segment's salt
 *     body    40     records, see `record.ts`
 *     commit   0  4  magic "TRFC"
 *              4  4  commit digest: the header's CRC and those of all records' headers, folded
 *
 * A record's header holds the digest of its payload, so the commit digest vouches for every byte but
 * the padding, and each byte is summed once.
 */

import { writeU32 } from "@titan/platform";
import { alignUp, checksum, foldChecksum, readU64, writeU64 } from "./byte-layout.js";
import {
  decodeRecord,
  decodeRecordHeader,
  encodeRecord,
  RECORD_HEADER_BYTES,
  type RecordHeader,
  recordBytes,
  type WalRecord,
} from "./record.js";

export const FRAME_HEADER_BYTES = 40;
const COMMIT_BYTES = 8;
export const FRAME_OVERHEAD_BYTES = FRAME_HEADER_BYTES + COMMIT_BYTES;
export const FRAME_MAGIC = Buffer.from("TRFB", "latin1");

const FRAME_MAGIC_WORD = FRAME_MAGIC.readUInt32LE(0);
const COMMIT_MAGIC_WORD = Buffer.from("TRFC", "latin1").readUInt32LE(0);
const CRC_AT = 36;

export interface FrameHeader {
  readonly bodyBytes: number;
  readonly sequence: number;
  readonly firstSegment: number;
  readonly unsyncedBytes: number;
  readonly previousDigest: number;
  readonly framesBefore: number;
}

/** A record and its offset from the start of the frame. */
export interface FramedRecord {
  readonly record: WalRecord;
  readonly offset: number;
}

export function frameBytes(records: readonly WalRecord[]): number {
  let bytes = FRAME_OVERHEAD_BYTES;
  for (const record of records) bytes += recordBytes(record);
  return bytes;
}

/** A frame's records, and the commit digest, which the next frame has to name. */
export interface FrameContent {
  readonly records: readonly FramedRecord[];
  readonly digest: number;
}

/** Writes a frame at `at`, into `frameBytes(records)` bytes that are zero. */
export function encodeFrame(
  buffer: Buffer,
  at: number,
  records: readonly WalRecord[],
  header: FrameHeader & { readonly salt: number },
): FrameContent {
  writeU32(buffer, FRAME_MAGIC_WORD, at);
  writeU32(buffer, header.bodyBytes, at + 4);
  writeU64(buffer, header.sequence, at + 8);
  writeU32(buffer, header.firstSegment, at + 16);
  writeU32(buffer, header.unsyncedBytes, at + 20);
  writeU32(buffer, header.previousDigest, at + 24);
  writeU32(buffer, header.framesBefore, at + 28);
  const crc = checksum(buffer, at, at + CRC_AT, header.salt);
  writeU32(buffer, crc, at + CRC_AT);
  let digest = foldChecksum(0, crc);
  let position = at + FRAME_HEADER_BYTES;
  const framed: FramedRecord[] = [];
  for (const record of records) {
    framed.push({ record, offset: position - at });
    digest = foldChecksum(digest, encodeRecord(buffer, record, position, header.salt));
    position += recordBytes(record);
  }
  writeU32(buffer, COMMIT_MAGIC_WORD, position);
  writeU32(buffer, digest, position + 4);
  return { records: framed, digest };
}

/** The header at the start of `buffer`, or `undefined` when it is not intact. */
export function decodeFrameHeader(buffer: Buffer, salt: number): FrameHeader | undefined {
  if (buffer.length < FRAME_HEADER_BYTES) return undefined;
  if (buffer.readUInt32LE(0) !== FRAME_MAGIC_WORD) return undefined;
  if (buffer.readUInt32LE(CRC_AT) !== checksum(buffer, 0, CRC_AT, salt)) return undefined;
  return {
    bodyBytes: buffer.readUInt32LE(4),
    sequence: readU64(buffer, 8),
    firstSegment: buffer.readUInt32LE(16),
    unsyncedBytes: buffer.readUInt32LE(20),
    previousDigest: buffer.readUInt32LE(24),
    framesBefore: buffer.readUInt32LE(28),
  };
}

/** Decodes a frame and verifies every checksum. @returns a string that says why when it is bad */
export function decodeFrame(frame: Buffer, salt: number): FrameContent | string {
  const end = frame.length - COMMIT_BYTES;
  const records: FramedRecord[] = [];
  let digest = foldChecksum(0, frame.readUInt32LE(CRC_AT));
  let position = FRAME_HEADER_BYTES;
  while (position < end) {
    const header = decodeRecordHeader(frame, position, salt);
    if (header === undefined) return "record header checksum";
    const next = position + RECORD_HEADER_BYTES + alignUp(header.payloadBytes);
    if (next > end) return "record past the end of its frame";
    const record = decodeRecord(frame, header, position);
    if (record === undefined) return "record payload checksum";
    records.push({ record, offset: position });
    digest = foldChecksum(digest, header.crc);
    position = next;
  }
  const isCommitted =
    frame.readUInt32LE(end) === COMMIT_MAGIC_WORD && frame.readUInt32LE(end + 4) === digest;
  return isCommitted ? { records, digest } : "commit digest";
}

/** Finds the intact record headers in damaged bytes; their payloads may be bad. */
export function* salvageRecordHeaders(bytes: Buffer, salt: number): Generator<RecordHeader> {
  for (let at = 0; at + RECORD_HEADER_BYTES <= bytes.length;) {
    const header = decodeRecordHeader(bytes, at, salt);
    if (header !== undefined) yield header;
    const isWhole = header !== undefined && at + header.payloadBytes <= bytes.length;
    at += isWhole ? RECORD_HEADER_BYTES + alignUp(header.payloadBytes) : 8;
  }
}
