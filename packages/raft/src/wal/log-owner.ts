/**
 * Manages the file `raft-wal.node`, which records the node ID that a log belongs to. A log holds
 * votes and acknowledgements, which are valid only for the node that gave them.
 */

import { readSmallFile, reasonOf, replaceFile } from "@titan/platform";
import { readU64, writeU64 } from "./byte-layout.js";
import { RaftWalError, toReadError, toShortage } from "./errors.js";
import { decodeIdFile, encodeIdFile } from "./id-file.js";
import type { FileSystem } from "./ports.js";

const NAME = "raft-wal.node";
const MAGIC = "TITANRND";

/** @throws as `RaftWal.bindTo` */
export async function bindDirectory(
  fileSystem: FileSystem,
  directory: string,
  nodeId: number,
): Promise<void> {
  const path = fileSystem.join(directory, NAME);
  const found = await readSmallFile(fileSystem, path).catch((error: unknown) => {
    throw toReadError(error, path);
  });
  if (found !== undefined) {
    const damage = `${path} is damaged; if this is the node's own directory, remove the file and it will be recreated`;
    const owner = readU64(decodeIdFile(MAGIC, found, damage), 0);
    if (owner === nodeId) return;
    const message =
      `the log in ${directory} belongs to node ${owner}, but nodeId is ${nodeId}; start it as node ${owner}, ` +
      `or give node ${nodeId} its own directory (an empty one if it is a new member)`;
    throw new RaftWalError({ code: "RAFT_WAL_WRONG_NODE", message });
  }
  try {
    const bytes = encodeIdFile(MAGIC, (id) => writeU64(id, nodeId, 0));
    await replaceFile(fileSystem, directory, NAME, bytes);
  } catch (error) {
    // A full disk must not keep a member from starting. The next start writes the file.
    if (toShortage(error, path) !== undefined) return;
    const message = `cannot write ${path}: ${reasonOf(error)}`;
    throw new RaftWalError({ code: "RAFT_WAL_WRITE_FAILED", message }, { cause: error });
  }
}
