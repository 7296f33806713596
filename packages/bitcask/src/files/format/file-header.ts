/**
 * The layout that all 64-byte file headers share: magic at offset 0, version at 8, flags at 10 and
 * CRC at 60.
 */
import { crc32 } from "node:zlib";

/** Completes a header whose own fields have been written. */
export function sealHeader(bytes: Buffer, magic: Buffer, version: number): Buffer {
  magic.copy(bytes);
  bytes.writeUInt16LE(version, 8);
  bytes.writeUInt32LE(crc32(bytes.subarray(0, 60)), 60);
  return bytes;
}

/**
 * Validates a header. Returns the reason if it is invalid, with `what` as the name of the expected
 * kind of file.
 */
export function fileHeaderFault(
  bytes: Buffer,
  magic: Buffer,
  what: string,
  versions: readonly number[],
): string | undefined {
  if (bytes.length < 64) return "header is truncated";
  if (!bytes.subarray(0, 8).equals(magic)) return `not ${what}`;
  if (bytes.readUInt32LE(60) !== crc32(bytes.subarray(0, 60))) return "header checksum mismatch";
  if (!versions.includes(bytes.readUInt16LE(8))) return "unsupported format version";
  return bytes.readUInt16LE(10) === 0 ? undefined : "unknown flags";
}
