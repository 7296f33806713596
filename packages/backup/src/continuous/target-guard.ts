/**
 * Keeps a follower from using a target that is no longer its backup. Writes would still succeed there,
 * but nothing could be restored from them.
 *
 * A directory is checked before every change, because a volume that is not mounted leaves an empty,
 * writable one in its place. For a while, that counts as an outage, so the follower spools.
 */

import type { Timers } from "@titan/platform";
import { FEED_FILE } from "../format/feed-names.js";
import { BackupError, mismatch, permanent } from "../model/errors.js";
import { locationOf } from "../model/storage.js";
import { DirectoryStorage } from "../storage/directory-storage.js";
import type { FeedStore } from "./feed-store.js";

const REMOUNT_MS = 60_000;

export interface GuardedTarget {
  readonly store: FeedStore;
  /** @throws BackupError unless the target has the feed's header */
  readonly check: () => Promise<void>;
}

export function guardTarget(store: FeedStore, clock: Timers): GuardedTarget {
  const { storage } = store;
  const isDirectory = storage instanceof DirectoryStorage;
  const header = locationOf(storage, FEED_FILE);
  let missingSinceMs: number | undefined;
  const check = async (): Promise<void> => {
    const isOwn = await store.hasOwnHeader();
    missingSinceMs = isOwn === undefined ? (missingSinceMs ?? clock.monotonicMs()) : undefined;
    if (isOwn === true) return;
    if (missingSinceMs === undefined) {
      const advice = "if it is damaged, put back a copy or use a new target";
      throw permanent(
        mismatch(`${header} has changed since this continuous backup was started: ${advice}`),
      );
    }
    const problem = `${header} has disappeared`;
    if (isDirectory && clock.monotonicMs() < missingSinceMs + REMOUNT_MS)
      throw new BackupError("BACKUP_IO", `${problem}: check that its volume is mounted`);
    throw permanent(mismatch(`${problem}: if the backup was deleted, use a new target`));
  };
  return { store: isDirectory ? store.withStorage(storage.withHooks({ check })) : store, check };
}
