/**
 * Encrypts the files that a store wrote before it had a key. A merge rewrites them, so a crash loses
 * nothing, and the next opening continues with the files that remain.
 */

import { type FileSystem, syncNames, unlinkIfPresent } from "@titan/platform";
import { hintFileName } from "../../files/data-file.js";
import { DATA_HEADER_BYTES, decodeDataFileHeader } from "../../files/format/data-file-header.js";
import { BitcaskError, isBitcaskError } from "../../model/errors.js";
import { writeFailure } from "../../model/system/io-errors.js";
import type { Store } from "../store.js";
import { type DirectoryContext, HOLDS_NAME } from "./directory.js";
import { SEALED_RECEIPTS, UNSEALED_RECEIPTS } from "./receipt-files.js";

/**
 * Resolves once no data file, hint file or run of a store with a key is unencrypted. Opening has
 * already removed an unencrypted index image.
 * @throws BitcaskError as a merge does
 */
export async function encryptStore({ parts, merger }: Store): Promise<void> {
  const { keys, files, manifest, directory } = parts;
  const { fileSystem } = parts.options;
  if (keys.currentKeyId === 0) return;
  const plainFiles = files.list().filter(({ keyId }) => keyId === 0);
  const runs = manifest.current.indexState?.layout.flat(2) ?? [];
  if (plainFiles.length === 0 && runs.every(({ keyId }) => keyId !== 0)) return;
  try {
    await merger.mergeAll(false);
    // A merge ignores a file that it cannot remove, but here that would leave the data readable.
    for (const { id, path } of plainFiles) {
      await unlinkIfPresent(fileSystem, path);
      await unlinkIfPresent(fileSystem, fileSystem.join(directory, hintFileName(id)));
    }
    await syncNames(fileSystem, directory);
  } catch (error) {
    throw unfinished(isBitcaskError(error) ? error : writeFailure(error, "encrypt", directory));
  }
}

/**
 * Removes the keys and values that the owner of a shared store has left for its successor. No call
 * waits for them, since all processes have to stop before a store can get its first key.
 * @param keepsHolds whether the caller rewrites the file of holds instead
 */
export async function removePlainSideFiles(
  { fileSystem, directory }: DirectoryContext,
  keepsHolds: boolean,
): Promise<void> {
  for (const name of await fileSystem.list(directory)) {
    const hasReceipts = SEALED_RECEIPTS.test(name) || UNSEALED_RECEIPTS.test(name);
    if (hasReceipts || (name === HOLDS_NAME && !keepsHolds))
      await unlinkIfPresent(fileSystem, fileSystem.join(directory, name));
  }
}

/**
 * Refuses to encrypt a store while a folder that `repair` has made would keep its data readable.
 * Such a folder may have the only copy of a record, so it is not removed.
 * @param names those in the store's directory
 * @param hasPlainFiles whether the store itself has an unencrypted data file
 * @throws BitcaskError `BITCASK_INCOMPATIBLE`
 */
export async function refusePlainRemains(
  { fileSystem, directory }: DirectoryContext,
  names: readonly string[],
  hasPlainFiles: boolean,
): Promise<void> {
  for (const name of names.filter((one) => /^damaged-\d+$/.test(one))) {
    const folder = fileSystem.join(directory, name);
    for (const kept of await fileSystem.list(folder)) {
      if (!hasPlainFiles && !(await isPlainData(fileSystem, fileSystem.join(folder, kept))))
        continue;
      const message =
        `${folder} has files that repair set aside, and that would stay unencrypted; ` +
        "delete that folder or move it out of the store, and open the store with the key again";
      throw new BitcaskError({ code: "BITCASK_INCOMPATIBLE", message, file: folder });
    }
  }
}

async function isPlainData(fileSystem: FileSystem, path: string): Promise<boolean> {
  if (!path.endsWith(".data")) return false;
  const header = Buffer.alloc(DATA_HEADER_BYTES);
  try {
    const handle = await fileSystem.open(path, "read");
    await handle.read(header, 0).finally(() => handle.close());
    return decodeDataFileHeader(header, path).keyId === 0;
  } catch {
    // The file was set aside for its damage, which must not keep an encrypted store from opening.
    return false;
  }
}

function unfinished(cause: BitcaskError): BitcaskError {
  const { code, file, offset } = cause;
  const message =
    `the store's existing files could not all be encrypted: ${cause.message}. The next opening ` +
    "with the key continues; until then, the store opens with the key and readOnly: true";
  return new BitcaskError({ code, message, file, offset, cause });
}
