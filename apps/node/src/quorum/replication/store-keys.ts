/**
 * Builds and parses the keys of the quorum store (docs/formats/quorum.md). A record key consists of the
 * *token* (the 64-bit hash that selects the shard), the keyspace number and the user's key.
 */

import { tokenOf } from "@titan/ring";
import { KEYSPACE_PREFIX_BYTES } from "../../model/kv/keyspace.js";

const TOKEN_BYTES = 8;
export const RECORD_KEY_HEADER_BYTES = TOKEN_BYTES + KEYSPACE_PREFIX_BYTES;

/** The first byte of every key in the storage engine. */
export const AREA = { actors: 0, records: 1, index: 2, hints: 3, damaged: 4, journal: 5 } as const;

/** Records sort by token, so each shard is one range of them. */
export function recordKey(keyspace: number, key: Uint8Array): Buffer {
  const storeKey = Buffer.allocUnsafe(RECORD_KEY_HEADER_BYTES + key.length);
  storeKey.writeBigUInt64BE(tokenOf(key), 0);
  storeKey.writeUInt16BE(keyspace, TOKEN_BYTES);
  storeKey.set(key, RECORD_KEY_HEADER_BYTES);
  return storeKey;
}

/** The upper (0) or lower (1) 32 bits of a record's token. */
export function tokenWord(storeKey: Uint8Array, word: 0 | 1): number {
  let value = 0;
  for (let at = 4 * word; at < 4 * word + 4; at += 1) value = (value << 8) | (storeKey[at] ?? 0);
  return value >>> 0;
}

export function keyspaceOfRecord(storeKey: Uint8Array): number {
  return (storeKey[TOKEN_BYTES] ?? 0) * 0x100 + (storeKey[TOKEN_BYTES + 1] ?? 0);
}

export function userKeyOf(storeKey: Uint8Array): Uint8Array {
  return storeKey.subarray(RECORD_KEY_HEADER_BYTES);
}

export function inArea(area: number, key: Uint8Array): Buffer {
  const engineKey = Buffer.allocUnsafe(1 + key.length);
  engineKey[0] = area;
  engineKey.set(key, 1);
  return engineKey;
}

/** Each record has an empty entry that sorts by keyspace and key, for scans. */
export function indexKeyOf(engineKey: Uint8Array): Buffer {
  return inArea(AREA.index, engineKey.subarray(1 + TOKEN_BYTES));
}
