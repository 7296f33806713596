/**
 * The image of the index between openings. One that the store was opened from stays while nothing is
 * written, so that closing need not write it anew: its number is changed to that of the manifest of the
 * clean end, and it counts again. The first write removes it, for it takes a good deal of the disk; what
 * the tables have not read of it by then they read soon after, so that its bytes are really given back.
 */

import { turnOfEventLoop, unlinkIfPresent } from "@titan/platform";
import type { FileCipher } from "../encryption/file-cipher.js";
import type { DataFile } from "../files/data-file.js";
import { IMAGE_NAME, type ImagedFile } from "../format/image-format.js";
import type { Keydir } from "../keydir/keydir.js";
import { TableWriter } from "../keydir/table-image.js";
import type { FileSystem } from "../ports.js";
import { renumberIndexImage, writeIndexImage } from "./image-writer.js";
import type { IndexImage } from "./index-image.js";

/** What the store is as it ends. */
export interface ImageSubject {
  readonly manifest: { readonly storeId: string; readonly generation: number };
  readonly files: readonly DataFile[];
  readonly cipher: FileCipher | undefined;
}

export class IndexImageFile {
  private readonly fileSystem: FileSystem;
  private readonly path: string;
  private readonly keydir: Keydir;
  /** What the keydir was filled from. */
  private readonly source: IndexImage | undefined;
  /** What the image that lies there says of the files; `undefined`: it is of no use. */
  private kept: readonly ImagedFile[] | undefined;
  private removal: Promise<unknown> = Promise.resolve();
  private reading: Promise<unknown> = Promise.resolve();
  private isStopped = false;

  constructor(
    fileSystem: FileSystem,
    directory: string,
    keydir: Keydir,
    source: IndexImage | undefined,
  ) {
    this.fileSystem = fileSystem;
    this.path = fileSystem.join(directory, IMAGE_NAME);
    this.keydir = keydir;
    this.source = source;
    this.kept = source?.files;
  }

  /** Removes what lies there. Failing, it lies there until the store is closed, and counts for nothing. */
  remove(): Promise<unknown> {
    this.kept = undefined;
    this.removal = this.removal
      .then(() => unlinkIfPresent(this.fileSystem, this.path))
      .catch(() => undefined);
    this.reading = this.reading.then(() => this.readRest());
    return this.removal;
  }

  /**
   * Has an image of the store as it ends; nobody may use the keydir from now on. A failure costs the next
   * open some time and nothing else.
   */
  async write(subject: ImageSubject): Promise<void> {
    // Without its image the store has lost nothing any more.
    this.source?.reportTo(undefined);
    await this.removal;
    await this.reading;
    const { fileSystem, path, keydir } = this;
    if (this.isStillTrue(subject.files)) {
      const isRenumbered = await renumberIndexImage(fileSystem, path, subject.manifest).catch(
        () => false,
      );
      if (isRenumbered) return;
    }
    try {
      await inTurns(keydir.tables.prepare());
      const tables = new TableWriter();
      keydir.save(tables);
      // All of it has been read. Not every file system replaces a file that is open.
      await this.source?.close();
      const { files, cipher } = subject;
      await writeIndexImage(fileSystem, path, subject.manifest, { files, cipher, tables });
    } catch {
      await unlinkIfPresent(fileSystem, `${path}.tmp`).catch(() => undefined);
    }
  }

  /** Ends reading in the background, before the image is closed. */
  async stop(): Promise<void> {
    this.isStopped = true;
    await this.reading;
  }

  /** A failure stops the store; whoever calls it next hears why. */
  private async readRest(): Promise<void> {
    if (this.source === undefined) return;
    try {
      await inTurns(this.keydir.tables.readRest(), () => this.isStopped);
    } catch {
      return;
    }
    if (!this.isStopped) await this.source.close().catch(() => undefined);
  }

  /** Without a write the keys are the same; merges and hints show in the files. */
  private isStillTrue(files: readonly DataFile[]): boolean {
    const { kept } = this;
    if (kept === undefined || kept.length !== files.length) return false;
    const known = new Map(kept.map((file) => [file.id, file]));
    return files.every((file) => {
      const then = known.get(file.id);
      return (
        then?.size === file.size &&
        then.salt === file.salt &&
        then.liveBytes === file.liveBytes &&
        then.minSequence === file.minSequence &&
        then.hintedBytes === file.hintedBytes
      );
    });
  }
}

/** Takes steps with a turn of the event loop after each. */
async function inTurns(steps: Iterator<void>, isEnough = () => false): Promise<void> {
  while (!isEnough() && steps.next().done !== true) await turnOfEventLoop();
}
