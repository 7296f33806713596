/** Writing and reading of whole hint files; the bytes are described in `hint-format.ts`. */
import { crc32 } from "node:zlib";
import {
  type FileHandle,
  type FileSystem,
  turnOfEventLoop,
  unlinkIfPresent,
} from "@titan/platform";
import { readFault } from "../model/system/io-errors.js";
import type { WorkSlices } from "../model/work-slices.js";
import { type DataFile, hintFileName } from "./data-file.js";
import type { FileCipher } from "./encryption/file-cipher.js";
import { openContents, writeSealed } from "./encryption/sealed-file.js";
import {
  decodeHintHeader,
  encodeHintHeader,
  HINT_HEADER_BYTES,
  type HintFields,
  hintEntryBytes,
  writeHintEntry,
} from "./format/hint-format.js";
import {
  BLOCK_HEADER_BYTES,
  EntryPacker,
  packedBytes,
  unpackBlock,
} from "./format/hint-packing.js";
import { CONTROL, expiryOrFloor, HAS_EXPIRY, keyOf } from "./format/record-format.js";
import type { LogParts } from "./log-parts.js";
import type { RecordVisitor, ScanPauses } from "./record-scanner.js";

/** Entries that are packed in one go, which holds up the event loop for half a millisecond. */
const BLOCK_BYTES = 64 * 1024;
/** Bytes that are checked or decrypted in one go. */
const CHUNK_BYTES = 256 * 1024;
/** A larger hint is not read: it would take more memory than scanning the data file. */
const MAX_HINT_BYTES = 2 ** 31 - 1;

/** Collects entries, then writes them. Holds them in memory: some 40 bytes beside each key. */
export class HintBuilder {
  readonly #full: Buffer[] = [];
  #chunk = Buffer.allocUnsafe(BLOCK_BYTES);
  #chunkBytes = 0;
  #entryCount = 0;
  #bytes = 0;

  add(entry: HintFields, key: Uint8Array): void {
    const size = hintEntryBytes(key.length, entry.flags);
    if (this.#chunkBytes + size > this.#chunk.length) this.#startChunk(size);
    this.#chunkBytes = writeHintEntry(this.#chunk, this.#chunkBytes, entry, key);
    this.#entryCount += 1;
    this.#bytes += size;
  }

  /** Whether the file would be too large to be of use. */
  get isTooLarge(): boolean {
    return this.#bytes + HINT_HEADER_BYTES > MAX_HINT_BYTES;
  }

  /** Entries so far, in runs of whole entries. */
  *chunks(): Generator<Buffer, void, undefined> {
    yield* this.#full;
    yield this.#chunk.subarray(0, this.#chunkBytes);
  }

  /** Writes and syncs a ".tmp" file, then renames it. After a failure the caller removes it. */
  async save(fileSystem: FileSystem, path: string, file: DataFile, storeId: string): Promise<void> {
    const handle = await fileSystem.open(`${path}.tmp`, "create-exclusive");
    try {
      await this.#write(handle, file, storeId);
    } finally {
      await handle.close();
    }
    await fileSystem.rename(`${path}.tmp`, path);
  }

  async #write(handle: FileHandle, file: DataFile, storeId: string): Promise<void> {
    const { cipher } = file;
    const about = { fileId: file.id, salt: file.salt, storeId, coveredBytes: file.size };
    const packer = new EntryPacker();
    const blocks: Buffer[] = [];
    let entriesCrc = 0;
    let packed = 0;
    for (const chunk of this.chunks()) {
      if (chunk.length === 0) continue;
      const block = packer.pack(chunk);
      entriesCrc = crc32(block, entriesCrc);
      // The event loop turns after each block. Encrypted ones are written once their size is known.
      if (cipher === undefined) await handle.write(block, HINT_HEADER_BYTES + packed);
      else {
        blocks.push(block);
        await turnOfEventLoop();
      }
      packed += block.length;
    }
    const header = encodeHintHeader({ ...about, entryCount: this.#entryCount, entriesCrc });
    if (cipher === undefined) await handle.write(header, 0);
    else {
      const contents = [header, ...blocks];
      await writeSealed(handle, cipher, about, contents, HINT_HEADER_BYTES + packed);
    }
    await handle.sync();
  }

  #startChunk(atLeast: number): void {
    this.#full.push(this.#chunk.subarray(0, this.#chunkBytes));
    this.#chunk = Buffer.allocUnsafe(Math.max(BLOCK_BYTES, atLeast));
    this.#chunkBytes = 0;
  }
}

export interface LoadedHint {
  readonly coveredBytes: number;
  readonly entryCount: number;
  /** The entries, in runs of whole ones, back to back. */
  readonly chunks: readonly Buffer[];
}

/**
 * Reads a hint file and checks that it describes `file`.
 * @returns the hint; a string saying why it is of no use; `undefined` when there is none
 */
export async function readHintFile(
  fileSystem: FileSystem,
  path: string,
  file: DataFile,
  storeId: string,
  slices: WorkSlices,
): Promise<LoadedHint | string | undefined> {
  const bytes = await readContents(fileSystem, path, file.cipher, slices).catch(readFault);
  if (bytes === undefined || typeof bytes === "string") return bytes;
  const header = decodeHintHeader(bytes);
  if (typeof header === "string") return header;
  const { fileId, salt, coveredBytes, entryCount, entriesCrc, isPacked } = header;
  const isAbout = fileId === file.id && header.storeId === storeId && salt === file.salt;
  if (!isAbout) return "belongs to another data file";
  if (coveredBytes > file.size) return "covers more than the data file holds";
  const entries = bytes.subarray(HINT_HEADER_BYTES);
  if ((await slices.run(crcOf(entries))) !== entriesCrc) return "entries checksum mismatch";
  const chunks = isPacked ? await slices.run(unpackAll(entries)) : [entries];
  return chunks === undefined ? "a block is malformed" : { coveredBytes, entryCount, chunks };
}

function* crcOf(bytes: Buffer): Generator<void, number> {
  let crc = 0;
  for (let at = 0; at < bytes.length; at += CHUNK_BYTES) {
    crc = crc32(bytes.subarray(at, at + CHUNK_BYTES), crc);
    yield;
  }
  return crc;
}

/** Unpacks one block per step. @returns `undefined` when a block is malformed */
function* unpackAll(blocks: Buffer): Generator<void, Buffer[] | undefined> {
  const chunks: Buffer[] = [];
  let at = 0;
  while (at < blocks.length) {
    const head = blocks.subarray(at, at + BLOCK_HEADER_BYTES);
    const bytes = packedBytes(head);
    if (bytes === undefined) return undefined;
    at += BLOCK_HEADER_BYTES + bytes;
    if (at > blocks.length) return undefined;
    const chunk = unpackBlock(head, blocks.subarray(at - bytes, at));
    if (chunk === undefined) return undefined;
    chunks.push(chunk);
    yield;
  }
  return chunks;
}

/** @returns the decrypted hint, why it is of no use, or `undefined` if there is none */
async function readContents(
  fileSystem: FileSystem,
  path: string,
  cipher: FileCipher | undefined,
  slices: WorkSlices,
): Promise<Buffer | string | undefined> {
  if ((await fileSystem.stat(path)) === undefined) return undefined;
  const handle = await fileSystem.open(path, "read");
  try {
    const contents = await openContents(handle, cipher);
    if (typeof contents === "string") return contents;
    const size = await contents.size();
    if (size > MAX_HINT_BYTES) return "too large";
    const bytes = Buffer.allocUnsafe(size);
    // Decrypting blocks the event loop, so it is done piece by piece.
    const step = cipher === undefined ? size : CHUNK_BYTES;
    for (let at = 0; at < size; at += step) {
      const piece = bytes.subarray(at, at + step);
      if ((await contents.read(piece, at)) !== piece.length) return "truncated or modified";
      await slices.pause();
    }
    return bytes;
  } finally {
    await handle.close();
  }
}

/**
 * Writes the hint of a file that takes no more writes, by reading the file back. A damaged file
 * gets none, so that opening reports the damage. A failure only makes the next opening slower.
 */
export async function writeHintOf(
  { options: { fileSystem }, directory, files, manifest }: LogParts,
  file: DataFile,
  pauses?: ScanPauses,
): Promise<void> {
  const hint = new HintBuilder();
  const visit: RecordVisitor = (header, buffer, at, position) => {
    const { sequence, valueSize } = header;
    // A time floor takes the place of the expiry.
    const flags = header.flags & CONTROL ? CONTROL | HAS_EXPIRY : header.flags;
    const expiresAt = expiryOrFloor(header, buffer, at);
    hint.add({ sequence, flags, valueSize, expiresAt, position }, keyOf(header, buffer, at));
  };
  const stop = await files.scan(file, visit, pauses);
  if (stop.fault !== undefined || hint.isTooLarge) return;
  const path = fileSystem.join(directory, hintFileName(file.id));
  await unlinkIfPresent(fileSystem, `${path}.tmp`);
  try {
    await hint.save(fileSystem, path, file, manifest.current.storeId);
  } catch (error) {
    await unlinkIfPresent(fileSystem, `${path}.tmp`);
    throw error;
  }
  file.hintedBytes = file.size;
}
