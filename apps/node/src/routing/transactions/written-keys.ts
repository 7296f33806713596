/**
 * Encodes the list of all keys that a transaction writes, for its log entry on each shard. A backup
 * after a lost majority uses the list to report the keys of partly applied transactions.
 */

import type { TxnOperation } from "../../model/kv/requests.js";
import { encode } from "../../model/layout.js";
import { WRITTEN_KEYS } from "../../shard/tracking.js";
import type { Plan } from "./plan.js";

const MAX_BYTES = 4096;
/** Limits the total size, since each shard of the transaction stores its own copy of the list. */
const MAX_BYTES_OF_ALL_PARTS = 32 * 1024;
const SIZE_BYTES = 2;
const OMITTED = new Uint8Array(0);

/** @returns no bytes if the list would be too large */
export function encodeWrittenKeys({ home, others }: Plan): Uint8Array {
  const maxBytes = Math.min(MAX_BYTES, MAX_BYTES_OF_ALL_PARTS / (others.length + 1));
  const keys = { then: [] as Uint8Array[], otherwise: [] as Uint8Array[] };
  let bytes = 2 * SIZE_BYTES;
  const add = (steps: readonly TxnOperation[], to: Uint8Array[]): void => {
    for (const { type, key } of steps) {
      if (type === "get") continue;
      bytes += SIZE_BYTES + key.length;
      to.push(key);
    }
  };
  for (const part of [...others, home]) {
    add(part.then, keys.then);
    add(part.otherwise, keys.otherwise);
    if (bytes > maxBytes) return OMITTED;
  }
  return encode(WRITTEN_KEYS, keys, bytes);
}
