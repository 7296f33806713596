// Reads a *hint* file, which lists the keys and locations of one data file's records without their
// values.

import { crc32 } from "node:zlib";
import type { FileHandle } from "@titan/platform";
import type { FileCipher } from "./encryption/file-cipher.js";
import { openContents, type ReadableFile } from "./encryption/sealed-file.js";
import type { DataFileHeader } from "./format/data-file-header.js";
import {
  createHintEntry,
  decodeHintHeader,
  HINT_HEADER_BYTES,
  type HintHeader,
  readHintEntry,
} from "./format/hint-format.js";
import { BLOCK_HEADER_BYTES, packedBytes, unpackBlock } from "./format/hint-packing.js";

const CHUNK_BYTES = 256 * 1024;

/** The data file that a hint must describe. */
interface HintedFile extends Pick<DataFileHeader, "fileId" | "storeId"> {
  /** `undefined` if it is unknown. */
  readonly salt: number | undefined;
  readonly cipher: FileCipher | undefined;
}

/**
 * The fault that {@link HintCursor.open} returns if the hint covers more bytes than the data file
 * has.
 */
export const COVERS_MORE = "covers more than the data file holds";

/** Walks the entries of a hint file in bounded memory. They are in the order of their records. */
export class HintCursor {
  readonly header: HintHeader;
  /** The entry under the cursor; meaningless when {@link HintCursor.isAtEnd}. */
  readonly entry = createHintEntry();
  isAtEnd = false;
  /** Set when the entries do not end where the file does. */
  fault: string | undefined;
  readonly #handle: ReadableFile;
  readonly #size: number;
  #buffer: Buffer = Buffer.alloc(0);
  /** Where the buffer ends in the file. */
  #position = HINT_HEADER_BYTES;
  #count = 0;

  private constructor(handle: ReadableFile, header: HintHeader, size: number) {
    this.#handle = handle;
    this.header = header;
    this.#size = size;
  }

  /**
   * Checks the file's checksums and moves to its first entry. It takes over the handle.
   * @returns a string saying why the hint is of no use; `undefined` when there is none
   */
  static async open(
    file: FileHandle | undefined,
    about: HintedFile,
    dataFileBytes: number,
  ): Promise<HintCursor | string | undefined> {
    if (file === undefined) return undefined;
    let isKeptOpen = false;
    try {
      const handle = await openContents(file, about.cipher);
      if (typeof handle === "string") return handle;
      const size = await handle.size();
      const bytes = Buffer.alloc(Math.min(HINT_HEADER_BYTES, size));
      await handle.read(bytes, 0);
      const header = decodeHintHeader(bytes);
      if (typeof header === "string") return header;
      const { fileId, storeId, salt, coveredBytes } = header;
      const isAbout = fileId === about.fileId && storeId === about.storeId;
      if (!isAbout || salt !== (about.salt ?? salt)) return "belongs to another data file";
      if (coveredBytes > dataFileBytes) return COVERS_MORE;
      if ((await entriesCrc(handle, size)) !== header.entriesCrc)
        return "entries checksum mismatch";
      const cursor = new HintCursor(handle, header, size);
      cursor.next();
      isKeptOpen = true;
      return cursor;
    } finally {
      if (!isKeptOpen) await file.close().catch(() => undefined);
    }
  }

  /**
   * The buffer that contains the current entry. It starts at an entry boundary, and is never
   * modified.
   */
  get chunk(): Buffer {
    return this.#buffer;
  }

  /** The key of the entry; valid until {@link HintCursor.next}. */
  get key(): Buffer {
    return this.#buffer.subarray(this.entry.keyStart, this.entry.end);
  }

  /** Moves to the next entry. It blocks for one read per chunk. */
  next(): void {
    for (;;) {
      const at = this.entry.end;
      if (at === this.#buffer.length && this.#position === this.#size) return this.#end();
      if (readHintEntry(this.#buffer, at, this.entry)) {
        this.#count += 1;
        return;
      }
      this.entry.end = at;
      if (!this.#fill()) {
        this.fault = "an entry is truncated";
        return this.#end();
      }
    }
  }

  close(): Promise<void> {
    return this.#handle.close();
  }

  #end(): void {
    this.isAtEnd = true;
    if (this.#count !== this.header.entryCount) this.fault ??= "wrong number of entries";
  }

  #fill(): boolean {
    const rest = this.#buffer.subarray(this.entry.end);
    if (this.header.isPacked) return rest.length === 0 && this.#fillFromBlock();
    const bytes = Math.min(Math.max(CHUNK_BYTES, rest.length), this.#size - this.#position);
    if (bytes === 0) return false;
    const chunk = Buffer.allocUnsafe(rest.length + bytes);
    rest.copy(chunk);
    this.#read(chunk.subarray(rest.length));
    this.#buffer = chunk;
    this.entry.end = 0;
    return true;
  }

  #fillFromBlock(): boolean {
    const head = Buffer.alloc(Math.min(BLOCK_HEADER_BYTES, this.#size - this.#position));
    this.#read(head);
    const bytes = packedBytes(head);
    if (bytes === undefined || bytes > this.#size - this.#position) return false;
    const body = Buffer.allocUnsafe(bytes);
    this.#read(body);
    const entries = unpackBlock(head, body);
    // An empty block would make the caller loop forever.
    if (entries === undefined || entries.length === 0) return false;
    this.#buffer = entries;
    this.entry.end = 0;
    return true;
  }

  /** If the file has shrunk, the missing bytes read as zeros. */
  #read(into: Buffer): void {
    const count = this.#handle.readSync(into, this.#position);
    into.fill(0, count);
    this.#position += into.length;
  }
}

async function entriesCrc(handle: ReadableFile, size: number): Promise<number> {
  const chunk = Buffer.allocUnsafe(Math.min(CHUNK_BYTES, size));
  let crc = 0;
  for (let position = HINT_HEADER_BYTES; position < size; position += chunk.length) {
    const count = await handle.read(chunk, position);
    crc = crc32(chunk.subarray(0, count), crc);
  }
  return crc;
}
