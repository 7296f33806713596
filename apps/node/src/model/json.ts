/** JSON in the calls between nodes and in the files of a data directory. */

import { crc32 } from "node:zlib";
import { withLineFeeds } from "@titan/platform";
import type { z } from "zod";
import { KvError } from "./kv/kv-error.js";

const HEAD = /^\{"crc32":(\d{1,10}),/;
const MAX_HEAD_BYTES = 20;

export function encodeJson(value: unknown): Buffer {
  return Buffer.from(JSON.stringify(value));
}

/** @throws what JSON and zod throw */
export function decodeJson<Value>(schema: z.ZodType<Value>, bytes: Uint8Array): Value {
  return schema.parse(JSON.parse(Buffer.from(bytes).toString("utf8")));
}

/** Decodes the body of a peer's call. @throws KvError `FIELD_INVALID` with `message` */
export function decodeCall<Value>(
  schema: z.ZodType<Value>,
  body: Uint8Array,
  message: string,
): Value {
  try {
    return decodeJson(schema, body);
  } catch (error) {
    throw new KvError({ code: "FIELD_INVALID", message }, { cause: error });
  }
}

/**
 * Adds a checksum as the first field of a JSON object: `{"crc32":N,…}`. Without it, one corrupt
 * digit could give a wrong but valid time or shard range.
 * @param json an object with at least one field
 */
export function withChecksum(json: Uint8Array): Buffer {
  return Buffer.concat([Buffer.from(`{"crc32":${crc32(json)},`), json.subarray(1)]);
}

/** A stored file without a checksum is returned as it is. @throws on a mismatch */
export function withoutChecksum(stored: Buffer): Buffer {
  const file = withLineFeeds(stored);
  const head = HEAD.exec(file.toString("latin1", 0, MAX_HEAD_BYTES));
  if (head === null) return file;
  const json = Buffer.concat([Buffer.from("{"), file.subarray(head[0].length)]);
  if (crc32(json) !== Number(head[1])) throw new Error("its checksum does not match");
  return json;
}
