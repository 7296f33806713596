/**
 * Errors on their way from node to node.
 *
 *     text code · flag (outcome unknown) · text message · varint count · per entry of metadata: text, text
 *
 * A text is a varint of its length in bytes, then UTF-8; a flag a byte, 0 or 1.
 */

import { ByteReader, ByteWriter } from "@titan/platform";
import { KV_ERROR_CODES, KvError, type KvErrorCode } from "../kv/kv-error.js";
import { readMetadata, writeMetadata } from "../shard/commands/fields.js";

/** Longer words are cut: they are for people. */
const MAX_MESSAGE_CHARACTERS = 1024;
const CODES: ReadonlySet<string> = new Set(KV_ERROR_CODES);

export function encodeError(error: KvError): Uint8Array {
  const writer = new ByteWriter();
  writer.text(error.code);
  writer.flag(error.outcome === "unknown");
  writer.text(error.message.slice(0, MAX_MESSAGE_CHARACTERS));
  writeMetadata(writer, error.metadata);
  return writer.finish();
}

/**
 * The error of a peer. A code that this version does not know becomes `INTERNAL`, with the outcome kept.
 * @throws MalformedBytes
 */
export function decodeError(bytes: Uint8Array): KvError {
  const reader = new ByteReader(bytes);
  const code = reader.text();
  const outcome = reader.flag() ? "unknown" : "not-applied";
  const message = reader.text();
  const metadata = readMetadata(reader);
  reader.expectEnd();
  if (isCode(code)) return new KvError({ code, message, outcome, metadata });
  return new KvError({ code: "INTERNAL", message: `${code}: ${message}`, outcome, metadata });
}

function isCode(code: string): code is KvErrorCode {
  return CODES.has(code);
}
