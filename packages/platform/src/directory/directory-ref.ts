/**
 * Holds a directory open, and detects when it is deleted. Link counts alone do not show that on
 * every file system.
 */

import * as fs from "node:fs";
import { posixCode } from "../any-realm.js";
import type { DirectoryRef } from "../ports.js";

/** The status of what `path` leads to, or `undefined` if it leads nowhere. */
export function statusOf(path: string): fs.BigIntStats | undefined {
  try {
    return fs.statSync(path, { bigint: true, throwIfNoEntry: false });
  } catch (error) {
    if (posixCode(error) === "ENOTDIR") return undefined;
    throw error;
  }
}

/** Changes when the file is replaced or written, or when a name in the directory changes. */
export function stampOf({ ino, size, mtimeNs, ctimeNs }: fs.BigIntStats): bigint {
  return ino + size + mtimeNs + ctimeNs;
}

export function refOnDisk(directory: string): DirectoryRef {
  if (process.platform === "win32") return refByPath(directory);
  const descriptor = fs.openSync(directory, "r");
  const held = fs.fstatSync(descriptor, { bigint: true });
  const stampAt = (path: string): bigint | undefined => {
    const found = statusOf(path);
    return found?.ino === held.ino && found.dev === held.dev ? stampOf(found) : undefined;
  };
  const systemPath = pathOf(descriptor, held);
  const isGoneIfMoved = systemPath !== undefined && !mayOpen(systemPath);
  const path = isGoneIfMoved ? fs.realpathSync(directory) : systemPath;
  if (path === undefined || stampAt(path) === undefined) {
    fs.closeSync(descriptor);
    return refByPath(directory);
  }
  // APFS keeps the link count of a deleted directory at 2, so an empty directory also counts as
  // deleted. A directory in use contains at least its lock file.
  const isDeleted = (): boolean =>
    fs.fstatSync(descriptor).nlink === 0 || stampAt(path) === undefined || isEmpty(path);
  let isOpen = true;
  return {
    systemPath: path,
    isGoneIfMoved,
    stamp: stampAt,
    isGone: () =>
      isOpen &&
      unlessRefused(() => stampAt(directory)) === undefined &&
      unlessRefused(isDeleted) === true,
    release: () => {
      if (isOpen) fs.closeSync(descriptor);
      isOpen = false;
    },
  };
}

/**
 * Refers to a directory by its path alone. This is for systems on which no path keeps leading to a
 * directory after it has moved.
 */
function refByPath(directory: string): DirectoryRef {
  const stamp = (path: string): bigint | undefined => {
    const found = statusOf(path);
    return found && stampOf(found);
  };
  return {
    systemPath: directory,
    isGoneIfMoved: true,
    stamp,
    isGone: () => !fs.existsSync(directory),
    release: () => undefined,
  };
}

/** Runs `check`, and returns `undefined` if it fails, as without a permission or a descriptor. */
export function unlessRefused<T>(check: () => T): T | undefined {
  try {
    return check();
  } catch {
    return undefined;
  }
}

function isEmpty(directory: string): boolean {
  return unlessRefused(() => fs.readdirSync(directory).length === 0) === true;
}

/** A path to an open directory through its descriptor or inode, if the system has such paths. */
function pathOf(descriptor: number, { dev, ino }: fs.BigIntStats): string | undefined {
  if (process.platform === "linux") return `/proc/self/fd/${descriptor}`;
  return process.platform === "darwin" ? `/.vol/${dev}/${ino}` : undefined;
}

/** Whether the process may open `path`. Without `--allow-all`, Deno refuses all access to `/proc`. */
function mayOpen(path: string): boolean {
  if (!("deno" in process.versions)) return true;
  try {
    fs.closeSync(fs.openSync(path, "r"));
    return true;
  } catch {
    return false;
  }
}
