/**
 * Saves *findings*: damage that shows only when a whole file is read. Listings and quick checks
 * read no whole files, so they load the findings that a verification has saved.
 */

import { reasonOf } from "@titan/platform";
import { BackupError, type BackupErrorCode, isBackupError } from "../model/errors.js";
import { isAnswer } from "../storage/s3-client.js";
import { type FeedStore, unlessDamaged } from "./feed-store.js";

/** The damage of each base by its name, and of each delta by its sequence number. */
export type Findings = Map<string | number, BackupError>;

interface DamageRecord {
  readonly findings: readonly { of: string | number; code: BackupErrorCode; message: string }[];
}

const DAMAGE_FILE = "damage";
const MAX_FINDINGS = 10_000;

export async function loadFindings(store: FeedStore): Promise<Findings> {
  const { findings = [] } = (await unlessDamaged(store.record<DamageRecord>(DAMAGE_FILE))) ?? {};
  return new Map(findings.map(({ of, code, message }) => [of, new BackupError(code, message)]));
}

/** Saves the findings if they have changed. @returns false if the storage refuses the write */
export async function saveFindings(store: FeedStore, found: Findings): Promise<boolean> {
  const saved = await loadFindings(store);
  if (saved.size === found.size && [...found.keys()].every((of) => saved.has(of))) return true;
  const findings = [...found].map(([of, { code, message }]) => ({ of, code, message }));
  const bytes = await store.encode(DAMAGE_FILE, { findings: findings.slice(-MAX_FINDINGS) });
  return store.storage.write(DAMAGE_FILE, bytes).then(
    () => true,
    () => false,
  );
}

/**
 * Converts the error of reading a feed's file into a finding. A file with another format or
 * encryption key counts as corrupt, and one that S3 has archived counts as missing.
 * @throws the error itself if it says nothing about the file, as in an outage
 */
export function toDamage(error: unknown): BackupError {
  if (isAnswer(error, "InvalidObjectState"))
    return new BackupError("BACKUP_INCOMPLETE", reasonOf(error));
  if (!isBackupError(error) || ["BACKUP_IO", "BACKUP_DISK_FULL"].includes(error.code)) throw error;
  if (error.code === "BACKUP_INCOMPLETE") return error;
  return new BackupError("BACKUP_CORRUPT", error.message);
}
