/** The in-memory state of one data file: its size, how much is durable, and how much is live. */

import type { FileHandle } from "@titan/platform";
import type { FileCipher } from "./encryption/file-cipher.js";
import { DATA_HEADER_BYTES } from "./format/data-file-header.js";

/** Width of the id in file names; ids are unsigned 32-bit. */
const ID_DIGITS = 10;

/** `"0000000007.data"` for 7. */
export function dataFileName(fileId: number): string {
  return `${String(fileId).padStart(ID_DIGITS, "0")}.data`;
}

/** `"0000000007.hint"` for 7. */
export function hintFileName(fileId: number): string {
  return `${String(fileId).padStart(ID_DIGITS, "0")}.hint`;
}

export class DataFile {
  readonly id: number;
  readonly path: string;
  readonly salt: number;
  readonly isMerged: boolean;
  /** `undefined` unless the file is encrypted. */
  readonly cipher: FileCipher | undefined;
  /** Bytes written, header included; the next record begins here. */
  size: number;
  /** Bytes known to be on stable storage. Invariant: durableSize <= size. */
  durableSize: number = DATA_HEADER_BYTES;
  /**
   * An upper bound on the end of the preallocated zeros. It is at most `size` if there are none.
   */
  reservedSize = 0;
  /**
   * The bytes of the records that the key index points to. Invariant: 0 <= liveBytes <= size -
   * header.
   */
  liveBytes = 0;
  /** Bytes of tombstones that the merge which wrote this file could not drop yet. */
  keptTombstoneBytes = 0;
  /** Bytes whose records a hint file covers. Invariant: hintedBytes <= durableSize. */
  hintedBytes = DATA_HEADER_BYTES;
  /** Lowest sequence number in the file; Infinity while it holds no record. */
  minSequence = Number.POSITIVE_INFINITY;
  /** No record with a lower sequence number replaces or deletes a value in the file; 0 if unknown. */
  liveAtSequence = 0;
  /** A merge found damage in the file. It is left alone, so that reads can report the damage. */
  isUnmergeable = false;
  /** Sealed files never change again. */
  isSealed = false;
  /** Open descriptor, when there is one; see {@link FileSet}. */
  handle: FileHandle | undefined;
  /** The number of snapshots and running reads that keep the file from being removed. */
  pinCount = 0;
  /**
   * Reads in progress, for which the descriptor must stay open. Invariant: readCount <= pinCount.
   */
  readCount = 0;
  /** The value of `Descriptors.tick` when the descriptor was last used. */
  lastUsed = 0;

  constructor(identity: Pick<DataFile, "id" | "path" | "salt" | "isMerged" | "cipher" | "size">) {
    this.id = identity.id;
    this.path = identity.path;
    this.salt = identity.salt;
    this.isMerged = identity.isMerged;
    this.cipher = identity.cipher;
    this.size = identity.size;
  }

  /** The id of the file's encryption key, or 0 if it is not encrypted. */
  get keyId(): number {
    return this.cipher?.keyId ?? 0;
  }

  /** Only tombstones from this sequence number on can delete a value in the file. */
  get horizon(): number {
    return Math.max(this.minSequence, this.liveAtSequence);
  }

  /** Bytes of records that nothing points to, tombstones included. */
  get deadBytes(): number {
    return this.size - DATA_HEADER_BYTES - this.liveBytes;
  }
}
