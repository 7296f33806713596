/**
 * Computes how much of a keyspace's quota a quorum write needs. That amount is reserved from before the
 * write starts until the key's replicas have stored it.
 */

import { EMPTY, remove, type VersionVector } from "@titan/versions";
import type { RequestScope } from "../../model/request-scope.js";
import type { Usage } from "../../shard/state/shard-usage.js";
import { type QuorumRecord, type QuorumValue, valueBytesOf } from "./record-codec.js";
import type { RecordStore } from "./record-store.js";
import { isSameWrite } from "./siblings.js";
import { RECORD_KEY_HEADER_BYTES } from "./store-keys.js";

/**
 * @returns undefined without a quota; else it resolves with a function that ends the reservation,
 *   or rejects with `QUOTA_EXCEEDED` or `TIMED_OUT`
 */
export type ReserveQuota = (
  storeKey: Uint8Array,
  growth: () => Usage,
  scope: RequestScope,
) => Promise<() => void> | undefined;

interface Write {
  readonly storeKey: Uint8Array;
  readonly seen: VersionVector | undefined;
  readonly values: readonly QuorumValue[];
}

/** Returns the keys and bytes that the write would add, given this node's current record. */
export function growthOfWrite(store: RecordStore, { storeKey, seen, values }: Write): Usage {
  const before = recordOf(store, storeKey);
  const kept = seen === undefined ? EMPTY : remove(before, seen);
  const keys = before.siblings.length === 0 ? 1 : 0;
  let bytes = valueBytesOf(kept) - valueBytesOf(before);
  for (const value of values) {
    const isRetry = kept.siblings.some((sibling) => isSameWrite(sibling.value, value));
    if (!isRetry) bytes += value.value.length;
  }
  return { keys, bytes: bytes + keys * (storeKey.length - RECORD_KEY_HEADER_BYTES) };
}

function recordOf(store: RecordStore, storeKey: Uint8Array): QuorumRecord {
  try {
    return store.latest(storeKey) ?? EMPTY;
  } catch {
    // The store is closed or has failed, so the write fails when it starts.
    return EMPTY;
  }
}
