/**
 * Renames the *receipt* files of a shared store, in which the process that serves it records the
 * results of writes for its successor (`shared/owner/receipts.ts`).
 *
 * Before it writes anything, every opening *seals* these files by adding the log's next sequence number
 * to their names. That number shows which of the writes reached the log. Earlier releases delete an
 * unsealed file as a stale lock file, so receipts are never compared with a log that another writer has
 * extended.
 */
import { type FileSystem, unlinkIfPresent } from "@titan/platform";

export const UNSEALED_RECEIPTS = /^lock\.([0-9a-f]{16})$/;
/**
 * The name has the owner's ID and the next sequence number. It ends with `.read` once the key
 * reservations that `take()` recorded in the file have been restored.
 */
export const SEALED_RECEIPTS = /^receipts\.([0-9a-f]{16})\.(\d+)(\.read)?$/;

export async function sealReceipts(
  { fileSystem, directory }: { readonly fileSystem: FileSystem; readonly directory: string },
  names: readonly string[],
  nextSequence: number,
): Promise<void> {
  for (const name of names) {
    const id = UNSEALED_RECEIPTS.exec(name)?.[1];
    if (id === undefined) continue;
    const path = fileSystem.join(directory, name);
    const sealed = fileSystem.join(directory, `receipts.${id}.${nextSequence}`);
    await fileSystem.rename(path, sealed).catch(() => unlinkIfPresent(fileSystem, path));
  }
}
