/** Checks and reads backups without a cluster. */
import { checkOptions } from "@titan/platform";
import { openChain, verifySource } from "./chain.js";
import type { BackupManifest } from "./manifest.js";
import {
  type BackupEntry,
  type BackupSource,
  VERIFY_OPTIONS,
  type VerifyOptions,
} from "./options.js";
import { openSource } from "./sources.js";

/**
 * Checks every byte of a backup. Given a list, it also checks that they can be restored together.
 * @returns the manifest of the newest one
 * @throws BackupError
 */
export async function verifyBackup(
  sources: BackupSource | readonly BackupSource[],
  options: VerifyOptions = {},
): Promise<BackupManifest> {
  checkOptions(options, VERIFY_OPTIONS, "verifyBackup()");
  if (Array.isArray(sources)) {
    const chain = await openChain(sources, options);
    await chain.close();
    return chain.manifest;
  }
  const source = await openSource(sources as BackupSource, false);
  try {
    return (await verifySource(source, options)).manifest;
  } finally {
    await source.close();
  }
}

/**
 * Verifies a full backup with its incremental ones, then yields the entries that the newest shows.
 * @throws BackupError
 */
export async function* readBackup(
  sources: BackupSource | readonly BackupSource[],
  options: VerifyOptions = {},
): AsyncIterableIterator<BackupEntry> {
  checkOptions(options, VERIFY_OPTIONS, "readBackup()");
  const chain = await openChain(sources, options);
  try {
    const names = new Map(chain.manifest.keyspaces.map(({ id, name }) => [id, name]));
    for await (const { pin, keyspaceId, entries } of chain.pages()) {
      const keyspace = names.get(keyspaceId) ?? "";
      for (const { key, value, revision, ttlMs } of entries) {
        const expiresAtMs = ttlMs === undefined ? undefined : pin.pinnedAtMs + ttlMs;
        yield { keyspace, key, value, shard: pin.shard, revision, expiresAtMs };
      }
    }
  } finally {
    await chain.close();
  }
}
