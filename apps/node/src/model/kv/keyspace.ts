/**
 * Keyspaces share one store. A store key is the keyspace's number, two bytes big-endian, and then
 * the user's key, so each keyspace is one range. Number 0 holds the server's own records.
 */

import { Buffer } from "node:buffer";

export const DEFAULT_KEYSPACE = "default";
/** Bytes before the user's key in a stored key. */
export const KEYSPACE_PREFIX_BYTES = 2;
export const SYSTEM_KEYSPACE = 0;
export const DEFAULT_KEYSPACE_NUMBER = 1;
/** Numbers take two bytes in stored keys. */
export const MAX_KEYSPACE_NUMBER = 65_535;

/** The key under which the store keeps a user's key. */
export function toStoreKey(keyspace: number, key: Uint8Array): Buffer {
  const storeKey = Buffer.allocUnsafe(KEYSPACE_PREFIX_BYTES + key.length);
  storeKey.writeUInt16BE(keyspace, 0);
  storeKey.set(key, KEYSPACE_PREFIX_BYTES);
  return storeKey;
}

/** The user's key of a stored key, as a view. */
export function fromStoreKey(storeKey: Uint8Array): Uint8Array {
  return storeKey.subarray(KEYSPACE_PREFIX_BYTES);
}

/** The prefix of all store keys of a keyspace. */
export function keyspacePrefix(keyspace: number): Buffer {
  return toStoreKey(keyspace, new Uint8Array(0));
}

export function keyspaceOf(storeKey: Uint8Array): number {
  return (storeKey[0] ?? 0) * 0x100 + (storeKey[1] ?? 0);
}

/** Turns bytes into a key for a `Map`, with one character per byte. */
export function toMapKey(bytes: Uint8Array): string {
  if (bytes instanceof Buffer) return bytes.toString("latin1");
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("latin1");
}

export const KEYSPACE_NAME = /^[a-z][a-z0-9_-]{0,63}$/;
