/**
 * Finds the two things needed to read a data file: the *salt* (the initial value of its checksums)
 * and, if it is encrypted, its cipher. Both normally come from the header. If that is damaged, they
 * are recovered from the hint file, the records and the available keys.
 */

import { crc32 } from "node:zlib";
import type { FileHandle } from "@titan/platform";
import type { DirectoryContext } from "../../engine/open/directory.js";
import { hintFileName } from "../../files/data-file.js";
import type { FileCipher } from "../../files/encryption/file-cipher.js";
import type { KeyRing } from "../../files/encryption/key-ring.js";
import { decodeSealedHeader } from "../../files/encryption/sealed-file.js";
import { DATA_HEADER_BYTES } from "../../files/format/data-file-header.js";
import { decodeHintHeader, HINT_HEADER_BYTES } from "../../files/format/hint-format.js";
import {
  ENCRYPTED,
  hasValidCrc,
  headerFault,
  RECORD_HEADER_BYTES,
  readRecordHeader,
} from "../../files/format/record-format.js";
import { findNextRecord } from "../../files/record-scanner.js";
import { readHead } from "../../files/unreadable-blocks.js";
import type { MemberFile } from "./store-survey.js";

export interface FileSecrets {
  /**
   * `undefined` if the header is damaged and the salt cannot be recovered. The file is then
   * unreadable.
   */
  readonly salt: number | undefined;
  /** `undefined`: the file is not encrypted, or nothing can be read. */
  readonly cipher: FileCipher | undefined;
}

/** Larger records are not read to find a salt. */
const MAX_RECORD_BYTES = 64 * 1024 * 1024;
/** Where a data file's header keeps the salt. */
const SALT_OFFSET = 32;
const NOTHING: FileSecrets = { salt: undefined, cipher: undefined };

/** @throws BitcaskError `BITCASK_ENCRYPTION_KEY_MISSING`, `BITCASK_ENCRYPTION_KEY_WRONG` */
export async function secretsOf(
  context: DirectoryContext,
  handle: FileHandle,
  { id, path, size, header }: MemberFile,
  storeId: string,
  keys: KeyRing,
): Promise<FileSecrets> {
  if (header !== undefined) {
    return { salt: header.salt, cipher: await keys.cipherOf(header, path) };
  }
  const hint = await readHintHead(context, id);
  if (hint?.keyId !== undefined) await keys.load(hint.keyId, path);
  const salt = hint?.salt ?? (await recoverSalt(handle, size));
  if (salt === undefined) return NOTHING;
  const first = await findNextRecord({ handle, salt, path }, DATA_HEADER_BYTES, size);
  const record = await readRecord(handle, first, size - first);
  if (record === undefined) return { salt, cipher: undefined };
  const found = readRecordHeader(record);
  if (!(found.flags & ENCRYPTED)) return { salt, cipher: undefined };
  const cipher = keys
    .candidates({ fileId: id, storeId, salt })
    .find((candidate) => candidate.open(record, 0, found) !== undefined);
  return cipher === undefined ? NOTHING : { salt, cipher };
}

/** The salt and key id in the header of the file's hint, which can be read without a key. */
async function readHintHead(
  { fileSystem, directory }: DirectoryContext,
  fileId: number,
): Promise<{ readonly salt: number; readonly keyId?: number } | undefined> {
  const path = fileSystem.join(directory, hintFileName(fileId));
  const bytes = await readHead(fileSystem, path, HINT_HEADER_BYTES);
  if (bytes === undefined) return undefined;
  const plain = decodeHintHeader(bytes);
  const about = typeof plain === "string" ? decodeSealedHeader(bytes) : plain;
  return typeof about !== "string" && about.fileId === fileId ? about : undefined;
}

/**
 * Recovers the salt of a file whose header is damaged. A CRC is linear in its initial value, so the
 * first record determines the only salt that makes its checksum valid. The second record must
 * confirm that salt.
 * @returns `undefined` if no salt can be confirmed
 */
async function recoverSalt(handle: FileHandle, fileBytes: number): Promise<number | undefined> {
  const recordAt = (at: number) =>
    readRecord(handle, at, Math.min(fileBytes - at, MAX_RECORD_BYTES));
  const first = await recordAt(DATA_HEADER_BYTES);
  if (first === undefined) return undefined;
  const head = Buffer.alloc(DATA_HEADER_BYTES);
  await handle.read(head, 0);
  const written = head.readUInt32LE(SALT_OFFSET);
  if (isSound(first, written)) return written;
  const solved = solveSalt(first);
  const second = await recordAt(DATA_HEADER_BYTES + first.length);
  const isConfirmed = solved !== undefined && second !== undefined && isSound(second, solved);
  return isConfirmed ? solved : undefined;
}

/** Reads the record at `position`, if its header is plausible for `available` bytes. */
async function readRecord(
  handle: FileHandle,
  position: number,
  available: number,
): Promise<Buffer | undefined> {
  if (available < RECORD_HEADER_BYTES) return undefined;
  const head = Buffer.alloc(RECORD_HEADER_BYTES);
  await handle.read(head, position);
  const header = readRecordHeader(head);
  if (headerFault(header, available) !== undefined) return undefined;
  const record = Buffer.alloc(header.recordSize);
  await handle.read(record, position);
  return record;
}

function isSound(record: Buffer, salt: number): boolean {
  const header = readRecordHeader(record);
  return header.recordSize === record.length && hasValidCrc(record, 0, header, salt);
}

/**
 * Finds the initial value that yields the CRC stored in `record`, by solving 32 linear equations
 * over GF(2).
 */
function solveSalt(record: Buffer): number | undefined {
  const body = record.subarray(4);
  const plain = crc32(body, 0);
  // In each row, flipping the `bits` of the salt flips the `effect` bits of the CRC.
  const rows = Array.from({ length: 32 }, (_, bit) => ({
    effect: (crc32(body, 2 ** bit) ^ plain) >>> 0,
    bits: 2 ** bit,
  }));
  let wanted = (record.readUInt32LE(0) ^ plain) >>> 0;
  let salt = 0;
  for (let column = 0; column < 32; column += 1) {
    const mask = 2 ** column;
    const index = rows.findIndex(({ effect }) => (effect & mask) >>> 0 !== 0);
    if (index < 0) return undefined;
    const [pivot] = rows.splice(index, 1);
    if (pivot === undefined) return undefined;
    for (const row of rows) {
      if ((row.effect & mask) >>> 0 === 0) continue;
      row.effect = (row.effect ^ pivot.effect) >>> 0;
      row.bits = (row.bits ^ pivot.bits) >>> 0;
    }
    if ((wanted & mask) >>> 0 !== 0) {
      wanted = (wanted ^ pivot.effect) >>> 0;
      salt = (salt ^ pivot.bits) >>> 0;
    }
  }
  return salt;
}
