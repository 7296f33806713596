/** The options that calls of a store take; all others are refused, see `checkOptions`. */
import { checkOptions, type OptionNames } from "@titan/platform";
import type { MergeOptions } from "./merge/merge.js";
import {
  type BatchOperation,
  checkOnDamage,
  checkSyncMode,
  type PutOptions,
  type ReadOptions,
  type ScanOptions,
  type SyncMode,
  type WriteOptions,
} from "./options.js";
import type { StoreTime } from "./time/store-time.js";

export const WRITE_OPTIONS: OptionNames<WriteOptions> = { sync: true };
export const PUT_OPTIONS: OptionNames<PutOptions> = { ttlMs: true, expiresAtMs: true, sync: true };
export const MERGE_OPTIONS: OptionNames<MergeOptions> = { all: true };
export const SCAN_OPTIONS: OptionNames<ScanOptions> = {
  prefix: true,
  gte: true,
  gt: true,
  lt: true,
  lte: true,
  reverse: true,
  limit: true,
  onDamage: true,
};
const READ_OPTIONS: OptionNames<ReadOptions> = { onDamage: true };
/** Those of a put: a deletion may be written with the same fields. */
export const OPERATION_FIELDS: OptionNames<Extract<BatchOperation, { readonly type: "put" }>> = {
  type: true,
  key: true,
  value: true,
  ttlMs: true,
  expiresAtMs: true,
};

/** @throws TypeError for other options of `getMany`, or a wrong type */
export function toOnDamage(options: ReadOptions): ReadOptions["onDamage"] {
  checkOptions(options, READ_OPTIONS, "getMany");
  return checkOnDamage(options);
}

/** The durability that a write asks for. @throws TypeError */
export function toSyncMode(options: WriteOptions | undefined, otherwise: SyncMode): SyncMode {
  const mode = options?.sync;
  if (mode === undefined) return otherwise;
  checkSyncMode(mode);
  return mode;
}

/**
 * When what is written expires, in the store's time; 0: never.
 * @throws TypeError, RangeError
 */
export function toExpiry(
  { ttlMs, expiresAtMs }: Pick<PutOptions, "ttlMs" | "expiresAtMs">,
  now: StoreTime,
): number {
  if (ttlMs === undefined && expiresAtMs === undefined) return 0;
  if (ttlMs !== undefined && expiresAtMs !== undefined) {
    throw new TypeError("give ttlMs or expiresAtMs, not both");
  }
  if (ttlMs !== undefined && !(Number.isSafeInteger(ttlMs) && ttlMs > 0)) {
    throw new RangeError(`ttlMs must be a positive integer: ${ttlMs}`);
  }
  const given = expiresAtMs ?? now.now() + (ttlMs ?? 0);
  if (!Number.isSafeInteger(given) || given < 1) {
    throw new RangeError(`expiry must be an integer of at least 1 ms: ${given}`);
  }
  if (expiresAtMs === undefined) return given;
  return Math.min(Math.max(1, now.fromWall(given)), Number.MAX_SAFE_INTEGER);
}
