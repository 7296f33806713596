/** Holds the directory through which a host reaches its snapshots. The log holds its own. */

import { HeldDirectory } from "@titan/platform";
import { NodeFileSystem } from "../../wal/node-ports.js";
import { makeDurableDirectory } from "../../wal/open-directory.js";
import type { FileSystem } from "../../wal/ports.js";

/** Where the snapshots of a host are. */
export interface SnapshotPlace {
  readonly fileSystem: FileSystem;
  readonly directory: string;
}

/**
 * Leads to the host's snapshots after the directory was moved, and when other data has taken its
 * path. The host that it is given to releases it on closing, because a program may close the host
 * and the log separately.
 */
export class HostDirectory implements SnapshotPlace {
  readonly fileSystem: FileSystem;
  readonly directory: string;
  /** The path by which the operating system finds the held directory, whatever it is called. */
  readonly systemPath: string;
  readonly #held: HeldDirectory<FileSystem>;

  /**
   * @param path absolute, of the directory to hold, which exists
   * @param snapshots the directory of the snapshots: `path`, or one inside it
   */
  constructor(
    fileSystem: FileSystem,
    path: string,
    snapshots = fileSystem.join(path, "snapshots"),
  ) {
    this.#held = new HeldDirectory(fileSystem, path);
    this.fileSystem = this.#held.fileSystem;
    this.directory = snapshots;
    this.systemPath = this.#held.systemPath;
  }

  release(): void {
    this.#held.release();
  }
}

/**
 * Holds a directory on this machine's disk. A program's own file system may depend on the paths
 * that it is given, so there the path is only made absolute.
 */
export async function holdSnapshots(given: SnapshotPlace): Promise<SnapshotPlace> {
  if (given instanceof HostDirectory) return given;
  const { fileSystem } = given;
  const directory = fileSystem.resolve?.(given.directory) ?? given.directory;
  if (fileSystem.constructor !== NodeFileSystem) return { fileSystem, directory };
  await makeDurableDirectory(fileSystem, directory);
  return new HostDirectory(fileSystem, directory, directory);
}

export function releaseSnapshots(place: SnapshotPlace): void {
  if (place instanceof HostDirectory) place.release();
}
