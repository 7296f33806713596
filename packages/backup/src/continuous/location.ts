/** Opens the location of a backup, and detects whether it holds a continuous one. */

import { posixCode } from "@titan/platform";
import { FEED_FILE } from "../format/feed-names.js";
import type { VerifyOptions } from "../model/options.js";
import type { BackupStorage } from "../model/storage.js";
import { DirectoryStorage } from "../storage/directory-storage.js";
import { openStorage } from "../storage/open-storage.js";

export function toStorage(location: string | BackupStorage, signal?: AbortSignal): BackupStorage {
  const storage = typeof location === "string" ? openStorage(location, { signal }) : location;
  return storage instanceof DirectoryStorage
    ? storage.withHooks({ ownedLike: FEED_FILE })
    : storage;
}

/** Whether a directory or `s3://` URL has a continuous backup. */
export async function isFeed(
  location: string | BackupStorage,
  { signal }: Pick<VerifyOptions, "signal"> = {},
): Promise<boolean> {
  const reader = await toStorage(location, signal)
    .open(FEED_FILE)
    .catch((error: unknown) => {
      if (posixCode((error as Error).cause) !== "ENOTDIR") throw error;
    });
  await reader?.close();
  return reader !== undefined;
}
