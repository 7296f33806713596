/**
 * Writes the output of a merge: a data file and its *hint* (a listing of its keys). Both are
 * written under temporary names, synced and then renamed. They belong to the store only once the
 * manifest lists the data file.
 */

import type { FileHandle, FileSystem } from "@titan/platform";
import { DataFile, dataFileName, hintFileName } from "../../files/data-file.js";
import type { FileCipher } from "../../files/encryption/file-cipher.js";
import { DATA_HEADER_BYTES, encodeDataFileHeader } from "../../files/format/data-file-header.js";
import {
  COMPRESSED,
  createRecordHeader,
  type RecordContent,
} from "../../files/format/record-format.js";
import { HintBuilder } from "../../files/hint-file.js";
import { isOutOfSpace } from "../../model/system/io-errors.js";
import { RecordBuffer, type SealedFor } from "../write/record-buffer.js";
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
  readonly #chunk: RecordBuffer;
  /**
   * The parameters for finalizing records. Its sizes are 0 because the file is used only after it
   * is fully synced, so no record has unsynced bytes before it.
   */
  readonly #sealedFor: SealedFor;
  readonly #header = createRecordHeader();
  /** Where the chunk begins in the file. */
  #written = DATA_HEADER_BYTES;
  #synced = DATA_HEADER_BYTES;
  #minSequence = Number.POSITIVE_INFINITY;
  #tombstoneBytes = 0;
  /** Lists the added records, for the hint file and for updating the keydir. */
  readonly hint: HintBuilder | undefined;

  /** @param spare provides reserved space if the disk is full */
  constructor(
    fileSystem: FileSystem,
    directory: string,
    identity: MergeOutputIdentity,
    spare?: MergeSpace,
    hasHint = true,
  ) {
    this.hint = hasHint ? new HintBuilder() : undefined;
    const { salt, cipher } = identity;
    const encoding = { packer: undefined, isEncrypted: cipher !== undefined };
    this.#chunk = new RecordBuffer(CHUNK_BYTES, Number.POSITIVE_INFINITY, encoding);
    this.#sealedFor = { salt, cipher, size: 0, durableSize: 0 };
    this.#spare = spare;
    this.#fileSystem = fileSystem;
    this.#identity = identity;
    this.#dataPath = fileSystem.join(directory, dataFileName(identity.id));
    this.#hintPath = fileSystem.join(directory, hintFileName(identity.id));
  }

  /** Bytes added so far, header included. */
  get size(): number {
    return this.#written + this.#chunk.length;
  }

  /**
   * Adds a copy of a record, keeping its original `sequence` number.
   * @param from the original record's flags. A compressed value stays compressed.
   */
  add(content: RecordContent, sequence: number, from: number): void {
    const { key, value, expiresAt } = content;
    const chunk = this.#chunk;
    const at = chunk.length;
    chunk.append(key, value, expiresAt, from & COMPRESSED);
    chunk.seal(at, chunk.length, sequence, this.#sealedFor);
    chunk.readHeader(at, this.#header);
    const { flags, valueSize, recordSize } = this.#header;
    this.hint?.add({ sequence, flags, valueSize, expiresAt, position: this.#written + at }, key);
    if (value === undefined) this.#tombstoneBytes += recordSize;
    if (sequence < this.#minSequence) this.#minSequence = sequence;
  }

  /** Writes the buffered records once they reach `CHUNK_BYTES`. */
  async flushIfLarge(): Promise<void> {
    if (this.#chunk.length >= CHUNK_BYTES) await this.#flush();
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

  /** Removes everything written so far. The manifest must not list the file. */
  async abandon(): Promise<void> {
    await this.closeHandle();
    const names = [this.#dataPath, this.#hintPath].flatMap((path) => [path, `${path}.tmp`]);
    for (const path of names) await this.#fileSystem.unlink(path).catch(() => undefined);
  }

  async closeHandle(): Promise<void> {
    await this.#handle?.close().catch(() => undefined);
    this.#handle = undefined;
  }

  /**
   * Writes the hint file, unless the disk is full. A missing hint only slows the next opening,
   * which is better than a failed merge.
   */
  async #writeHint(file: DataFile): Promise<void> {
    if (this.hint === undefined || this.hint.isTooLarge) return;
    try {
      await this.hint.save(this.#fileSystem, this.#hintPath, file, this.#identity.storeId);
    } catch (error) {
      if (!isOutOfSpace(error)) throw error;
      await this.#fileSystem.unlink(`${this.#hintPath}.tmp`).catch(() => undefined);
    }
  }

  async #flush(): Promise<void> {
    if (this.#chunk.length === 0) return;
    const handle = await this.#open();
    const write = () => handle.write(this.#chunk.sealed(0, this.#chunk.length), this.#written);
    await (this.#spare === undefined ? write() : this.#spare.spend(write));
    this.#written += this.#chunk.length;
    this.#chunk.clear(4 * CHUNK_BYTES);
    if (this.#written - this.#synced >= SYNC_BYTES) {
      await handle.sync();
      this.#synced = this.#written;
    }
  }

  async #open(): Promise<FileHandle> {
    this.#handle ??= await this.#fileSystem.open(`${this.#dataPath}.tmp`, "create-exclusive");
    return this.#handle;
  }
}
