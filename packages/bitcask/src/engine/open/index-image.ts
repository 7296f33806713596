/**
 * Reads an index *image*: a file with a copy of the tables of the *keydir* (the in-memory key index),
 * which spares opening from rebuilding them. docs/formats/index-image.md describes the format.
 *
 * Opening reads the file once, only to verify the checksum of each *piece*. A piece is read again into
 * the tables when it is first needed. This makes opening fast: the tables of a million keys take 60 MB,
 * and allocating that much memory takes longer than checksumming it in a few reused buffers.
 *
 * An image is valid if it has the manifest's generation, or if the manifest lists its checksum. In the
 * second case, later records are replayed (`image-tail.ts`). The store can always open without an
 * image, so the file is never synced.
 */
import { crc32 } from "node:zlib";
import { type FileSystem, isRangeError } from "@titan/platform";
import type { DataFile } from "../../files/data-file.js";
import type { FileCipher } from "../../files/encryption/file-cipher.js";
import { openContents, type ReadableFile } from "../../files/encryption/sealed-file.js";
import {
  decodeContents,
  decodeImageHeader,
  IMAGE_HEADER_BYTES,
  type ImageContents,
  type ImagedFile,
  type ImageHeader,
} from "../../files/format/image-format.js";
import type { Manifest } from "../../files/format/manifest.js";
import type { KeyIndex } from "../../index/key-index.js";
import { type PieceSource, TableReader } from "../../index/tables/table-image.js";
import { bytesOf } from "../../model/bytes.js";
import { corruption, isBitcaskError } from "../../model/errors.js";
import type { Health } from "../../model/health.js";
import type { ResolvedOptions } from "../../model/options.js";
import { readFault } from "../../model/system/io-errors.js";
import { checkPieces } from "./image-sums.js";

/** A bound far above what the tables of two billion keys need. */
const MAX_CONTENTS_BYTES = 1024 * 1024 * 1024;

/**
 * An open image whose header and table of contents are valid and match the manifest. Whoever opened
 * it must close it.
 */
export class IndexImage implements PieceSource {
  readonly header: ImageHeader;
  readonly #path: string;
  /** Steps that must run after {@link IndexImage.load}, before the keydir is used. */
  cleanup: Generator<void> | undefined;
  #health: Health | undefined;
  readonly #handle: ReadableFile;
  readonly #numbers: Float64Array;
  readonly #contents: ImageContents;

  constructor(path: string, handle: ReadableFile, numbers: Float64Array, header: ImageHeader) {
    this.header = header;
    this.#path = path;
    this.#handle = handle;
    this.#numbers = numbers;
    this.#contents = decodeContents(numbers);
  }

  get files(): readonly ImagedFile[] {
    return this.#contents.files;
  }

  /** Whether the data files have the sizes that both the image and the manifest give. */
  fits(files: readonly DataFile[]): boolean {
    const known = new Map(this.files.map((file) => [file.id, file]));
    return (
      files.length === known.size &&
      files.every(({ id, size, durableSize, salt }) => {
        const file = known.get(id);
        const isWhole = size === durableSize && size === file?.size;
        return isWhole && file.salt === salt;
      })
    );
  }

  /**
   * Fills an empty keydir. The keydir keeps reading from the image, so the image must stay open.
   * @returns the reason if the image is unusable. The keydir must then be discarded.
   */
  async load(keydir: KeyIndex, options: ResolvedOptions): Promise<string | undefined> {
    const handle = this.#handle;
    const blockBytes = this.header.contentsAt - IMAGE_HEADER_BYTES;
    const { sums, tablesFrom } = this.#contents;
    const reader = new TableReader(this.#numbers, tablesFrom, this);
    try {
      if (keydir.image?.restore(reader) !== true)
        return "created with a different value of `ordered`";
      if (this.header.isOnline) this.cleanup = keydir.image.restoreFrozen(reader);
    } catch (error) {
      if (isRangeError(error) || isBitcaskError(error)) return error.message;
      throw error;
    }
    const sizes = reader.pieceSizes();
    const isWhole = sizes.length === sums.length && reader.blockBytes === blockBytes;
    if (!reader.isAtEnd || !isWhole) return "its blocks do not match its tables";
    const pieces = { handle, position: IMAGE_HEADER_BYTES, sizes, sums };
    const onProgress = (loadedBytes: number) =>
      options.onOpenProgress({ loadedBytes, totalBytes: blockBytes });
    return checkPieces(pieces, onProgress).catch(readFault);
  }

  /**
   * Makes a failed read of a piece poison the store, since the tables cannot do without it.
   * @param health `undefined` once the store is closing
   */
  reportTo(health: Health | undefined): void {
    this.#health = health;
  }

  /** @throws BitcaskError `BITCASK_CORRUPT` */
  read(into: Uint8Array, position: number, piece: number): void {
    const reason = this.#faultOf(into, position, piece);
    if (reason === undefined) return;
    const message = `${this.#path} was damaged after the store was opened: ${reason}`;
    const failure = corruption(`${message}. No data is lost; reopen the store`, this.#path);
    throw this.#health?.poison(failure) ?? failure;
  }

  close(): Promise<void> {
    return this.#handle.close();
  }

  #faultOf(into: Uint8Array, position: number, piece: number): string | undefined {
    try {
      const count = this.#handle.readSync(into, IMAGE_HEADER_BYTES + position);
      if (count < into.length) return "it is truncated";
      return crc32(into) === this.#contents.sums[piece] ? undefined : "block checksum mismatch";
    } catch (error) {
      return readFault(error);
    }
  }
}

/**
 * Opens the image that belongs to this manifest.
 * @param cipher the store's cipher, with which the image must be encrypted
 * @returns the image, which the caller must close; the reason if it is unusable; or `undefined` if
 *   it is missing or outdated
 */
export async function openIndexImage(
  fileSystem: FileSystem,
  path: string,
  about: Manifest,
  cipher: FileCipher | undefined,
): Promise<IndexImage | string | undefined> {
  let image: IndexImage | string | undefined = "its contents are malformed";
  try {
    if ((await fileSystem.stat(path)) === undefined) return undefined;
    const handle = await fileSystem.open(path, "read");
    try {
      const file = await openContents(handle, cipher);
      image = typeof file === "string" ? file : await readContents(path, file, about);
    } finally {
      if (!(image instanceof IndexImage)) await handle.close().catch(() => undefined);
    }
  } catch (error) {
    if (!isRangeError(error)) return readFault(error);
  }
  return image;
}

/**
 * @returns `undefined` for an outdated image. A crash can leave one behind, so it is not damage.
 */
async function readContents(
  path: string,
  handle: ReadableFile,
  about: Manifest,
): Promise<IndexImage | string | undefined> {
  const bytes = Buffer.alloc(IMAGE_HEADER_BYTES);
  const count = await handle.read(bytes, 0);
  const header = decodeImageHeader(bytes.subarray(0, count));
  if (typeof header === "string") return header;
  if (header.storeId !== about.storeId) return "belongs to another store";
  const isNamed = [about.imageCrc, about.nextImageCrc].includes(header.contentsCrc);
  if (!isNamed && (header.isOnline || header.generation < about.generation)) return undefined;
  if (header.generation > about.generation) return "does not match the current state of the store";
  if (header.contentsBytes > MAX_CONTENTS_BYTES) return "its contents are too large";
  const numbers = new Float64Array(header.contentsBytes / 8);
  const view = bytesOf(numbers);
  if ((await handle.read(view, header.contentsAt)) !== view.length) return "it is truncated";
  if (crc32(view) !== header.contentsCrc) return "contents checksum mismatch";
  return new IndexImage(path, handle, numbers, header);
}
