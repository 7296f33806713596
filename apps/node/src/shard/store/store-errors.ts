/** Classifies storage errors, so that callers need not know the engine's codes. */

import { BitcaskError, isBitcaskError } from "@titan/bitcask";
import { isOutOfDescriptors, reasonOf } from "@titan/platform";
import { isIndexDamage } from "../../model/kv/engine-failure.js";

/** The file `current` is damaged, so the shard's store cannot be found. */
export class DamagedDirectory extends Error {
  override readonly name = "DamagedDirectory";
}

export const isStoreError: (error: unknown) => boolean = isBitcaskError;

/** Whether stored data is unreadable, so that only another replica has it. */
export function isLoss(error: unknown): boolean {
  if (error instanceof DamagedDirectory) return true;
  return hasCode(error, "BITCASK_CORRUPT", "BITCASK_READ_FAILED") && !isIndexDamage(error);
}

/** Whether a failed write had no effect and may succeed later. */
export function isRetryableWrite(error: unknown): boolean {
  return (
    hasCode(error, "BITCASK_DISK_FULL", "BITCASK_TOO_MANY_FILES", "BITCASK_OVERLOADED") &&
    error.outcome === "not-applied"
  );
}

/** Whether a write or sync failed, leaving the contents of the disk unknown. */
export function isFatalWrite(error: unknown): boolean {
  return hasCode(error, "BITCASK_WRITE_FAILED", "BITCASK_SYNC_FAILED");
}

/** Whether a view or its store was closed during a read. */
export function isViewClosed(error: unknown): boolean {
  return hasCode(error, "BITCASK_SNAPSHOT_GONE", "BITCASK_CLOSED");
}

function hasCode(error: unknown, ...codes: BitcaskError["code"][]): error is BitcaskError {
  return isBitcaskError(error) && codes.includes(error.code);
}

/** Makes a failed sync fatal: the system may have dropped pages, which a retry would not report. */
export async function synced(sync: Promise<unknown>, file: string): Promise<void> {
  await sync.catch((cause: unknown) => {
    // Running out of file descriptors is not fatal: the directory was not even opened, so no sync
    // has failed.
    if (isOutOfDescriptors(cause)) throw cause;
    const message = `${file} could not be synced: ${reasonOf(cause)}`;
    throw new BitcaskError({ code: "BITCASK_SYNC_FAILED", message, file, cause });
  });
}
