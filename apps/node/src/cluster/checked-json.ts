/**
 * JSON objects in files, with a checksum as their first field: `{"crc32":N,…}`. It covers the object
 * without that field. One changed digit would otherwise give another valid time or shard range.
 */
import { crc32 } from "node:zlib";

const HEAD = /^\{"crc32":(\d{1,10}),/;
const MAX_HEAD_BYTES = 20;

/** @param json an object with at least one field */
export function withChecksum(json: Uint8Array): Buffer {
  return Buffer.concat([Buffer.from(`{"crc32":${crc32(json)},`), json.subarray(1)]);
}

/** A file without a checksum, as older releases write them, comes back as it is. @throws on a mismatch */
export function withoutChecksum(file: Buffer): Buffer {
  const head = HEAD.exec(file.toString("latin1", 0, MAX_HEAD_BYTES));
  if (head === null) return file;
  const json = Buffer.concat([Buffer.from("{"), file.subarray(head[0].length)]);
  if (crc32(json) !== Number(head[1])) throw new Error("its checksum does not match");
  return json;
}
