import type { Bitcask, EncryptionOptions } from "@titan/bitcask";

/**
 * Rewrites the files of a store that are in the clear or under another key.
 * @returns whether none is left; a damaged file cannot be rewritten
 */
export async function reencryptStore(
  db: Bitcask,
  encryption: EncryptionOptions | undefined,
): Promise<boolean> {
  const isDone = () => db.stats().files.every((file) => file.encryptionKeyId === encryption?.keyId);
  if (!isDone()) await db.merge();
  return isDone();
}
