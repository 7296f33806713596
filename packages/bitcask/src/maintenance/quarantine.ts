/**
 * Where repair keeps what it takes out of a store: a folder in the store's directory, filled with second
 * names before the first ones go, so that no byte is without a name at any moment.
 */
import { syncNames } from "@titan/platform";
import { MANIFEST_NAME } from "../format/manifest.js";
import type { FileSystem } from "../ports.js";
import { linkOrCopy } from "../system/file-system-limits.js";

export class Quarantine {
  readonly directory: string;
  readonly #fileSystem: FileSystem;
  readonly #source: string;
  readonly #names: string[] = [];

  private constructor(fileSystem: FileSystem, source: string, directory: string) {
    this.#fileSystem = fileSystem;
    this.#source = source;
    this.directory = directory;
  }

  /** Makes `damaged-<n>` in `source`, the first that is free. */
  static async create(fileSystem: FileSystem, source: string): Promise<Quarantine> {
    for (let number = 1; ; number += 1) {
      const directory = fileSystem.join(source, `damaged-${number}`);
      if ((await fileSystem.stat(directory)) !== undefined) continue;
      await fileSystem.makeDirectory(directory);
      return new Quarantine(fileSystem, source, directory);
    }
  }

  /** Gives the files of these names in the store a second name here, durably. Missing ones are skipped. */
  async keep(names: readonly string[]): Promise<void> {
    const { directory } = this;
    const fileSystem = this.#fileSystem;
    for (const name of names) {
      const path = fileSystem.join(this.#source, name);
      if ((await fileSystem.stat(path)) === undefined) continue;
      this.#names.push(name);
      await linkOrCopy(fileSystem, path, fileSystem.join(directory, name));
    }
    await syncNames(fileSystem, directory);
    await syncNames(fileSystem, this.#source);
  }

  /** Paths of everything kept. */
  get paths(): string[] {
    return this.#names.map((name) => this.#fileSystem.join(this.directory, name));
  }

  /** Removes the first names, which the store no longer needs. */
  async removeOriginals(): Promise<void> {
    // The manifest has been replaced, so its name stands for the new one.
    for (const name of this.#names.filter((name) => name !== MANIFEST_NAME)) {
      await this.#fileSystem.unlink(this.#fileSystem.join(this.#source, name));
    }
    await syncNames(this.#fileSystem, this.#source);
  }

  /** The repair failed before it changed anything: the second names go again. */
  async abandon(): Promise<void> {
    for (const path of this.paths) await this.#fileSystem.unlink(path).catch(() => undefined);
    await this.#fileSystem.removeDirectory(this.directory).catch(() => undefined);
  }
}
