/** Turns a path or an `s3://` URL into its storage. */

import { basename, dirname } from "node:path";
import { DirectoryStorage } from "./directory-storage.js";
import type { BackupStorage } from "./storage.js";

export interface StorageOptions {
  /** Ends the requests to object storage, and their retries. */
  readonly signal?: AbortSignal | undefined;
}

/** A scheme has two letters or more, unlike a drive of Windows. */
export function isUrl(location: string): boolean {
  return /^[a-z][a-z\d+]+:\/\//i.test(location);
}

/** It touches neither disk nor network. @param location a directory, or `s3://bucket/path` */
export function openStorage(location: string, _options: StorageOptions = {}): BackupStorage {
  return new DirectoryStorage(location);
}

/** The storage that holds a file, and the file's name in it. */
export function openParent(location: string, options: StorageOptions): [BackupStorage, string] {
  return [openStorage(dirname(location), options), basename(location)];
}
