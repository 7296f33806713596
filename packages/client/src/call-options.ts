/** The options that calls take, and the fields of what they are given; all others are refused, see `checkOptions`. */
import type { OptionNames } from "@titan/platform";
import type { LeaseOptions } from "./lease.js";
import type { LockOptions } from "./lock.js";
import type {
  BatchOptions,
  CallOptions,
  DeleteOptions,
  DeleteRangeOptions,
  IncrementOptions,
  PutEntry,
  PutOptions,
  RangeOptions,
  ReadOptions,
  ScanOptions,
  TakeOptions,
  TxnRequest,
  WriteOptions,
} from "./requests.js";
import type { WatchOptions } from "./watch-requests.js";

export const CALL_OPTIONS: OptionNames<CallOptions> = { timeoutMs: true, signal: true };
export const READ_OPTIONS: OptionNames<ReadOptions> = {
  ...CALL_OPTIONS,
  consistency: true,
  maxStalenessMs: true,
  hedgeAfterMs: true,
};
export const WRITE_OPTIONS: OptionNames<WriteOptions> = { ttlMs: true, ...CALL_OPTIONS };
export const PUT_OPTIONS: OptionNames<PutOptions> = { ...WRITE_OPTIONS, retryUnknown: true };
export const DELETE_OPTIONS: OptionNames<DeleteOptions> = { ...CALL_OPTIONS, retryUnknown: true };
export const BATCH_OPTIONS: OptionNames<BatchOptions> = { ...CALL_OPTIONS, allowNonAtomic: true };
export const LOCK_OPTIONS: OptionNames<LockOptions> = { ttlMs: true, ...CALL_OPTIONS };
export const LEASE_OPTIONS: OptionNames<LeaseOptions> = { ttlMs: true };

export const INCREMENT_OPTIONS: OptionNames<IncrementOptions> = {
  ...WRITE_OPTIONS,
  initialTtlMs: true,
};
export const VIEW_OPTIONS = { values: true, keys: true, keyspace: true } as const;

const BOUNDS = { prefix: true, gt: true, gte: true, lt: true, lte: true } as const;
export const DELETE_RANGE_OPTIONS: OptionNames<DeleteRangeOptions> = { ...BOUNDS, ...CALL_OPTIONS };
export const TAKE_OPTIONS: OptionNames<TakeOptions> = {
  ...BOUNDS,
  reverse: true,
  limit: true,
  holdMs: true,
  waitMs: true,
  ...CALL_OPTIONS,
};
export const RANGE_OPTIONS: OptionNames<RangeOptions> = {
  ...BOUNDS,
  reverse: true,
  limit: true,
  pageSize: true,
  consistency: true,
  maxStalenessMs: true,
  ...CALL_OPTIONS,
};
export const SCAN_OPTIONS: OptionNames<ScanOptions> = {
  ...RANGE_OPTIONS,
  start: true,
  end: true,
  keysOnly: true,
};
export const WATCH_OPTIONS: OptionNames<WatchOptions> = {
  ...BOUNDS,
  start: true,
  end: true,
  keysOnly: true,
  key: true,
  initial: true,
  from: true,
  progressIntervalMs: true,
  giveUpAfterMs: true,
  signal: true,
};

/** What reads and watches tell beside them: what they gave may be written elsewhere as it came. */
const TOLD = { revision: true, shard: true } as const;
export const ENTRY_FIELDS = {
  ...({ key: true, value: true, ttlMs: true } satisfies OptionNames<PutEntry<unknown>>),
  ...TOLD,
} as const;
/** Those of a put: a deletion may be written with the same fields. */
export const OPERATION_FIELDS = { type: true, ...ENTRY_FIELDS } as const;
export const CAS_FIELDS = { expected: true, value: true, remove: true, ttlMs: true } as const;
export const TXN_FIELDS: OptionNames<TxnRequest<unknown>> = {
  if: true,
  then: true,
  otherwise: true,
};
