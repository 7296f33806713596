/**
 * Keeps, removes and writes the image of the index. The image that the store was opened from stays
 * while few records follow it, so that closing need not write it again. After that it is removed to
 * save disk space. From the first write on, the tables read the rest of it in the background, so
 * that it can be closed and its space is really freed.
 */

import { crc32 } from "node:zlib";
import {
  type FileHandle,
  type FileSystem,
  turnOfEventLoop,
  unlinkIfPresent,
} from "@titan/platform";
import { WHOLE_STORE, writeSealed } from "../encryption/sealed-file.js";
import {
  encodeContents,
  encodeImageHeader,
  IMAGE_HEADER_BYTES,
  IMAGE_NAME,
} from "../format/image-format.js";
import type { KeyIndex } from "../keydir/key-index.js";
import type { StoreParts } from "../store-parts.js";
import { type SavedBlock, TableWriter } from "../tables/table-image.js";
import { type TailSize, tailBytes } from "./image-tail.js";
import { IndexImage, openIndexImage } from "./index-image.js";

/** Small blocks are joined into writes of this size. */
const RUN_BYTES = 1024 * 1024;

/** The image that a keydir was filled from. */
export interface OpenedImage {
  readonly source: IndexImage;
  /** How much more may be written before it is outdated. */
  readonly room: TailSize;
  /** With fewer keys left, as after many have expired, it is outdated too. */
  readonly minKeys: number;
}

export class IndexImageFile {
  readonly #fileSystem: FileSystem;
  readonly #path: string;
  readonly #keydir: KeyIndex;
  /** What the keydir was filled from. */
  readonly #source: IndexImage | undefined;
  /** `undefined` once the image is outdated. */
  #kept: OpenedImage | undefined;
  readonly #appended = { records: 0, bytes: 0 };
  #removal: Promise<unknown> = Promise.resolve();
  #reading: Promise<unknown> | undefined;
  #isStopped = false;

  constructor(
    fileSystem: FileSystem,
    directory: string,
    keydir: KeyIndex,
    opened: OpenedImage | undefined,
  ) {
    this.#fileSystem = fileSystem;
    this.#path = fileSystem.join(directory, IMAGE_NAME);
    this.#keydir = keydir;
    this.#source = opened?.source;
    this.#kept = opened;
  }

  /**
   * Counts written records, and removes the image if they are too many or the disk is nearly full.
   * @returns whether it is still there
   */
  noteAppend(records: number, bytes: number, freeBytes: number): boolean {
    if (this.#kept === undefined) return false;
    const { room, source } = this.#kept;
    const appended = this.#appended;
    appended.records += records;
    appended.bytes += bytes;
    const isShort = appended.records <= room.records && appended.bytes <= room.bytes;
    const stays = isShort && freeBytes > source.header.contentsAt + room.bytes;
    if (!stays) void this.remove();
    this.#beginReading();
    return stays;
  }

  /** Whether the next opening can use the image as it is. */
  async isStillUsable(parts: StoreParts): Promise<boolean> {
    const { manifest, files, cipher } = subjectOf(parts);
    const kept = this.#kept;
    if (kept === undefined || this.#keydir.size < kept.minKeys) return false;
    if (manifest.imageCrc !== kept.source.header.contentsCrc) return false;
    if (tailBytes(kept.source.files, files) === Number.POSITIVE_INFINITY) return false;
    // Somebody may have removed or replaced the file.
    const found = await openIndexImage(this.#fileSystem, this.#path, manifest, cipher).catch(
      () => undefined,
    );
    if (!(found instanceof IndexImage)) return false;
    await found.close().catch(() => undefined);
    return true;
  }

  /** Removes the image. If that fails, the next opening finds it outdated and ignores it. */
  remove(): Promise<unknown> {
    this.#kept = undefined;
    this.#removal = this.#removal
      .then(() => unlinkIfPresent(this.#fileSystem, this.#path))
      .catch(() => undefined);
    this.#beginReading();
    return this.#removal;
  }

  /**
   * Writes the image of a closing store; the keydir must not be used afterwards. A failure only
   * makes the next opening slower.
   */
  async write(parts: StoreParts): Promise<void> {
    const { image } = this.#keydir;
    if (image === undefined) return;
    const subject = subjectOf(parts);
    // A failure to read the old image must not poison a store that is closing.
    this.#source?.reportTo(undefined);
    await this.#removal;
    await this.#reading;
    try {
      await inTurns(image.prepare());
      const tables = new TableWriter();
      image.save(tables);
      // All of it has been read. Not every file system replaces a file that is open.
      await this.#source?.close();
      await writeIndexImage(this.#fileSystem, this.#path, subject, tables);
    } catch {
      await unlinkIfPresent(this.#fileSystem, `${this.#path}.tmp`).catch(() => undefined);
    }
  }

  /** Ends reading in the background, before the image is closed. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#reading;
    await this.#removal;
  }

  #beginReading(): void {
    this.#reading ??= Promise.resolve().then(() => this.#readRest());
  }

  /** A failure poisons the store, so the next call reports it. */
  async #readRest(): Promise<void> {
    const { image } = this.#keydir;
    if (this.#source === undefined || image === undefined) return;
    try {
      await inTurns(image.readRest(), () => this.#isStopped);
    } catch {
      return;
    }
    if (!this.#isStopped) await this.#source.close().catch(() => undefined);
  }
}

/** Takes steps with a turn of the event loop after each. */
async function inTurns(steps: Iterator<void>, isEnough = () => false): Promise<void> {
  while (!isEnough() && steps.next().done !== true) await turnOfEventLoop();
}

/** The state of the store that an image goes with, and the cipher to encrypt it with. */
function subjectOf({ manifest: { current }, files, keys }: StoreParts) {
  return { manifest: current, files: files.list(), cipher: keys.cipherOfStore(current.storeId) };
}

async function writeIndexImage(
  fileSystem: FileSystem,
  path: string,
  { manifest, files, cipher }: ReturnType<typeof subjectOf>,
  { blocks, numbers }: TableWriter,
): Promise<void> {
  const aside = `${path}.tmp`;
  await unlinkIfPresent(fileSystem, aside);
  const handle = await fileSystem.open(aside, "create-exclusive");
  const end = (sums: readonly number[]) => {
    const contents = encodeContents(files, sums, numbers);
    const contentsAt = IMAGE_HEADER_BYTES + bytesIn(blocks);
    const { storeId, generation } = manifest;
    const sizes = { contentsAt, contentsBytes: contents.length, contentsCrc: crc32(contents) };
    return { header: encodeImageHeader({ storeId, generation, ...sizes }), contents, contentsAt };
  };
  try {
    if (cipher === undefined) {
      const { header, contents, contentsAt } = end(await writeBlocks(handle, blocks));
      await handle.write(contents, contentsAt);
      await handle.write(header, 0);
    } else {
      const sums: number[] = [];
      for (const block of blocks) {
        for (const sum of sumsOf(block)) sums.push(sum);
        await turnOfEventLoop();
      }
      const { header, contents } = end(sums);
      const whole = [header, ...blocks.map(({ bytes }) => bytes), contents];
      const size = header.length + bytesIn(blocks) + contents.length;
      await writeSealed(handle, cipher, WHOLE_STORE, whole, size);
    }
  } finally {
    await handle.close();
  }
  await fileSystem.rename(aside, path);
}

/** Writes the blocks behind the header's place. @returns the sums of their pieces */
async function writeBlocks(handle: FileHandle, blocks: readonly SavedBlock[]): Promise<number[]> {
  const sums: number[] = [];
  let position = IMAGE_HEADER_BYTES;
  for (const run of runsOf(blocks)) {
    const parts = run.map((block) => block.bytes);
    const bytes = parts.length === 1 ? (parts[0] as Uint8Array) : Buffer.concat(parts);
    const writing = handle.write(bytes, position);
    // A failure is waited for below.
    writing.catch(() => undefined);
    for (const block of run) for (const sum of sumsOf(block)) sums.push(sum);
    await writing;
    position += bytes.length;
  }
  return sums;
}

function sumsOf({ bytes, pieceBytes }: SavedBlock): number[] {
  const sums: number[] = [];
  for (let at = 0; at < bytes.length; at += pieceBytes) {
    sums.push(crc32(bytes.subarray(at, at + pieceBytes)));
  }
  return sums;
}

/** Groups small blocks into runs; a large block is a run by itself. */
function runsOf(blocks: readonly SavedBlock[]): SavedBlock[][] {
  const runs: SavedBlock[][] = [];
  let room = 0;
  for (const block of blocks) {
    if (block.bytes.length > room) {
      runs.push([]);
      room = RUN_BYTES;
    }
    runs.at(-1)?.push(block);
    room -= block.bytes.length;
  }
  return runs;
}

function bytesIn(blocks: readonly SavedBlock[]): number {
  return blocks.reduce((sum, { bytes }) => sum + bytes.length, 0);
}
