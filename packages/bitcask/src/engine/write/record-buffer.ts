/**
 * A growing buffer of consecutive encoded records, in the format of `record-format.ts`.
 *
 * `append` encodes a record when its write is called. `seal` adds the sequence number and checksum
 * just before it goes to disk, when its file is known. Neither allocates an object for each record.
 */

import type { DataFile } from "../../files/data-file.js";
import { ByteView } from "../../files/format/byte-view.js";
import { crc32Of } from "../../files/format/crc32.js";
import {
  COMPRESSED,
  decodeRecordHeader,
  ENCRYPTED,
  EXPIRY_BYTES,
  HAS_EXPIRY,
  MAX_UINT32,
  NONCE_BYTES,
  RECORD_HEADER_BYTES,
  type RecordHeader,
  SEAL_BYTES,
  TAG_BYTES,
  TOMBSTONE,
} from "../../files/format/record-format.js";
import { checkText, toBytes } from "../../model/bytes.js";
import type { ValuePacker } from "../../model/compression/value-packer.js";
import type { RecordEncoding } from "../../model/options.js";
import type { QueuedRecord } from "./write-backlog.js";

const TWO_32 = 2 ** 32;
/** Longer strings go to the native encoder, which is fast but has a high cost per call. */
const SHORT_STRING = 32;
/** Up to this size, a loop copies bytes faster than making a view to copy from. */
const LOOPED_BYTES = 48;

export class RecordBuffer {
  #memory: ByteView;
  /** The encrypted records, at the same offsets that they have in `#memory`. */
  #ciphertext: ByteView | undefined;
  readonly #packer: ValuePacker | undefined;
  readonly #isEncrypted: boolean;
  readonly #firstBytes: number;
  readonly #doublesUpTo: number;
  /** Bytes encoded so far. */
  length = 0;

  /** @param doublesUpTo beyond this size, the memory grows by a quarter instead of doubling */
  constructor(firstBytes: number, doublesUpTo: number, encoding: RecordEncoding) {
    this.#packer = encoding.packer;
    this.#isEncrypted = encoding.isEncrypted;
    this.#memory = ByteView.allocate(firstBytes);
    this.#firstBytes = firstBytes;
    this.#doublesUpTo = doublesUpTo;
  }

  /** The memory, which the next {@link RecordBuffer.append} may replace. */
  get bytes(): Buffer {
    return this.#memory.bytes;
  }

  /**
   * Appends a record. `seal` adds its sequence number, unsynced distance and checksum later.
   * @param value `undefined` for a tombstone
   * @param given 0, BATCH_PART, BATCH_END, CONTROL, or COMPRESSED for a value that is packed already
   * @throws BitcaskError `BITCASK_INVALID_STRING`; the buffer is then as it was
   */
  append(
    key: Uint8Array | string,
    value: Uint8Array | string | undefined,
    expiresAt: number,
    given: number,
  ): void {
    const packer = value === undefined ? undefined : this.#packer;
    const bytes = packer && toBytes(value as Uint8Array | string, "value");
    const packed = bytes && packer?.pack(bytes);
    const stored = packed ?? bytes ?? value;
    this.#reserve(
      RECORD_HEADER_BYTES +
        EXPIRY_BYTES +
        SEAL_BYTES +
        maxEncodedBytes(key) +
        maxEncodedBytes(stored),
    );
    const { view } = this.#memory;
    const at = this.length;
    let keyStart = at + RECORD_HEADER_BYTES + (expiresAt === 0 ? 0 : EXPIRY_BYTES);
    if (this.#isEncrypted) keyStart += NONCE_BYTES;
    const valueStart = this.#put(key, keyStart, "key");
    const end = stored === undefined ? valueStart : this.#put(stored, valueStart, "value");
    let flags = given;
    if (value === undefined) flags |= TOMBSTONE;
    if (packed !== undefined) flags |= COMPRESSED;
    if (this.#isEncrypted) flags |= ENCRYPTED;
    if (expiresAt !== 0) {
      flags |= HAS_EXPIRY;
      view.setUint32(at + 24, expiresAt, true);
      view.setUint32(at + 28, expiresAt / TWO_32, true);
    }
    view.setUint32(at + 4, (valueStart - keyStart) * 256 + flags, true);
    view.setUint32(at + 8, end - valueStart, true);
    this.length = this.#isEncrypted ? end + TAG_BYTES : end;
  }

  /**
   * Adds sequence numbers and checksums to the records in `[from, to)`, which will be written
   * together.
   * @param file the target file's salt, and how much of it is written and durable
   * @returns the number of records
   */
  seal(from: number, to: number, firstSequence: number, file: SealedFor): number {
    const { view } = this.#memory;
    const { salt } = file;
    const unsynced = file.size - file.durableSize;
    let sequence = firstSequence;
    for (let at = from; at < to;) {
      const end = at + this.#recordSizeAt(at);
      const distance = unsynced + (at - from);
      view.setUint32(at + 12, Math.min(distance, MAX_UINT32), true);
      view.setUint32(at + 16, sequence, true);
      view.setUint32(at + 20, sequence / TWO_32, true);
      if (this.#isEncrypted) this.#encrypt(file, at, end);
      else view.setUint32(at, crc32Of(this.#memory, at + 4, end, salt), true);
      sequence += 1;
      at = end;
    }
    return sequence - firstSequence;
  }

  /** The bytes to write for the sealed records in `[from, to)`. */
  sealed(from: number, to: number): Buffer {
    const source = this.#isEncrypted ? this.#ciphertext : this.#memory;
    if (source === undefined) throw new Error("assertion: the records have not been sealed");
    return source.bytes.subarray(from, to);
  }

  /** A view of some of the bytes. It is made faster than a `subarray` of a `Buffer`. */
  viewOf(from: number, size: number): Uint8Array {
    return new Uint8Array(this.#memory.buffer, this.#memory.byteOffset + from, size);
  }

  copyOf(from: number, size: number): Uint8Array {
    if (size > LOOPED_BYTES) return new Uint8Array(this.viewOf(from, size));
    const { bytes } = this.#memory;
    const copy = new Uint8Array(size);
    for (let at = 0; at < size; at++) copy[at] = bytes[from + at] as number;
    return copy;
  }

  /** Decodes the header of the sealed record at `at`. */
  readHeader(at: number, out: RecordHeader): void {
    decodeRecordHeader(this.#memory, at, out);
  }

  /** Removes all records, and frees the memory if it has grown beyond `keepBytes`. */
  clear(keepBytes: number): void {
    this.length = 0;
    if (this.#memory.bytes.length > keepBytes) this.#memory = ByteView.allocate(this.#firstBytes);
    if (this.#ciphertext && this.#ciphertext.bytes.length > keepBytes) this.#ciphertext = undefined;
  }

  /** Encrypts a copy, because the keydir is filled from the plain records. */
  #encrypt({ cipher, salt }: SealedFor, at: number, end: number): void {
    if (cipher === undefined) throw new Error("assertion: encrypted records in a plain file");
    const { bytes } = this.#memory;
    if (this.#ciphertext === undefined || this.#ciphertext.bytes.length < bytes.length) {
      const grown = ByteView.allocate(bytes.length);
      // Records that were sealed earlier may not have been written yet.
      this.#ciphertext?.bytes.copy(grown.bytes, 0, 0, at);
      this.#ciphertext = grown;
    }
    const target = this.#ciphertext;
    bytes.copy(target.bytes, at, at, end);
    cipher.seal(target.bytes, at, end, bytes.readUInt8(at + 4));
    target.view.setUint32(at, crc32Of(target, at + 4, end, salt), true);
  }

  #recordSizeAt(at: number): number {
    const { view } = this.#memory;
    const word = view.getUint32(at + 4, true);
    const expiry = word & HAS_EXPIRY ? EXPIRY_BYTES : 0;
    const extra = word & ENCRYPTED ? expiry + SEAL_BYTES : expiry;
    return RECORD_HEADER_BYTES + extra + (word >>> 8) + view.getUint32(at + 8, true);
  }

  /** Copies a key or value into the buffer, and returns the offset of its end. */
  #put(input: Uint8Array | string, at: number, what: string): number {
    const { bytes } = this.#memory;
    if (typeof input !== "string") {
      bytes.set(input, at);
      return at + input.length;
    }
    if (input.length <= SHORT_STRING) {
      let seen = 0;
      for (let index = 0; index < input.length; index++) {
        const code = input.charCodeAt(index);
        seen |= code;
        bytes[at + index] = code;
      }
      if (seen < 0x80) return at + input.length;
    }
    checkText(input, what);
    return at + bytes.write(input, at, maxEncodedBytes(input));
  }

  #reserve(bytes: number): void {
    const needed = this.length + bytes;
    const { bytes: old } = this.#memory;
    if (needed <= old.length) return;
    const wanted = Math.max(Math.min(old.length * 2, this.#doublesUpTo), old.length * 1.25);
    const size = Math.max(needed, Math.ceil(wanted));
    this.#memory = ByteView.allocate(size);
    old.copy(this.#memory.bytes, 0, 0, this.length);
  }
}

/** The data file that records will be appended to. */
export type SealedFor = Pick<DataFile, "salt" | "size" | "durableSize" | "cipher">;

/** An upper bound of the encoded size, since a UTF-16 unit takes three bytes at most. */
export function maxEncodedBytes(input: Uint8Array | string | undefined): number {
  if (input === undefined) return 0;
  return typeof input === "string" ? input.length * 3 : input.length;
}

/** The size on disk of these records without compression or encryption. */
export function plainBytes(records: readonly QueuedRecord[]): number {
  let bytes = 0;
  for (const { key, value, expiresAt } of records) {
    bytes += RECORD_HEADER_BYTES + (expiresAt === 0 ? 0 : EXPIRY_BYTES) + byteLength(key);
    if (value !== undefined) bytes += byteLength(value);
  }
  return bytes;
}

function byteLength(input: Uint8Array | string): number {
  return typeof input === "string" ? Buffer.byteLength(input) : input.length;
}
