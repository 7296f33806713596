/**
 * The file that a merge writes: records and hint under temporary names, synced, then renamed. It is
 * part of the store only once the manifest names it.
 */

import type { FileHandle, FileSystem } from "@titan/platform";
import { DataFile, dataFileName, hintFileName } from "../../files/data-file.js";
import type { FileCipher } from "../../files/encryption/file-cipher.js";
import { DATA_HEADER_BYTES, encodeDataFileHeader } from "../../files/format/data-file-header.js";
import {
  COMPRESSED,
  ENCRYPTED,
  HAS_EXPIRY,
  type RecordContent,
  recordBytes,
  sealRecord,
  TOMBSTONE,
  writeRecord,
} from "../../files/format/record-format.js";
import { HintBuilder } from "../../files/hint-file.js";
import { isOutOfSpace } from "../../model/system/io-errors.js";
import type { MergeSpace } from "./merge-step.js";

const CHUNK_BYTES = 1024 * 1024;
/** Bytes between two syncs. One large sync at the end would hold up the syncs of writers. */
const SYNC_BYTES = 4 * CHUNK_BYTES;

export interface MergeOutputIdentity {
  readonly id: number;
  readonly salt: number;
  readonly storeId: string;
  readonly createdAtMs: number;
  /** `undefined` unless the file is encrypted. */
  readonly cipher: FileCipher | undefined;
}

export class MergeOutput {
  readonly #fileSystem: FileSystem;
  readonly #identity: MergeOutputIdentity;
  readonly #spare: MergeSpace | undefined;
  readonly #dataPath: string;
  readonly #hintPath: string;
  #handle: FileHandle | undefined;
  #chunk = Buffer.allocUnsafe(CHUNK_BYTES);
  #chunkBytes = 0;
  /** Where the chunk begins in the file. */
  #written = DATA_HEADER_BYTES;
  #synced = DATA_HEADER_BYTES;
  #minSequence = Number.POSITIVE_INFINITY;
  #tombstoneBytes = 0;
  /** Lists the added records, for the hint file and for updating the keydir. */
  readonly hint: HintBuilder | undefined;

  /** @param spare lends space when the disk is full */
  constructor(
    fileSystem: FileSystem,
    directory: string,
    identity: MergeOutputIdentity,
    spare?: MergeSpace,
    hasHint = true,
  ) {
    this.hint = hasHint ? new HintBuilder() : undefined;
    this.#spare = spare;
    this.#fileSystem = fileSystem;
    this.#identity = identity;
    this.#dataPath = fileSystem.join(directory, dataFileName(identity.id));
    this.#hintPath = fileSystem.join(directory, hintFileName(identity.id));
  }

  /** Bytes added so far, header included. */
  get size(): number {
    return this.#written + this.#chunkBytes;
  }

  /**
   * Adds a record that was written before as `sequence`. The content is copied.
   * @param from flags of that record: a compressed value stays as it is stored
   */
  add(content: RecordContent, sequence: number, from: number): void {
    const { salt, cipher } = this.#identity;
    let flags = (from & COMPRESSED) | (cipher === undefined ? 0 : ENCRYPTED);
    const bytes = recordBytes(content, flags);
    this.#reserve(bytes);
    const at = this.#chunkBytes;
    this.#chunkBytes = writeRecord(this.#chunk, at, content, flags);
    sealRecord(this.#chunk, at, this.#chunkBytes, { sequence, unsyncedBytes: 0, salt, cipher });
    const isTombstone = content.value === undefined;
    flags |= (isTombstone ? TOMBSTONE : 0) | (content.expiresAt === 0 ? 0 : HAS_EXPIRY);
    const valueSize = content.value?.length ?? 0;
    const { expiresAt } = content;
    const entry = { sequence, flags, valueSize, expiresAt, position: this.#written + at };
    this.hint?.add(entry, content.key);
    if (isTombstone) this.#tombstoneBytes += bytes;
    if (sequence < this.#minSequence) this.#minSequence = sequence;
  }

  /** Writes out what has been collected once it is worth a write. */
  async flushIfLarge(): Promise<void> {
    if (this.#chunkBytes >= CHUNK_BYTES) await this.#flush();
  }

  /**
   * Completes both files and gives them their names. Names are durable after a sync of the
   * directory.
   * @returns `undefined` when nothing was added
   */
  async finish(): Promise<DataFile | undefined> {
    if (this.size === DATA_HEADER_BYTES) return undefined;
    await this.#flush();
    const handle = await this.#open();
    const { id, salt, storeId, createdAtMs, cipher } = this.#identity;
    const header = { fileId: id, storeId, salt, isMerged: true, createdAtMs };
    await handle.write(encodeDataFileHeader(header, cipher), 0);
    await handle.sync();
    // Not every file system moves a file that is open.
    await this.closeHandle();
    await this.#fileSystem.rename(`${this.#dataPath}.tmp`, this.#dataPath);
    const path = this.#dataPath;
    const file = new DataFile({ id, path, salt, isMerged: true, cipher, size: this.#written });
    await this.#writeHint(file);
    file.durableSize = this.#written;
    file.isSealed = true;
    file.keptTombstoneBytes = this.#tombstoneBytes;
    file.minSequence = this.#minSequence;
    return file;
  }

  /** Removes whatever was written. The store does not know the file. */
  async abandon(): Promise<void> {
    await this.closeHandle();
    const names = [this.#dataPath, this.#hintPath].flatMap((path) => [path, `${path}.tmp`]);
    for (const path of names) await this.#fileSystem.unlink(path).catch(() => undefined);
  }

  async closeHandle(): Promise<void> {
    await this.#handle?.close().catch(() => undefined);
    this.#handle = undefined;
  }

  /** Without a hint the next opening takes longer, which is better than no merge on a full disk. */
  async #writeHint(file: DataFile): Promise<void> {
    if (this.hint === undefined || this.hint.isTooLarge) return;
    try {
      await this.hint.save(this.#fileSystem, this.#hintPath, file, this.#identity.storeId);
    } catch (error) {
      if (!isOutOfSpace(error)) throw error;
      await this.#fileSystem.unlink(`${this.#hintPath}.tmp`).catch(() => undefined);
    }
  }

  #reserve(bytes: number): void {
    const needed = this.#chunkBytes + bytes;
    if (needed <= this.#chunk.length) return;
    const grown = Buffer.allocUnsafe(Math.max(needed, this.#chunk.length * 2));
    this.#chunk.copy(grown, 0, 0, this.#chunkBytes);
    this.#chunk = grown;
  }

  async #flush(): Promise<void> {
    if (this.#chunkBytes === 0) return;
    const handle = await this.#open();
    const write = () => handle.write(this.#chunk.subarray(0, this.#chunkBytes), this.#written);
    await (this.#spare === undefined ? write() : this.#spare.spend(write));
    this.#written += this.#chunkBytes;
    this.#chunkBytes = 0;
    if (this.#written - this.#synced >= SYNC_BYTES) {
      await handle.sync();
      this.#synced = this.#written;
    }
    if (this.#chunk.length > 4 * CHUNK_BYTES) this.#chunk = Buffer.allocUnsafe(CHUNK_BYTES);
  }

  async #open(): Promise<FileHandle> {
    this.#handle ??= await this.#fileSystem.open(`${this.#dataPath}.tmp`, "create-exclusive");
    return this.#handle;
  }
}
