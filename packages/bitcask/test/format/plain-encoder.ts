/** A plain encoder of records, against which tests check the store's fast one and its readers. */
import { crc32 } from "node:zlib";
import {
  ENCRYPTED,
  EXPIRY_BYTES,
  HAS_EXPIRY,
  MAX_UINT32,
  NONCE_BYTES,
  RECORD_HEADER_BYTES,
  type RecordContent,
  SEAL_BYTES,
  TAG_BYTES,
  TOMBSTONE,
  writeUint64,
} from "../../src/files/format/record-format.js";

export function recordBytes(content: RecordContent, flags: number): number {
  const extra = (content.expiresAt === 0 ? 0 : EXPIRY_BYTES) + (flags & ENCRYPTED ? SEAL_BYTES : 0);
  return RECORD_HEADER_BYTES + extra + content.key.length + (content.value?.length ?? 0);
}

/**
 * Writes all of a record but sequence, unsynced distance and CRC, which {@link sealRecord} adds.
 * @param given BATCH_PART, BATCH_END, CONTROL, COMPRESSED, ENCRYPTED, as they apply
 * @returns the offset just behind the record
 */
export function writeRecord(
  into: Buffer,
  at: number,
  content: RecordContent,
  given: number,
): number {
  const { key, value, expiresAt } = content;
  let flags = given;
  if (value === undefined) flags |= TOMBSTONE;
  if (expiresAt !== 0) flags |= HAS_EXPIRY;
  into.writeUInt32LE((key.length * 256 + flags) >>> 0, at + 4);
  into.writeUInt32LE(value === undefined ? 0 : value.length, at + 8);
  let end = at + RECORD_HEADER_BYTES;
  if (expiresAt !== 0) {
    writeUint64(into, expiresAt, end);
    end += EXPIRY_BYTES;
  }
  if (flags & ENCRYPTED) end += NONCE_BYTES;
  into.set(key, end);
  end += key.length;
  if (value !== undefined) {
    into.set(value, end);
    end += value.length;
  }
  return flags & ENCRYPTED ? end + TAG_BYTES : end;
}

export function sealRecord(
  buffer: Buffer,
  at: number,
  end: number,
  seal: {
    readonly sequence: number;
    readonly unsyncedBytes: number;
    readonly salt: number;
    /** Required when the record has ENCRYPTED. */
    readonly cipher?:
      | { seal(bytes: Buffer, at: number, end: number, flags: number): void }
      | undefined;
  },
): void {
  buffer.writeUInt32LE(Math.min(seal.unsyncedBytes, MAX_UINT32), at + 12);
  writeUint64(buffer, seal.sequence, at + 16);
  seal.cipher?.seal(buffer, at, end, buffer.readUInt8(at + 4));
  buffer.writeUInt32LE(crc32(buffer.subarray(at + 4, end), seal.salt), at);
}
