/**
 * The image of the index between openings. The one that the store was opened from stays while few
 * records follow it, so that closing need not write it again. After that it is removed, because it
 * takes a good deal of the disk. From the first write on, the tables read the rest of it in the
 * background, so that removing it really frees its space.
 */

import { turnOfEventLoop, unlinkIfPresent } from "@titan/platform";
import type { FileCipher } from "../encryption/file-cipher.js";
import type { DataFile } from "../files/data-file.js";
import { IMAGE_NAME } from "../format/image-format.js";
import type { Manifest } from "../format/manifest.js";
import type { Keydir } from "../keydir/keydir.js";
import { TableWriter } from "../keydir/table-image.js";
import type { FileSystem } from "../ports.js";
import { type TailSize, tailBytes } from "./image-tail.js";
import { writeIndexImage } from "./image-writer.js";
import { IndexImage, openIndexImage } from "./index-image.js";

/** The image that a keydir was filled from. */
export interface OpenedImage {
  readonly source: IndexImage;
  /** How much more may be written before it is outdated. */
  readonly room: TailSize;
  /** With fewer keys left, as after many have expired, it is outdated too. */
  readonly minKeys: number;
}

/** What the store is as it ends. */
export interface ImageSubject {
  readonly manifest: Manifest;
  readonly files: readonly DataFile[];
  readonly cipher: FileCipher | undefined;
}

export class IndexImageFile {
  readonly #fileSystem: FileSystem;
  readonly #path: string;
  readonly #keydir: Keydir;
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
    keydir: Keydir,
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
  async isStillUsable({ manifest, files, cipher }: ImageSubject): Promise<boolean> {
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

  /** Removes what lies there. Failing, it lies there until the store is closed, and counts for nothing. */
  remove(): Promise<unknown> {
    this.#kept = undefined;
    this.#removal = this.#removal
      .then(() => unlinkIfPresent(this.#fileSystem, this.#path))
      .catch(() => undefined);
    this.#beginReading();
    return this.#removal;
  }

  /**
   * Has an image of the store as it ends; nobody may use the keydir from now on. A failure costs the next
   * open some time and nothing else.
   */
  async write(subject: ImageSubject): Promise<void> {
    // Without its image the store has lost nothing any more.
    this.#source?.reportTo(undefined);
    await this.#removal;
    await this.#reading;
    const fileSystem = this.#fileSystem;
    const path = this.#path;
    const keydir = this.#keydir;
    try {
      await inTurns(keydir.tables.prepare());
      const tables = new TableWriter();
      keydir.save(tables);
      // All of it has been read. Not every file system replaces a file that is open.
      await this.#source?.close();
      const { files, cipher } = subject;
      await writeIndexImage(fileSystem, path, subject.manifest, { files, cipher, tables });
    } catch {
      await unlinkIfPresent(fileSystem, `${path}.tmp`).catch(() => undefined);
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

  /** A failure stops the store; whoever calls it next hears why. */
  async #readRest(): Promise<void> {
    if (this.#source === undefined) return;
    try {
      await inTurns(this.#keydir.tables.readRest(), () => this.#isStopped);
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
