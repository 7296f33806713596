/**
 * One record of a data file, format version 1. Little-endian.
 *
 * ```
 *  0  u32  CRC-32 of bytes 4 to the end of the record, begun with the file's salt
 *  4  u8   flags
 *  5  u24  key size
 *  8  u32  value size
 * 12  u32  unsynced distance
 * 16  u64  sequence number, 1 to 2^53 - 1
 * 24  u64  expiry, ms since the Unix epoch; only with HAS_EXPIRY
 *  .  12 B nonce; only with ENCRYPTED
 *  .  key, value; with ENCRYPTED one ciphertext
 *  .  16 B tag; only with ENCRYPTED
 * ```
 * With COMPRESSED the value is described in `model/compression/value-packer.ts`; encryption, in
 * `encryption/file-cipher.ts`. The CRC is of the bytes as they lie on disk, so that damage is found
 * without a key.
 *
 * *Unsynced distance*: how many bytes before this record were not known to be on stable storage
 * when it was written, at most 2^32 - 1. It lets recovery tell corruption from a torn tail: damage
 * further back than a later record's distance hit bytes that had been synced.
 *
 * A batch is a run of records with consecutive sequence numbers in one file: all but the last carry
 * BATCH_PART, the last BATCH_END. A run without its end never happened.
 *
 * A control record has CONTROL, no key, and a value that starts with its kind.
 */
import { crc32 } from "node:zlib";
import { COMPRESSED_PREFIX_BYTES } from "../../model/compression/value-packer.js";
import { ByteView } from "./byte-view.js";

export const RECORD_HEADER_BYTES = 24;
export const EXPIRY_BYTES = 8;
export const NONCE_BYTES = 12;
export const TAG_BYTES = 16;
/** What encryption adds to a record. */
export const SEAL_BYTES = NONCE_BYTES + TAG_BYTES;
export const MAX_UINT32 = 0xffff_ffff;

/** The key is deleted; there is no value. */
export const TOMBSTONE = 1;
export const HAS_EXPIRY = 2;
/** More records of the same batch follow. */
export const BATCH_PART = 4;
/** The last record of a batch of two or more. */
export const BATCH_END = 8;
export const COMPRESSED = 16;
/** Key and value are encrypted. It is set if and only if the file's header names a key. */
export const ENCRYPTED = 32;
export const CONTROL = 64;
/** Always zero in version 1. */
export const RESERVED_FLAG = 128;

/** Control kind 1: this byte is followed by a u64, the time floor; see `store-time.ts`. */
export const CONTROL_TIME_FLOOR = 1;
export const TIME_FLOOR_BYTES = 9;

/** A decoded header; reused by readers so that decoding allocates nothing. */
export interface RecordHeader {
  crc: number;
  flags: number;
  keySize: number;
  valueSize: number;
  unsyncedBytes: number;
  sequence: number;
  /** 0 without HAS_EXPIRY. Valid only if the buffer reached that far. */
  expiresAt: number;
  /** Where the key begins, from the start of the record. */
  keyStart: number;
  /** Size of the whole record. */
  recordSize: number;
}

export function createRecordHeader(): RecordHeader {
  return {
    crc: 0,
    flags: 0,
    keySize: 0,
    valueSize: 0,
    unsyncedBytes: 0,
    sequence: 0,
    expiresAt: 0,
    keyStart: 0,
    recordSize: 0,
  };
}

/** A record to store: a tombstone if `value` is `undefined`. An `expiresAt` of 0 is never. */
export interface RecordContent {
  readonly key: Uint8Array;
  readonly value: Uint8Array | undefined;
  readonly expiresAt: number;
}

/** As {@link decodeRecordHeader}, for single records: it makes a view of `buffer` for each call. */
export function readRecordHeader(buffer: Buffer, at = 0, out = createRecordHeader()): RecordHeader {
  decodeRecordHeader(new ByteView(buffer), at, out);
  return out;
}

/**
 * Decodes the header at `at` without checking it; see {@link headerFault}. At least
 * {@link RECORD_HEADER_BYTES} must be there; `expiresAt` is read only if its bytes are.
 */
export function decodeRecordHeader(source: ByteView, at: number, out: RecordHeader): void {
  const { view } = source;
  const word = view.getUint32(at + 4, true);
  out.crc = view.getUint32(at, true);
  out.flags = word & 0xff;
  out.keySize = word >>> 8;
  out.valueSize = view.getUint32(at + 8, true);
  out.unsyncedBytes = view.getUint32(at + 12, true);
  out.sequence = view.getUint32(at + 20, true) * 2 ** 32 + view.getUint32(at + 16, true);
  out.keyStart = RECORD_HEADER_BYTES;
  out.expiresAt = 0;
  if (out.flags & HAS_EXPIRY) {
    out.keyStart += EXPIRY_BYTES;
    if (at + out.keyStart <= view.byteLength) {
      out.expiresAt = view.getUint32(at + 28, true) * 2 ** 32 + view.getUint32(at + 24, true);
    }
  }
  out.recordSize = out.keyStart + out.keySize + out.valueSize;
  if (out.flags & ENCRYPTED) {
    out.keyStart += NONCE_BYTES;
    out.recordSize += SEAL_BYTES;
  }
}

/** The key of the record at `at`, in the same memory. */
export function keyOf(header: Readonly<RecordHeader>, buffer: Buffer, at: number): Buffer {
  return buffer.subarray(at + header.keyStart, at + header.keyStart + header.keySize);
}

/** The value of the record at `at`, in the same memory and perhaps compressed. */
export function storedValueOf(header: Readonly<RecordHeader>, buffer: Buffer, at: number): Buffer {
  const start = at + header.keyStart + header.keySize;
  return buffer.subarray(start, start + header.valueSize);
}

/** The expiry of the record at `at`, or its time floor if it is a control record. */
export function expiryOrFloor(header: Readonly<RecordHeader>, buffer: Buffer, at: number): number {
  return header.flags & CONTROL ? readUint64(buffer, at + header.keyStart + 1) : header.expiresAt;
}

/** The value of a control record with this time floor. */
export function encodeTimeFloor(floor: number): Uint8Array {
  const value = Buffer.alloc(TIME_FLOOR_BYTES);
  value[0] = CONTROL_TIME_FLOOR;
  writeUint64(value, floor, 1);
  return value;
}

/** Larger than any record that options allow, with room for what a codec may add. */
const MAX_RECORD_BYTES = 1024 * 1024 * 1024 + 1024 * 1024;

/**
 * The offset below which the file had been synced when the record at `position` was written; 0 if
 * its unsynced distance is the maximum, and so may have been larger.
 */
export function syncedBefore(header: Readonly<RecordHeader>, position: number): number {
  const { unsyncedBytes } = header;
  return unsyncedBytes === MAX_UINT32 ? 0 : position - unsyncedBytes;
}

/**
 * Returns the reason why a header is invalid, if it is. `available` is the number of bytes up to
 * the end of the file.
 */
export function headerFault(header: RecordHeader, available: number): string | undefined {
  const { flags, keySize, valueSize, sequence } = header;
  if (flags & RESERVED_FLAG) return "reserved flag is set";
  if (flags & CONTROL) {
    const isPlain = (flags & ~ENCRYPTED) === CONTROL;
    if (keySize !== 0 || valueSize === 0 || !isPlain) return "malformed control record";
  } else if (keySize === 0) {
    return "empty key";
  }
  if (flags & TOMBSTONE && (valueSize !== 0 || flags & (HAS_EXPIRY | COMPRESSED))) {
    return "tombstone with a value";
  }
  if (flags & COMPRESSED && valueSize <= COMPRESSED_PREFIX_BYTES)
    return "compressed value too short";
  if (flags & BATCH_PART && flags & BATCH_END) return "contradictory batch flags";
  if (!(sequence >= 1 && sequence <= Number.MAX_SAFE_INTEGER)) return "invalid sequence number";
  // Checked even if the file is that large: garbage must not make a reader allocate gigabytes.
  if (header.recordSize > MAX_RECORD_BYTES) return "record exceeds the maximum size";
  if (header.recordSize > available) return "record runs past the end of the file";
  return undefined;
}

/** Whether the record's CRC fits; all of `header.recordSize` bytes must be in `buffer`. */
export function hasValidCrc(
  buffer: Uint8Array,
  at: number,
  header: RecordHeader,
  salt: number,
): boolean {
  return crc32(buffer.subarray(at + 4, at + header.recordSize), salt) === header.crc;
}

/** Writes a safe integer as a u64. */
export function writeUint64(buffer: Buffer, value: number, at: number): void {
  buffer.writeUInt32LE(value >>> 0, at);
  buffer.writeUInt32LE(Math.floor(value / 2 ** 32), at + 4);
}

/** Reads a u64. A result above 2^53 - 1 is inexact, and callers treat it as damage. */
export function readUint64(buffer: Buffer, at: number): number {
  return buffer.readUInt32LE(at + 4) * 2 ** 32 + buffer.readUInt32LE(at);
}
