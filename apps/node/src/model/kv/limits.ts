/** Bounds on requests, and the checks that enforce them. */

import type { KeyBounds } from "@titan/kv-common";
import type { Commit, ConsistentRead } from "./commit.js";
import { invalidField, KvError } from "./kv-error.js";
import type { PutOperation, ScanEntry, Txn, WriteOperation } from "./requests.js";

/** What one request may ask for. Bytes unless the name says otherwise. */
export interface KvLimits {
  readonly keyBytes: number;
  readonly valueBytes: number;
  /** Keys and values of one batch or transaction together. */
  readonly batchBytes: number;
  /** Operations and comparisons of one batch or transaction together. */
  readonly batchOperations: number;
  /** Largest answer. */
  readonly responseBytes: number;
  /** A page of a scan ends when its keys and values reach this. */
  readonly scanPageBytes: number;
  /** A page of a scan ends after so many keys. */
  readonly scanPageKeys: number;
  /** The pages of one scan, for all shards together. @default 4 MiB */
  readonly scanBytes?: number;
}

export const MAX_KEY_BYTES = 65_535;

/** The longest TTL is 100 years, so that every expiry is a safe integer and a valid date. */
const MAX_TTL_MS = 100 * 365 * 24 * 3_600_000;

/** @throws KvError `KEY_EMPTY`, `KEY_TOO_LARGE` */
export function checkKey(key: Uint8Array, limits: KvLimits): void {
  if (key.length === 0)
    throw new KvError({ code: "KEY_EMPTY", message: "a key has at least 1 byte" });
  if (key.length > limits.keyBytes) {
    throw tooLarge("KEY_TOO_LARGE", "the key", key.length, limits.keyBytes);
  }
}

/** @throws KvError `VALUE_TOO_LARGE` */
export function checkValue(value: Uint8Array, limits: KvLimits): void {
  if (value.length > limits.valueBytes) {
    throw tooLarge("VALUE_TOO_LARGE", "the value", value.length, limits.valueBytes);
  }
}

/** @throws KvError `FIELD_INVALID` */
export function checkTtl(ttlMs: number, field = "ttl_ms"): void {
  if (ttlMs > MAX_TTL_MS) {
    throw invalidField(field, `${ttlMs} is more than ${MAX_TTL_MS} (100 years)`);
  }
}

/** Counts bytes towards the limit of one batch. @throws KvError `BATCH_TOO_LARGE` */
type BatchMeter = (bytes: number) => void;

function batchMeter({ batchOperations, batchBytes }: KvLimits, operations: number): BatchMeter {
  if (operations > batchOperations) throw batchTooLarge("operations", operations, batchOperations);
  let total = 0;
  return (bytes) => {
    total += bytes;
    if (total > batchBytes) throw batchTooLarge("bytes", total, batchBytes);
  };
}

function tooLarge(
  code: "KEY_TOO_LARGE" | "VALUE_TOO_LARGE",
  what: string,
  actual: number,
  limit: number,
): KvError {
  return new KvError({
    code,
    message: `${what} has ${actual} bytes, the limit is ${limit}`,
    metadata: { limit: String(limit), actual: String(actual) },
  });
}

function batchTooLarge(
  unit: "operations" | "bytes",
  actual: number,
  limit: number,
  detail = "",
): KvError {
  return new KvError({
    code: "BATCH_TOO_LARGE",
    message: `the request has at least ${actual} ${unit}, the limit is ${limit}${detail}`,
    metadata: { limit: String(limit), actual: String(actual), unit },
  });
}

/**
 * A `take` claims entries from a key range, as from a queue. Its limits are not configurable, because
 * all replicas must reach the same result.
 */
const MAX_TAKE_KEYS = 1000;
/** Most bytes of one answer, unless it has a single entry. */
export const MAX_TAKE_BYTES = 1024 * 1024;
const ENTRY_OVERHEAD_BYTES = 32;

/** The bytes that an entry counts for in an answer. */
export function heldBytes({ key, value }: ScanEntry): number {
  return key.length + value.length + ENTRY_OVERHEAD_BYTES;
}

/** @throws KvError `FIELD_INVALID` */
export function checkTake(take: { readonly limit: number; readonly holdMs: number }): void {
  const { limit, holdMs } = take;
  if (limit > MAX_TAKE_KEYS) throw invalidField("limit", `${limit} is more than ${MAX_TAKE_KEYS}`);
  checkTtl(holdMs, "hold_ms");
}

export function checkPut(
  { key, value, ttlMs }: Pick<PutOperation, "key" | "value" | "ttlMs">,
  limits: KvLimits,
): void {
  checkKey(key, limits);
  checkValue(value, limits);
  checkTtl(ttlMs);
}

export function checkBatch(operations: readonly WriteOperation[], limits: KvLimits): void {
  checkWrites(operations, limits, batchMeter(limits, operations.length));
}

export function checkCommit({ reads, ranges, operations }: Commit, limits: KvLimits): void {
  const entries = ranges.flatMap((range) => range.entries);
  if (entries.some(({ revision }) => revision === 0)) {
    throw invalidField("ranges.entries", "has a revision of 0");
  }
  const keys = [...reads, ...entries].map(({ key }) => key);
  const meter = batchMeter(limits, keys.length + ranges.length + operations.length);
  checkReads(keys, ranges, limits, meter);
  checkWrites(operations, limits, meter);
}

export function checkConsistentRead({ keys, ranges }: ConsistentRead, limits: KvLimits): void {
  checkReads(keys, ranges, limits, batchMeter(limits, keys.length + ranges.length));
}

/** Ranges are copied to each of their shards and may overlap, which multiplies a request's size. */
const MAX_RANGE_COPY_BYTES = 16 * 1024 * 1024;

export function checkRangeCopies(bytes: number): void {
  if (bytes <= MAX_RANGE_COPY_BYTES) return;
  const detail = " for its ranges on all shards, whatever --max-batch-bytes is";
  throw batchTooLarge("bytes", bytes, MAX_RANGE_COPY_BYTES, detail);
}

function checkReads(
  keys: readonly Uint8Array[],
  ranges: readonly KeyBounds[],
  limits: KvLimits,
  meter: BatchMeter,
): void {
  for (const key of keys) {
    checkKey(key, limits);
    meter(key.length);
  }
  for (const { prefix, start, end } of ranges) {
    // A prefix becomes two bounds.
    meter(2 * prefix.length + start.length + end.length);
  }
}

function checkWrites(
  operations: readonly WriteOperation[],
  limits: KvLimits,
  meter: BatchMeter,
): void {
  for (const operation of operations) {
    if (operation.type === "put") {
      checkPut(operation, limits);
      meter(operation.key.length + operation.value.length);
    } else {
      checkKey(operation.key, limits);
      meter(operation.key.length);
    }
  }
}

export function checkTxn({ compares, then, otherwise }: Txn, limits: KvLimits): void {
  const meter = batchMeter(limits, compares.length + then.length + otherwise.length);
  for (const compare of compares) {
    checkKey(compare.key, limits);
    meter(compare.key.length + (compare.type === "value" ? compare.value.length : 0));
  }
  for (const operation of [...then, ...otherwise]) {
    checkKey(operation.key, limits);
    meter(operation.key.length);
    if (operation.type !== "put") continue;
    checkPut(operation, limits);
    meter(operation.value.length);
  }
}

/** A command that walks keys stops after the key that reaches one of these bounds. */
const STEP = { keys: 1000, bytes: 1024 * 1024 };

export function isStepFull(keys: number, bytes: number): boolean {
  return keys >= STEP.keys || bytes >= STEP.bytes;
}
