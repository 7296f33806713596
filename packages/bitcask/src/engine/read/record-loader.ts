/** Reads a record from its data file, checks it, and decrypts and decompresses its value. */

import type { DataFile } from "../../files/data-file.js";
import type { FileSet } from "../../files/file-set.js";
import { ByteView } from "../../files/format/byte-view.js";
import { crc32Of } from "../../files/format/crc32.js";
import {
  COMPRESSED,
  createRecordHeader,
  decodeRecordHeader,
  ENCRYPTED,
  headerFault,
  TOMBSTONE,
} from "../../files/format/record-format.js";
import type { Location } from "../../index/key-index.js";
import { isKeyAt, toBytes } from "../../model/bytes.js";
import type { ValueUnpacker } from "../../model/compression/value-packer.js";
import type { Key } from "../../model/entries.js";
import { BitcaskError } from "../../model/errors.js";
import { toBitcaskError } from "../../model/system/io-errors.js";
import type { StoreParts } from "../store-parts.js";
import { ReadAhead, type ScanProgress } from "./read-ahead.js";
import { MAX_SLAB_RECORD_BYTES, type ReadSlab } from "./read-slab.js";

/** A value as text, or as bytes if it is large, compressed, encrypted, or may not be valid UTF-8. */
export type TextOrBytes = string | Uint8Array;

/**
 * A scratch buffer for a record that is being decoded to a string. All stores share it, since the read
 * and the decoding are synchronous.
 */
const SCRATCH: ReadBytes = { source: ByteView.allocate(MAX_SLAB_RECORD_BYTES), at: 0, count: 0 };

export class RecordLoader {
  readonly #files: FileSet;
  readonly #unpacker: ValueUnpacker;
  readonly #verifyChecksums: boolean;
  readonly #header = createRecordHeader();
  readonly #slab: ReadSlab;
  readonly #inSlab: ReadBytes;
  #readAhead: ReadAhead | undefined;

  constructor({ files, options }: StoreParts, slab: ReadSlab) {
    this.#files = files;
    this.#unpacker = options.unpacker;
    this.#verifyChecksums = options.verifyChecksums;
    this.#slab = slab;
    this.#inSlab = { source: slab.source, at: 0, count: 0 };
  }

  /**
   * Reads a value, blocking.
   * @param isBorrowed whether the value may lie in shared memory. The caller must then pass it to
   *   {@link RecordLoader.toText} before the next read, and hand out only that result.
   */
  loadSync(
    key: Key,
    location: Readonly<Location>,
    file: DataFile,
    scan: ScanProgress | undefined,
    isBorrowed: boolean,
  ): Uint8Array {
    const { size, position } = location;
    const read = isBorrowed && size <= MAX_SLAB_RECORD_BYTES ? SCRATCH : this.#placeFor(size);
    const handle = this.#files.handleOf(file);
    const ahead = scan && (this.#readAhead ??= new ReadAhead()).find(scan, location, file, handle);
    try {
      if (ahead !== undefined) read.source.bytes.set(ahead, read.at);
      read.count =
        ahead?.length ?? handle.readSync(read.source.bytes, position, read.at, read.at + size);
    } catch (error) {
      throw failedRead(error, key, location, file);
    }
    return this.#valueOf(read, key, location, file);
  }

  /**
   * Decodes a value in the scratch buffer to a string, or copies it out if it may be invalid UTF-8.
   */
  toText(value: Uint8Array): TextOrBytes {
    const { bytes, buffer, byteOffset } = SCRATCH.source;
    if (value.buffer !== buffer) return value;
    const start = value.byteOffset - byteOffset;
    const text = bytes.toString(undefined, start, start + value.length);
    // Invalid UTF-8 turns into this character. The codec's strict decoder has to decide.
    return text.includes("\uFFFD") ? this.#slab.copyOf(value) : text;
  }

  /** Where to read a record of `size` bytes; valid until the next call. */
  #placeFor(size: number): ReadBytes {
    if (size > MAX_SLAB_RECORD_BYTES) return { source: ByteView.allocate(size), at: 0, count: 0 };
    const read = this.#inSlab;
    read.at = this.#slab.claim(size);
    read.source = this.#slab.source;
    return read;
  }

  /** Reads a value in the thread pool. */
  load(key: Key, location: Readonly<Location>, file: DataFile): Promise<Uint8Array> {
    const kept = { ...location };
    // The caller's buffer may change while the read is in progress.
    const sought = typeof key === "string" ? key : Uint8Array.from(key);
    return this.#files.read(file, async (handle) => {
      const source = ByteView.allocate(kept.size);
      const count = await handle.read(source.bytes, kept.position).catch((error: unknown) => {
        throw failedRead(error, sought, kept, file);
      });
      return this.#valueOf({ source, at: 0, count }, sought, kept, file);
    });
  }

  /** Checks a record and returns its value. @throws BitcaskError `BITCASK_CORRUPT` */
  #valueOf(read: ReadBytes, key: Key, location: Readonly<Location>, file: DataFile): Uint8Array {
    const fault = this.#faultOf(read, location, file) ?? this.#decoded(read, key, location, file);
    if (typeof fault !== "string") return fault;
    throw new BitcaskError({
      code: "BITCASK_CORRUPT",
      message:
        `${file.path} is damaged at offset ${location.position}: ${fault}; the value of key ` +
        `${JSON.stringify(Buffer.from(key.slice(0, 64)).toString("latin1"))} is lost`,
      file: file.path,
      offset: location.position,
      key: Uint8Array.from(toBytes(key, "key")),
    });
  }

  /** Decrypts and decompresses a checked record. @returns its value, or why there is none */
  #decoded(
    { source: read, at }: ReadBytes,
    key: Key,
    location: Readonly<Location>,
    file: DataFile,
  ): Uint8Array | string {
    const header = this.#header;
    const { flags, keySize, valueSize } = header;
    let source = read;
    let keyStart = at + header.keyStart;
    if (flags & ENCRYPTED || file.cipher !== undefined) {
      const body = flags & ENCRYPTED ? file.cipher?.open(read.bytes, at, header) : undefined;
      if (body === undefined) return "it was not encrypted with the key of its file";
      source = new ByteView(body);
      keyStart = 0;
    }
    if (!isKeyAt(source.bytes, keyStart, keySize, key))
      return "a different record is at that offset";
    const start = source.byteOffset + keyStart + keySize;
    const value = new Uint8Array(source.buffer, start, valueSize);
    if (!(flags & COMPRESSED)) return value;
    // A program's compressor may keep or return its input.
    const packed = source === SCRATCH.source ? this.#slab.copyOf(value) : value;
    return this.#unpacker.unpack(packed, { file: file.path, offset: location.position });
  }

  #faultOf(
    { source, at, count }: ReadBytes,
    location: Readonly<Location>,
    file: DataFile,
  ): string | undefined {
    const header = this.#header;
    const { size } = location;
    if (count < size) return "the file ends inside the record";
    decodeRecordHeader(source, at, header);
    const fault = headerFault(header, size);
    if (fault !== undefined) return fault;
    if (header.recordSize !== size) return "its size does not match the index";
    if (this.#verifyChecksums && crc32Of(source, at + 4, at + size, file.salt) !== header.crc) {
      return "checksum does not match";
    }
    const isOurs = header.sequence === location.sequence && (header.flags & TOMBSTONE) === 0;
    return isOurs ? undefined : "a different record is at that offset";
  }
}

/** The result of reading a record: `count` bytes at offset `at` of `source`. */
interface ReadBytes {
  source: ByteView;
  at: number;
  count: number;
}

function failedRead(
  error: unknown,
  key: Key,
  { position }: Readonly<Location>,
  file: DataFile,
): BitcaskError {
  return toBitcaskError(error, {
    action: "read",
    file: file.path,
    otherwise: "BITCASK_READ_FAILED",
    offset: position,
    key: Uint8Array.from(toBytes(key, "key")),
  });
}
