/**
 * Encodes and decodes the header and the table of contents of an *image*, the saved copy of the
 * in-memory key index (the keydir). docs/formats/index-image.md describes format versions 5 and 6
 * byte by byte.
 */

import { bytesOf } from "../../model/bytes.js";
import { fileHeaderFault, sealHeader } from "./file-header.js";
import { readUint64, writeUint64 } from "./record-format.js";

export const IMAGE_NAME = "keydir.image";
export const IMAGE_HEADER_BYTES = 64;
const MAGIC = Buffer.from("TITANBKI", "latin1");
/** Earlier versions are not read, since their tables may have lost keys. */
const IMAGE_VERSION = 5;
const ONLINE_IMAGE_VERSION = 6;
/** Reads as another number on a machine with another byte order. */
const WORD_ORDER = 0x0102_0304;
const FILE_FIELDS = 6;

export interface ImageHeader {
  readonly storeId: string;
  /** The generation of the manifest that the image goes with. */
  readonly generation: number;
  /** Whether it was saved while the store was in use. */
  readonly isOnline: boolean;
  /** The offset of the table of contents, which follows the blocks. */
  readonly contentsAt: number;
  readonly contentsBytes: number;
  readonly contentsCrc: number;
}

/** The state of a data file when the image was saved. */
export type ImagedFile = Readonly<
  Record<"id" | "size" | "salt" | "liveBytes" | "minSequence" | "hintedBytes", number>
>;

export interface ImageContents {
  readonly files: readonly ImagedFile[];
  /** CRC-32 of each piece of a block, in the order of the file. */
  readonly sums: Float64Array;
  /** The index of the first number that belongs to the keydir's tables. */
  readonly tablesFrom: number;
}

/** Encodes the {@link ImageContents}, followed by the `numbers` of the keydir's tables. */
export function encodeContents(
  files: readonly ImagedFile[],
  sums: ArrayLike<number>,
  numbers: readonly number[],
): Uint8Array {
  const tables = 2 + FILE_FIELDS * files.length + sums.length;
  const contents = new Float64Array(tables + numbers.length);
  let at = 0;
  contents[at++] = files.length;
  for (const { id, size, salt, liveBytes, minSequence, hintedBytes } of files) {
    contents.set([id, size, salt, liveBytes, minSequence, hintedBytes], at);
    at += FILE_FIELDS;
  }
  contents[at] = sums.length;
  contents.set(sums, at + 1);
  contents.set(numbers, tables);
  return bytesOf(contents);
}

/** @throws RangeError if the contents are malformed */
export function decodeContents(contents: Float64Array): ImageContents {
  const fileCount = countAt(contents, 0);
  const sumsAt = 1 + FILE_FIELDS * fileCount;
  const tablesFrom = sumsAt + 1 + countAt(contents, sumsAt);
  const files = Array.from({ length: fileCount }, (_, index): ImagedFile => {
    const fields = contents.subarray(1 + FILE_FIELDS * index);
    const [id = 0, size = 0, salt = 0, liveBytes = 0, minSequence = 0, hintedBytes = 0] = fields;
    return { id, size, salt, liveBytes, minSequence, hintedBytes };
  });
  return { files, sums: contents.subarray(sumsAt + 1, tablesFrom), tablesFrom };
}

function countAt(contents: Float64Array, at: number): number {
  const count = contents[at] ?? -1;
  if (Number.isInteger(count) && count >= 0 && at + count < contents.length) return count;
  throw new RangeError("its contents are malformed");
}

export function encodeImageHeader(header: ImageHeader): Buffer {
  const bytes = Buffer.alloc(IMAGE_HEADER_BYTES);
  bytes.set(bytesOf(Int32Array.of(WORD_ORDER)), 12);
  bytes.write(header.storeId, 16, "hex");
  writeUint64(bytes, header.generation, 32);
  writeUint64(bytes, header.contentsAt, 40);
  writeUint64(bytes, header.contentsBytes, 48);
  bytes.writeUInt32LE(header.contentsCrc, 56);
  return sealHeader(bytes, MAGIC, header.isOnline ? ONLINE_IMAGE_VERSION : IMAGE_VERSION);
}

/** @returns the header, or the reason why it is unusable */
export function decodeImageHeader(bytes: Buffer): ImageHeader | string {
  const fault = fileHeaderFault(bytes, MAGIC, "an index image", [
    IMAGE_VERSION,
    ONLINE_IMAGE_VERSION,
  ]);
  if (fault !== undefined) return fault;
  if (!bytes.subarray(12, 16).equals(bytesOf(Int32Array.of(WORD_ORDER)))) {
    return "created on a machine with a different byte order";
  }
  return {
    storeId: bytes.toString("hex", 16, 32),
    generation: readUint64(bytes, 32),
    isOnline: bytes.readUInt16LE(8) === ONLINE_IMAGE_VERSION,
    contentsAt: readUint64(bytes, 40),
    contentsBytes: readUint64(bytes, 48),
    contentsCrc: bytes.readUInt32LE(56),
  };
}
