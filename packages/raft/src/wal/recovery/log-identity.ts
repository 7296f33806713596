/**
 * Manages the file `raft-wal.id`, which identifies the log in a directory. The same ID is in the
 * header of each segment.
 *
 * The file is created after the first segment and never changes. So a directory that has it but no
 * segments has lost its log, and must not be treated as new: a member that has forgotten its votes
 * must not vote again.
 */

import { readSmallFile, replaceFile } from "@titan/platform";
import { decodeIdFile, encodeIdFile } from "../id-file.js";
import type { FileSystem } from "../ports.js";
import type { LogId } from "../segment-header.js";

export const IDENTITY_NAME = "raft-wal.id";
const MAGIC = "TITANRID";

/** @throws RaftWalError `RAFT_WAL_DAMAGED` */
export async function readIdentity(
  fileSystem: FileSystem,
  directory: string,
): Promise<LogId | undefined> {
  const path = fileSystem.join(directory, IDENTITY_NAME);
  const bytes = await readSmallFile(fileSystem, path);
  if (bytes === undefined) return undefined;
  const damage = `${path} is damaged; if the segments are intact, remove it and it will be recreated`;
  const id = decodeIdFile(MAGIC, bytes, damage);
  return [id.readUInt32LE(0), id.readUInt32LE(4)];
}

/** Writes the identity, durably. */
export async function writeIdentity(
  fileSystem: FileSystem,
  directory: string,
  logId: LogId,
): Promise<void> {
  await replaceFile(fileSystem, directory, IDENTITY_NAME, encodeIdentity(logId));
}

export function encodeIdentity(logId: LogId): Buffer {
  return encodeIdFile(MAGIC, (id) => {
    id.writeUInt32LE(logId[0], 0);
    id.writeUInt32LE(logId[1], 4);
  });
}
