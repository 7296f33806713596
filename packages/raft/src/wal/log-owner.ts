/**
 * The file `raft-wal.node`: the node ID that a log belongs to. A log holds votes and
 * acknowledgements, which are worthless in another node's name. Earlier releases ignore the file.
 *
 *     0  8  magic "TITANRND"
 *     8  8  node ID
 *    16  4  CRC-32 of bytes 0 to 15
 */

import { readSmallFile, reasonOf, replaceFile } from "@titan/platform";
import { checksum, readU64, writeU64 } from "./byte-layout.js";
import { RaftWalError, toReadError, toShortage } from "./errors.js";
import type { FileSystem } from "./ports.js";

const NAME = "raft-wal.node";
const MAGIC = Buffer.from("TITANRND", "latin1");
const BYTES = 20;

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
    assertOwner(`the log in ${directory}`, decodeOwner(found, path), nodeId);
    return;
  }
  try {
    await replaceFile(fileSystem, directory, NAME, encodeOwner(nodeId));
  } catch (error) {
    // A full disk must not keep a member from starting. The next start writes the file.
    if (toShortage(error, path) !== undefined) return;
    const message = `cannot write ${path}: ${reasonOf(error)}`;
    throw new RaftWalError({ code: "RAFT_WAL_WRITE_FAILED", message }, { cause: error });
  }
}

/** @throws RaftWalError `RAFT_WAL_WRONG_NODE` */
function assertOwner(log: string, owner: number, nodeId: number): void {
  if (owner === nodeId) return;
  const message =
    `${log} belongs to node ${owner}, but nodeId is ${nodeId}; start it as node ${owner}, or give ` +
    `node ${nodeId} its own directory (an empty one if it is a new member)`;
  throw new RaftWalError({ code: "RAFT_WAL_WRONG_NODE", message });
}

function encodeOwner(nodeId: number): Buffer {
  const bytes = Buffer.alloc(BYTES);
  MAGIC.copy(bytes, 0);
  writeU64(bytes, nodeId, 8);
  bytes.writeUInt32LE(checksum(bytes, 0, 16, 0), 16);
  return bytes;
}

function decodeOwner(bytes: Buffer, path: string): number {
  const isIntact =
    bytes.length === BYTES &&
    bytes.subarray(0, 8).equals(MAGIC) &&
    bytes.readUInt32LE(16) === checksum(bytes, 0, 16, 0);
  if (isIntact) return readU64(bytes, 8);
  const message = `${path} is damaged; if this is the node's own directory, remove the file and it will be recreated`;
  throw new RaftWalError({ code: "RAFT_WAL_DAMAGED", message });
}
