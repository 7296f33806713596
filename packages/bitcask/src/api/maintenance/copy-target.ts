/**
 * The target directory of a checkpoint or a restore. A marker file flags it as incomplete from
 * before the first file is written until the manifest is durable. After a crash, the copy is
 * therefore complete, absent, or refused when opened.
 */

import { createSyncedFile, type FileSystem, posixCode, syncNames } from "@titan/platform";
import { createDirectory, INCOMPLETE_NAME, syncAncestors } from "../../engine/open/directory.js";
import { encodeManifest, MANIFEST_NAME, type Manifest } from "../../files/format/manifest.js";
import { BitcaskError } from "../../model/errors.js";
import { isSystemName } from "../../model/system/file-system-limits.js";

export class CopyTarget {
  readonly fileSystem: FileSystem;
  readonly directory: string;
  readonly #hasMadeDirectory: boolean;
  readonly #names: string[] = [];

  private constructor(fileSystem: FileSystem, directory: string, hasMadeDirectory: boolean) {
    this.fileSystem = fileSystem;
    this.directory = directory;
    this.#hasMadeDirectory = hasMadeDirectory;
  }

  /**
   * Creates the marker and runs `fill`, which must call `complete`. On failure, the created files
   * are removed.
   * @param directory an absolute path
   * @throws BitcaskError `BITCASK_TARGET_NOT_EMPTY`
   */
  static async fill<T>(
    fileSystem: FileSystem,
    directory: string,
    fill: (target: CopyTarget) => Promise<T>,
  ): Promise<T> {
    const isMissing = (await fileSystem.stat(directory)) === undefined;
    await createDirectory(fileSystem, directory, true);
    const target = new CopyTarget(fileSystem, directory, isMissing);
    await target.#assertEmpty();
    try {
      await target.#createMarker();
      // Another copy may have begun and ended since the first listing.
      await target.#assertEmpty();
      await syncNames(fileSystem, directory);
      await syncAncestors({ fileSystem, directory });
      return await fill(target);
    } catch (error) {
      await target.#abandon();
      throw error;
    }
  }

  /** Returns the path for a new file, and records its name for cleanup after a failure. */
  claim(name: string): string {
    this.#names.push(name);
    return this.fileSystem.join(this.directory, name);
  }

  /** Writes the manifest and removes the mark. All files must have been written and synced. */
  async complete(manifest: Manifest): Promise<void> {
    const { fileSystem, directory } = this;
    const path = this.claim(MANIFEST_NAME);
    const aside = this.claim(`${MANIFEST_NAME}.tmp`);
    await createSyncedFile(fileSystem, aside, encodeManifest(manifest));
    await syncNames(fileSystem, directory);
    await fileSystem.rename(aside, path);
    await syncNames(fileSystem, directory);
    await fileSystem.unlink(fileSystem.join(directory, INCOMPLETE_NAME));
    await syncNames(fileSystem, directory);
  }

  /** @throws BitcaskError `BITCASK_TARGET_NOT_EMPTY` if there is a file that this copy has not created */
  async #assertEmpty(): Promise<void> {
    const names = await this.fileSystem.list(this.directory);
    const found = names.find((name) => !isSystemName(name) && !this.#names.includes(name));
    if (found !== undefined) throw this.#notEmpty(found);
  }

  /** Only one copy can create the marker, so it also keeps other copies out of the directory. */
  async #createMarker(): Promise<void> {
    try {
      await createSyncedFile(this.fileSystem, this.claim(INCOMPLETE_NAME), new Uint8Array(0));
    } catch (error) {
      if (posixCode(error) !== "EEXIST") throw error;
      // The marker belongs to another copy, so the cleanup must leave it.
      this.#names.pop();
      throw this.#notEmpty(INCOMPLETE_NAME);
    }
  }

  #notEmpty(name: string): BitcaskError {
    const { directory } = this;
    const message = `${directory} is not empty (${name}); the target must be a new or empty directory`;
    return new BitcaskError({ code: "BITCASK_TARGET_NOT_EMPTY", message, file: directory });
  }

  /** Removes the created files. */
  async #abandon(): Promise<void> {
    const { fileSystem, directory } = this;
    // The marker is removed last, and only if all other files could be removed.
    let isClean = true;
    for (const name of [...this.#names].reverse()) {
      if (name === INCOMPLETE_NAME && !isClean) return;
      const path = fileSystem.join(directory, name);
      await fileSystem.unlink(path).catch((error: unknown) => {
        if (posixCode(error) !== "ENOENT") isClean = false;
      });
    }
    if (this.#hasMadeDirectory) await fileSystem.removeDirectory(directory).catch(() => undefined);
  }
}
