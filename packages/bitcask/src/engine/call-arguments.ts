/** Checks the options and operations that calls of a store take. Unknown names are refused. */

import { CALL_OPTIONS, type CallOptions, checkPositive, ORDERED_RANGE } from "@titan/kv-common";
import { checkOptions, isBytes, isRecord, type OptionNames } from "@titan/platform";
import { EXPIRY_BYTES, RECORD_HEADER_BYTES } from "../files/format/record-format.js";
import { checkKey, checkValue } from "../model/bytes.js";
import { notApplied } from "../model/errors.js";
import {
  type BatchOperation,
  checkOnDamage,
  checkSyncMode,
  type MergeOptions,
  type PutOptions,
  type ReadOptions,
  type ScanOptions,
  type SyncMode,
  type WriteOptions,
} from "../model/options.js";
import type { StoreTime } from "../model/time/store-time.js";
import type { StoreParts } from "./store-parts.js";
import { maxEncodedBytes, plainBytes } from "./write/record-buffer.js";
import type { QueuedRecord } from "./write/write-backlog.js";

export { CALL_OPTIONS };
export const WRITE_OPTIONS: OptionNames<WriteOptions> = { sync: true, ...CALL_OPTIONS };
export const PUT_OPTIONS: OptionNames<PutOptions> = {
  ttlMs: true,
  expiresAtMs: true,
  ...WRITE_OPTIONS,
};
export const MERGE_OPTIONS: OptionNames<MergeOptions> = { all: true, ...CALL_OPTIONS };
const READ_OPTIONS: OptionNames<ReadOptions> = {
  onDamage: true,
  consistent: true,
  ...CALL_OPTIONS,
};
export const SCAN_OPTIONS: OptionNames<ScanOptions> = { ...ORDERED_RANGE, ...READ_OPTIONS };
export const ENTRY_FIELDS = { key: true, value: true, ttlMs: true, expiresAtMs: true } as const;
/** The fields of a put. A deletion may have them too, and ignores the ones it does not need. */
const OPERATION_FIELDS: OptionNames<BatchOperation & { type: "put" }> = {
  type: true,
  ...ENTRY_FIELDS,
};

/** @throws TypeError for other options of `getMany`, or a wrong type */
export function toOnDamage(options: ReadOptions): ReadOptions["onDamage"] {
  if (options === null) return undefined;
  checkOptions(options, READ_OPTIONS, "getMany");
  checkConsistent(options);
  return checkOnDamage(options);
}

/** @throws TypeError */
export function checkConsistent({ consistent }: Pick<ReadOptions, "consistent">): void {
  if (typeof (consistent ?? false) !== "boolean")
    throw new TypeError("consistent must be true or false");
}

/** The durability that a write asks for. @throws TypeError */
export function toSyncMode(options: WriteOptions | undefined, otherwise: SyncMode): SyncMode {
  const mode = options?.sync;
  if (mode === undefined) return otherwise;
  checkSyncMode(mode);
  return mode;
}

export type ExpiryTime = Pick<StoreTime, "now" | "fromWall">;

/** The expiry of a write in the store's time, or 0 for never. @throws TypeError, RangeError */
export function toExpiry(
  { ttlMs, expiresAtMs }: Pick<PutOptions, "ttlMs" | "expiresAtMs">,
  time: ExpiryTime,
): number {
  if (ttlMs === undefined && expiresAtMs === undefined) return 0;
  if (ttlMs !== undefined && expiresAtMs !== undefined) {
    throw new TypeError("specify ttlMs or expiresAtMs, not both");
  }
  checkPositive(ttlMs, "ttlMs");
  const given = expiresAtMs ?? time.now() + (ttlMs ?? 0);
  if (!Number.isSafeInteger(given) || given < 1) {
    throw new RangeError(`expiry must be an integer of at least 1 ms: ${given}`);
  }
  if (expiresAtMs === undefined) return given;
  // The value is probably in seconds: read that way, this range covers the years 2001 to 2286.
  if (given >= 1e9 && given < 1e10 && time.now() > 1e12) {
    throw new RangeError(
      `expiresAtMs ${given} is in 1970, so the write would remove the key; multiply seconds by 1000`,
    );
  }
  return Math.min(Math.max(1, time.fromWall(given)), Number.MAX_SAFE_INTEGER);
}

/** Reads each clock at most once, so that the keys of a call with the same TTL expire together. */
class CallTime implements ExpiryTime {
  readonly #time: ExpiryTime;
  #nowMs: number | undefined;
  #aheadMs: number | undefined;

  constructor(time: ExpiryTime) {
    this.#time = time;
  }

  now(): number {
    return (this.#nowMs ??= this.#time.now());
  }

  fromWall(wallMs: number): number {
    return wallMs + (this.#aheadMs ??= this.#time.fromWall(0));
  }
}

/** Checks the operations of a batch against the store's limits and turns them into records. */
export function batchRecords(
  { time, options }: Pick<StoreParts, "options"> & { readonly time: ExpiryTime },
  operations: readonly BatchOperation[],
): QueuedRecord[] {
  const { maxKeyBytes, maxValueBytes, maxBatchBytes } = options;
  const callTime = new CallTime(time);
  const records: QueuedRecord[] = [];
  let bytes = 0;
  for (const operation of operations) {
    if (hasRareFields(operation))
      checkOptions(operation, OPERATION_FIELDS, "an operation of batch()");
    const { key } = operation;
    checkKey(key, maxKeyBytes);
    let record: QueuedRecord;
    if (operation.type === "put") {
      const { value } = operation;
      checkValue(value, maxValueBytes);
      record = { key, value, expiresAt: toExpiry(operation, callTime) };
    } else if (operation.type === "delete") {
      record = { key, value: undefined, expiresAt: 0 };
    } else {
      throw new TypeError(`a batch operation must be a "put" or a "delete"`);
    }
    records.push(record);
    bytes += maxEncodedBytes(record.key) + maxEncodedBytes(record.value);
  }
  // The estimate allows three bytes per UTF-16 unit. Bytes are counted exactly only near the limit.
  const overhead = records.length * (RECORD_HEADER_BYTES + EXPIRY_BYTES);
  if (bytes + overhead > maxBatchBytes && plainBytes(records) > maxBatchBytes) {
    const message = `the batch exceeds maxBatchBytes (${maxBatchBytes}); split it or raise the option`;
    throw notApplied("BITCASK_BATCH_TOO_LARGE", message);
  }
  return records;
}

/**
 * Whether the operation has fields besides `type`, `key` and `value`. This quick test lets bulk
 * loads skip `checkOptions`.
 */
function hasRareFields(operation: BatchOperation): boolean {
  for (const name in operation) {
    if (name !== "type" && name !== "key" && name !== "value") return true;
  }
  return false;
}

const isSignal = (signal?: AbortSignal): boolean => typeof signal?.addEventListener === "function";

/**
 * Reads any iterable once. A string is refused, since its characters would count as items.
 * A generator may reuse an object or a buffer, so each item is converted and copied before the next.
 * @throws TypeError
 */
export function toArray<T, R = T>(
  list: Iterable<T>,
  call: string,
  items: string,
  convert?: (item: T) => R,
): readonly R[] {
  if (Array.isArray(list)) return convert ? (list as T[]).map(convert) : (list as R[]);
  if (typeof list !== "object" || list?.[Symbol.iterator] === undefined)
    throw new TypeError(`${call} requires an array of ${items}`);
  return Array.from(list, (item) => copyItem(convert ? convert(item) : item) as R);
}

/** These are read by name, since a class may have getters for them. */
const ITEM_FIELDS = ["type", "key", "value", "ttl", "ttlMs", "expiresAtMs"];

/** Copies a key, or an operation with its bytes. */
function copyItem(item: unknown): unknown {
  if (isBytes(item)) return Buffer.from(item);
  if (!isRecord(item) || !("key" in item)) return item;
  const copy = { ...item } as Record<string, unknown>;
  for (const name of ITEM_FIELDS) {
    const field = item[name];
    if (field !== undefined) copy[name] = isBytes(field) ? Buffer.from(field) : field;
  }
  return copy;
}

/** @throws TypeError unless `list` is left out or an array */
export function toList<T>(list: readonly T[] | undefined, name: string): readonly T[] {
  if (list === undefined) return [];
  if (Array.isArray(list)) return list;
  throw new TypeError(`${name} must be an array`);
}

/** @throws TypeError, RangeError for a wrong `timeoutMs` or `signal` */
export function checkLimits({ timeoutMs, signal }: CallOptions): void {
  checkPositive(timeoutMs ?? undefined, "timeoutMs");
  if (signal !== undefined && !isSignal(signal))
    throw new TypeError("signal must be an AbortSignal");
}

/** Checks the names of a call's options, and its limits. @throws TypeError, RangeError */
export function checkCall(options: CallOptions | undefined, known: object, call: string): void {
  checkOptions(options, known, call);
  if (options) checkLimits(options);
}

/**
 * Checks the options of a read of one key. `keys.map(db.get, db)` passes an index in their place.
 * @throws TypeError, RangeError
 */
export function toReadLimits(
  options: CallOptions | undefined,
  call: string,
): CallOptions | undefined {
  if (typeof options === "number") return undefined;
  checkCall(options, CALL_OPTIONS, call);
  return options;
}
