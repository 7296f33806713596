/**
 * Names the files in which the owners of a shared store keep receipts (`shared/owner/receipts.ts`).
 * Every opening seals them before it writes, by putting the end of the log into their names. Earlier
 * releases remove an unsealed file as a leftover of the lock, so its receipts are never judged by
 * the records of another writer.
 */
import { type FileSystem, unlinkIfPresent } from "@titan/platform";

export const UNSEALED_RECEIPTS = /^lock\.([0-9a-f]{16})$/;
/** The owner's id, the next sequence number, and whether the holds have been restored. */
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
