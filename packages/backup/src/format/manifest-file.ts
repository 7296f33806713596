/** The copy of a manifest outside its backup's data. That of an encrypted backup is encrypted too. */

import { checkOptions } from "@titan/platform";
import {
  type BackupManifest,
  checksumOf,
  parseManifest,
  type StoredManifest,
} from "../model/manifest.js";
import type { VerifyOptions } from "../model/options.js";
import { Frames } from "./frames.js";

type KeyOption = Pick<VerifyOptions, "encryptionKey">;

const KEY_OPTION = { encryptionKey: true } as const;
const NAME = "the manifest";

/**
 * Returns the text of a manifest file, which `base` accepts. That of an encrypted backup needs the
 * backup's key, and shows only its ID, time and key check.
 * @throws BackupError `BACKUP_KEY`
 */
export async function encodeManifest(
  manifest: BackupManifest,
  options: KeyOption = {},
): Promise<string> {
  checkOptions(options, KEY_OPTION, "encodeManifest()");
  return manifestText(manifest, await framesOf(manifest, options, NAME));
}

/**
 * Reads the contents of a manifest file. That of an encrypted backup needs the backup's key.
 * @throws BackupError `BACKUP_KEY`, `BACKUP_CORRUPT`, `BACKUP_FORMAT`
 */
export async function decodeManifest(
  bytes: Uint8Array,
  options: KeyOption = {},
): Promise<BackupManifest> {
  checkOptions(options, KEY_OPTION, "decodeManifest()");
  const stored = parseManifest(bytes, NAME);
  return "sealed" in stored
    ? unsealed(stored, await framesOf(stored, options, NAME), NAME)
    : stored;
}

/** @throws BackupError unless the key is that of the manifest's backup */
export function framesOf(
  { header }: StoredManifest,
  { encryptionKey }: KeyOption,
  name: string,
): Promise<Frames> {
  return Frames.open(Buffer.from(header, "base64"), encryptionKey, name);
}

/** @param frames those of the manifest's backup, at any position */
export async function manifestText(manifest: BackupManifest, frames: Frames): Promise<string> {
  let stored: StoredManifest = manifest;
  if (frames.isEncrypted) {
    const { version, id, startedAt, header } = manifest;
    const frame = await frames.rewound().encode(Buffer.from(JSON.stringify(manifest)));
    const fields = { version, id, startedAt, header, sealed: frame.toString("base64") };
    stored = { ...fields, checksum: checksumOf(fields) };
  }
  return `${JSON.stringify(stored, undefined, 2)}\n`;
}

/** @throws BackupError unless a sealed manifest is of the backup that has these frames */
export async function unsealed(
  stored: StoredManifest,
  frames: Frames,
  name: string,
): Promise<BackupManifest> {
  if (!("sealed" in stored)) return stored;
  const frame = Buffer.from(stored.sealed, "base64");
  let at = 0;
  const read = async (count: number): Promise<Buffer> => frame.subarray(at, (at += count));
  return parseManifest(await frames.rewound().decode(read, name), name) as BackupManifest;
}
