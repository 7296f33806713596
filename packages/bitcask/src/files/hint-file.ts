/**
 * Writes *hint* files, which list a data file's records without their values, so that opening is
 * faster. `hint-format.ts` describes the format, and `hint-cursor.ts` reads it.
 */
import { crc32 } from "node:zlib";
import {
  closeAfter,
  type FileHandle,
  type FileSystem,
  unlinkIfPresent,
  yieldToEventLoop,
} from "@titan/platform";
import { type DataFile, hintFileName } from "./data-file.js";
import { writeSealed } from "./encryption/sealed-file.js";
import {
  encodeHintHeader,
  HINT_HEADER_BYTES,
  type HintFields,
  hintEntryBytes,
  writeHintEntry,
} from "./format/hint-format.js";
import { EntryPacker } from "./format/hint-packing.js";
import { CONTROL, expiryOrFloor, HAS_EXPIRY, keyOf } from "./format/record-format.js";
import type { LogParts } from "./log-parts.js";
import type { RecordVisitor, ScanPauses } from "./record-scanner.js";

/**
 * The bytes of entries that are packed at once, which blocks the event loop for half a millisecond.
 */
const BLOCK_BYTES = 64 * 1024;
/** A larger hint is not written: loading it would take more memory than scanning the data file. */
const MAX_HINT_BYTES = 2 ** 31 - 1;

/** Collects entries in memory, at about 40 bytes each plus the key, and then writes them. */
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

  /** The size of the file if its entries could not be packed. */
  get bytes(): number {
    return this.#bytes + HINT_HEADER_BYTES;
  }

  /** Whether the file would be too large to be of use. */
  get isTooLarge(): boolean {
    return this.bytes > MAX_HINT_BYTES;
  }

  /** Yields the entries added so far, in buffers of whole entries. */
  *chunks(): Generator<Buffer, void, undefined> {
    yield* this.#full;
    yield this.#chunk.subarray(0, this.#chunkBytes);
  }

  /** Writes and syncs a ".tmp" file, then renames it. After a failure the caller removes it. */
  async save(fileSystem: FileSystem, path: string, file: DataFile, storeId: string): Promise<void> {
    const handle = await fileSystem.open(`${path}.tmp`, "create-exclusive");
    await closeAfter(handle, () => this.#write(handle, file, storeId));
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
      // Both branches yield to the event loop. Encrypted blocks are written later, once their total
      // size is known.
      if (cipher === undefined) await handle.write(block, HINT_HEADER_BYTES + packed);
      else {
        blocks.push(block);
        await yieldToEventLoop();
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

/**
 * Writes the hint of a file that takes no more writes, by reading the file back. A damaged file
 * gets none, so that opening reports the damage. Nor is a hint begun that may not fit on the disk. That,
 * or a failure, only makes the next opening slower.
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
  if (hint.bytes > (await fileSystem.freeBytes(directory).catch(() => Infinity))) return;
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
