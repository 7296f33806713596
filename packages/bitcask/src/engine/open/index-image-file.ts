/**
 * Manages the file of the index *image*, a saved copy of the *keydir* (the in-memory key index).
 * Closing the store keeps the image from which it was opened if only a few records have been written
 * since.
 *
 * The keydir loads the image lazily. After the first write, the rest is loaded in the background, so
 * that the file can be closed and replaced.
 */

import {
  closeAfter,
  type FileHandle,
  type FileSystem,
  unlinkIfPresent,
  yieldToEventLoop,
} from "@titan/platform";
import { IMAGE_NAME, type ImageHeader } from "../../files/format/image-format.js";
import type { KeyIndex } from "../../index/key-index.js";
import { TableWriter } from "../../index/tables/table-image.js";
import type { ResolvedOptions } from "../../model/options.js";
import type { StoreParts } from "../store-parts.js";
import { type TailSize, tailBytes } from "./image-tail.js";
import { subjectOf, writeImage } from "./image-writer.js";
import { IndexImage, openIndexImage } from "./index-image.js";

/** The image is removed when the free space is less than its size plus this. */
const MIN_FREE_BYTES = 1024 * 1024;

/** The image that a keydir was filled from. */
export interface OpenedImage {
  readonly source: IndexImage;
  readonly replayedRecords: number;
  /** How much more may be written before closing has to replace it. */
  readonly room: TailSize;
  /**
   * Closing also replaces the image if fewer keys than this remain, for example after many have
   * expired.
   */
  readonly minKeys: number;
}

export class IndexImageFile {
  readonly #fileSystem: FileSystem;
  readonly #options: ResolvedOptions;
  readonly #path: string;
  readonly #keydir: KeyIndex;
  /** The image from which the keydir was loaded. */
  readonly #source: IndexImage | undefined;
  /** The header of the valid image on disk, if there is one. */
  #header: ImageHeader | undefined;
  /** `undefined` once the opened image has been removed or replaced. */
  #kept: OpenedImage | undefined;
  readonly #appended = { records: 0, bytes: 0 };
  #removal: Promise<unknown> = Promise.resolve();
  #reading: Promise<unknown> | undefined;
  #cancelDelay: (() => void) | undefined;
  #isStopped = false;

  constructor(
    options: ResolvedOptions,
    directory: string,
    keydir: KeyIndex,
    opened: OpenedImage | undefined,
  ) {
    this.#options = options;
    this.#fileSystem = options.fileSystem;
    this.#path = options.fileSystem.join(directory, IMAGE_NAME);
    this.#keydir = keydir;
    this.#source = opened?.source;
    this.#kept = opened;
    this.#header = opened?.source.header;
  }

  get crc(): number | undefined {
    return this.#header?.contentsCrc;
  }

  /** The length of the tail at opening; `undefined` without an image. */
  get replayedRecords(): number | undefined {
    return this.#kept?.replayedRecords;
  }

  /** Counts written records, and removes the image if the disk is nearly full. */
  noteAppend(records: number, bytes: number, freeBytes: number): void {
    if (this.#header === undefined) return;
    this.#appended.records += records;
    this.#appended.bytes += bytes;
    if (freeBytes <= this.#header.contentsAt + MIN_FREE_BYTES) void this.remove();
    const { clock, imageReadDelayMs } = this.#options;
    if (imageReadDelayMs === 0) void this.readAll();
    else if (this.#reading === undefined && !this.#isStopped) {
      this.#cancelDelay ??= clock.schedule(imageReadDelayMs, () => void this.readAll());
    }
  }

  /** Whether closing can leave the image as it is. */
  async isStillUsable(parts: StoreParts): Promise<boolean> {
    const { manifest, cipher } = subjectOf(parts);
    const files = parts.files.list();
    const kept = this.#kept;
    if (kept === undefined || this.#keydir.size < kept.minKeys) return false;
    const { records, bytes } = this.#appended;
    if (records > kept.room.records || bytes > kept.room.bytes) return false;
    // An image saved while the store was in use (online) is not sorted, and may contain deleted
    // keys.
    if (kept.source.header.isOnline) return false;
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

  /** Removes the image. If that fails, the next opening checks it as usual. */
  remove(): Promise<unknown> {
    this.#kept = undefined;
    this.#header = undefined;
    this.#removal = this.#removal
      .then(() => unlinkIfPresent(this.#fileSystem, this.#path))
      .catch(() => undefined);
    void this.readAll();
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
    await this.#reading;
    try {
      await inTurns(image.prepare());
      const tables = new TableWriter();
      image.save(tables);
      // The old image has been read completely. Close it, since some file systems cannot replace an
      // open file.
      await this.#source?.close();
      // Remove the old image first, so that closing needs disk space for only one.
      await this.remove();
      await this.replace(async (handle) => {
        const steps = writeImage(handle, subject, tables);
        for (;;) {
          const step = await steps.next();
          if (step.done === true) return step.value;
        }
      });
    } catch {
      await this.remove();
    }
  }

  /** Fills a temporary file with `write`, awaits `register`, and renames the file. */
  async replace(
    write: (handle: FileHandle) => Promise<ImageHeader>,
    register?: (header: ImageHeader) => Promise<void>,
  ): Promise<void> {
    const fileSystem = this.#fileSystem;
    const aside = `${this.#path}.tmp`;
    const removal = this.#removal;
    try {
      await removal;
      await unlinkIfPresent(fileSystem, aside);
      const handle = await fileSystem.open(aside, "create-exclusive");
      const header = await closeAfter(handle, () => write(handle));
      await register?.(header);
      await fileSystem.rename(aside, this.#path);
      this.#kept = undefined;
      this.#header = header;
    } catch (error) {
      await unlinkIfPresent(fileSystem, aside).catch(() => undefined);
      throw error;
    }
    // A removal that was requested meanwhile applies to the new image too.
    if (this.#removal !== removal) await this.remove();
  }

  /** Ends reading in the background, before the image is closed. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#cancelDelay?.();
    await this.#reading;
    await this.#removal;
  }

  /** Reads the rest of the opened image, unless the store fails or closes first. */
  readAll(): Promise<unknown> {
    this.#reading ??= Promise.resolve().then(() => this.#readRest());
    return this.#reading;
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

/** Runs the steps, and yields to the event loop after each. */
async function inTurns(steps: Iterator<void>, isEnough = () => false): Promise<void> {
  while (!isEnough() && steps.next().done !== true) await yieldToEventLoop();
}
