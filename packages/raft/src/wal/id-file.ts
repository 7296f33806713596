/**
 * The layout of the small files that say which log a directory holds, and whose it is.
 *
 *     0  8  magic
 *     8  8  ID
 *    16  4  CRC-32 of bytes 0 to 15
 */

import { checksum } from "./byte-layout.js";
import { RaftWalError } from "./errors.js";

const ID_AT = 8;
const CRC_AT = 16;
const BYTES = 20;

/** @param writeId fills the 8 bytes of the ID */
export function encodeIdFile(magic: string, writeId: (id: Buffer) => void): Buffer {
  const bytes = Buffer.alloc(BYTES);
  bytes.write(magic, "latin1");
  writeId(bytes.subarray(ID_AT, CRC_AT));
  bytes.writeUInt32LE(checksum(bytes, 0, CRC_AT, 0), CRC_AT);
  return bytes;
}

/** @returns the bytes of the ID @throws RaftWalError `RAFT_WAL_DAMAGED`, with `message` */
export function decodeIdFile(magic: string, bytes: Buffer, message: string): Buffer {
  const isIntact =
    bytes.length === BYTES &&
    bytes.toString("latin1", 0, ID_AT) === magic &&
    bytes.readUInt32LE(CRC_AT) === checksum(bytes, 0, CRC_AT, 0);
  if (!isIntact) throw new RaftWalError({ code: "RAFT_WAL_DAMAGED", message });
  return bytes.subarray(ID_AT, CRC_AT);
}
