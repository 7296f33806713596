/** Keeps the data of a cluster that is encrypted at rest out of backups that are not. */

import type { ClusterCalls } from "../model/cluster-calls.js";
import { BackupError } from "../model/errors.js";
import type { BackupOptions } from "../model/options.js";

type EncryptionOptions = Pick<BackupOptions, "encryptionKey" | "encryption">;

export function checkEncryptionOptions({ encryptionKey, encryption }: EncryptionOptions): void {
  if (encryption === undefined) return;
  if ((encryption as unknown) !== false)
    throw new TypeError("encryption can only be false; to encrypt, pass encryptionKey");
  if (encryptionKey !== undefined)
    throw new TypeError("specify encryptionKey or encryption: false, not both");
}

/** @throws BackupError `BACKUP_KEY` if the cluster is encrypted, and the options have made no choice */
export async function checkEncryption(
  calls: ClusterCalls,
  { encryptionKey, encryption }: EncryptionOptions,
): Promise<void> {
  if (encryptionKey !== undefined || encryption === false) return;
  if (!(await calls.read("getStatus", {})).encrypted) return;
  throw new BackupError(
    "BACKUP_KEY",
    "the cluster is encrypted at rest, but this backup would not be: add --encryption-key-file and " +
      "start a new backup, or accept that with --no-encryption (SDK: encryptionKey, or encryption: false)",
  );
}
