/**
 * Every failure that the store reports on purpose. Callers test `code`, not `instanceof`: two
 * copies of the package may be installed. Codes are API; messages are prose and may change.
 *
 * A wrong type (a number for a key, an unknown option) is a plain `TypeError` or `RangeError`.
 */
import { isError } from "@titan/platform";
import type { TxnResult } from "./entries.js";

/** The closed set of codes of {@link BitcaskError}. */
export type BitcaskErrorCode =
  /** The call came after `close()`. */
  | "BITCASK_CLOSED"
  /** Stored data is corrupt at `file` and `offset`. `repair` keeps the intact records. */
  | "BITCASK_CORRUPT"
  /** The directory is in use; the message names the holder. */
  | "BITCASK_LOCKED"
  /** The process that served a shared store ended during a write, whose outcome is "unknown". */
  | "BITCASK_OWNER_LOST"
  /** The directory holds another database, or another process shares the store with conflicting options or another protocol version. */
  | "BITCASK_INCOMPATIBLE"
  /** The directory was written by a newer release, or needs a feature this one does not know. */
  | "BITCASK_NEWER_FORMAT"
  /** A file is encrypted with a key that was not given; `keyId` names it. */
  | "BITCASK_ENCRYPTION_KEY_MISSING"
  /** The key given for `keyId` is not the one that a file was encrypted with. */
  | "BITCASK_ENCRYPTION_KEY_WRONG"
  /** A value was compressed with a codec that is not among `codecs`. */
  | "BITCASK_UNKNOWN_CODEC"
  /** There is no store, and `readOnly` is on or `createIfMissing` off. */
  | "BITCASK_NOT_FOUND"
  /** The operating system denies access (read-only directory, permissions). */
  | "BITCASK_ACCESS_DENIED"
  /** The disk is full. This write and those queued after it were not applied. */
  | "BITCASK_DISK_FULL"
  /** Out of file descriptors. The call did nothing and may be repeated. */
  | "BITCASK_TOO_MANY_FILES"
  /** A write failed. Every later call fails with this code until the store is reopened. */
  | "BITCASK_WRITE_FAILED"
  /**
   * An fsync failed, or another program has removed, replaced or truncated a file of the open
   * store. Every later call fails with this code until the store is reopened.
   */
  | "BITCASK_SYNC_FAILED"
  /** A read failed in the operating system. Nothing is known to be damaged. */
  | "BITCASK_READ_FAILED"
  /**
   * The write queue holds `maxQueuedWrites` or `maxWaitingBytes`, a call has waited `maxWaitMs`, or
   * `take` holds 100,000 keys or cannot record a hold. Nothing happened; await earlier writes, or
   * delete the keys that are done.
   */
  | "BITCASK_OVERLOADED"
  /** The store was opened for reading only. Nothing happened. */
  | "BITCASK_READ_ONLY"
  /** Another process has written since the store was opened with `readOnly: true`. Open it again, or with `readOnly: "snapshot"`. */
  | "BITCASK_OUTDATED"
  /** A repair would lose records. Nothing was changed; restore a backup, or pass `acceptLoss`. */
  | "BITCASK_LOSS_REFUSED"
  /** A checkpoint or restore was interrupted. Remove the directory and repeat it. */
  | "BITCASK_INCOMPLETE_COPY"
  /** The target directory contains files other than system files such as `lost+found`. */
  | "BITCASK_TARGET_NOT_EMPTY"
  /** The backup is invalid, incomplete or altered. Nothing was restored. */
  | "BITCASK_BACKUP_DAMAGED"
  /** The key is empty. */
  | "BITCASK_KEY_EMPTY"
  /** The key is longer than `maxKeyBytes`. */
  | "BITCASK_KEY_TOO_LARGE"
  /** The key or value is a string with a lone surrogate, which UTF-8 cannot express. */
  | "BITCASK_INVALID_STRING"
  /** The value is larger than `maxValueBytes`. */
  | "BITCASK_VALUE_TOO_LARGE"
  /** The batch is larger than `maxBatchBytes`. */
  | "BITCASK_BATCH_TOO_LARGE"
  /** A stored key or value does not fit the option `keys` or `values`; `key` says which. */
  | "BITCASK_DECODE_FAILED"
  /** `increment` found no decimal integer, or the sum is beyond ±(2^53 - 1). Nothing happened. */
  | "BITCASK_NOT_A_COUNTER"
  /** A call exceeded `timeoutMs`. Nothing was written, unless the outcome is "unknown". */
  | "BITCASK_TIMEOUT"
  /** The `signal` of a call fired. Nothing was written, unless `deleteRange` reports "unknown". */
  | "BITCASK_ABORTED"
  /** A transaction conflicted in each of its `maxAttempts`. Nothing was written. */
  | "BITCASK_CONFLICT"
  /** A transaction read or wrote too many keys or bytes. Nothing was written; split it. */
  | "BITCASK_TRANSACTION_TOO_LARGE"
  /** A transaction was nested, left a read pending, awaited `close()`, or used `tx` after its callback. */
  | "BITCASK_TRANSACTION_MISUSED"
  /** A watch exceeded `maxBufferedBytes`, was given `from`, or may have missed a change of a shared store. Watch again with `initial`. */
  | "BITCASK_COMPACTED"
  /** The index of keys needs more memory than `maxKeydirBytes`. A refused write did not happen. */
  | "BITCASK_INDEX_FULL"
  /** Scans are not available with `ordered: false`. */
  | "BITCASK_UNORDERED"
  /** The snapshot was evicted by too many overwrites or scans, or for lack of disk space. Start a new scan. */
  | "BITCASK_SNAPSHOT_GONE"
  /** Too many snapshots are open. Release one. */
  | "BITCASK_TOO_MANY_SNAPSHOTS";

/**
 * What became of the write that failed. `"unknown"`: it may or may not be there after a reopen;
 * repeat it only if that is harmless.
 */
export type WriteOutcome = "applied" | "not-applied" | "unknown";

const CODES_WITH_REASON = new Set<BitcaskErrorCode>([
  "BITCASK_CONFLICT",
  "BITCASK_TRANSACTION_TOO_LARGE",
  "BITCASK_TRANSACTION_MISUSED",
]);
const ADVICE = "Close the store and repair it to recover all intact records";

/** The arguments of the constructor of {@link BitcaskError}. */
export interface BitcaskErrorInit {
  readonly code: BitcaskErrorCode;
  readonly message: string;
  readonly outcome?: WriteOutcome | undefined;
  readonly file?: string | undefined;
  readonly offset?: number | undefined;
  readonly key?: Uint8Array | undefined;
  readonly keyId?: number | undefined;
  readonly result?: TxnResult<Uint8Array, Uint8Array> | undefined;
  readonly cause?: unknown;
}

export class BitcaskError extends Error {
  override readonly name: string = "BitcaskError";
  readonly code: BitcaskErrorCode;
  /** Set on failed writes only. */
  readonly outcome: WriteOutcome | undefined;
  /** Path of the file concerned, where there is one. */
  readonly file: string | undefined;
  /** Byte offset in `file`, where one is known. */
  readonly offset: number | undefined;
  /** The key whose value cannot be read. A scan can continue after it with `gt: error.key`. */
  readonly key: Uint8Array | undefined;
  /** Id of the encryption key concerned, where there is one. */
  readonly keyId: number | undefined;
  /** After a `txn` that was carried out but read something undecodable: its result, as bytes. */
  declare readonly result?: TxnResult<Uint8Array, Uint8Array>;
  /** Set for the three transaction errors that `ClientError` reports with the same `reason`. */
  declare readonly reason?: string;

  constructor(init: BitcaskErrorInit) {
    super(withAdvice(init), init.cause === undefined ? undefined : { cause: init.cause });
    this.code = init.code;
    this.outcome = init.outcome;
    this.file = init.file;
    this.offset = init.offset;
    this.key = init.key;
    this.keyId = init.keyId;
    if (CODES_WITH_REASON.has(init.code)) this.reason = init.code.replace("BITCASK_", "");
    if (init.result !== undefined) this.result = init.result;
  }
}

/** The error of a write that changed nothing. */
export function notApplied(code: BitcaskErrorCode, message: string, cause?: unknown): BitcaskError {
  return new BitcaskError({ code, message, cause, outcome: "not-applied" });
}

/**
 * Adds the outcome "not-applied" to an error that has none. Read errors have no outcome, but one
 * that ends a write must say that nothing was written.
 */
export function asNotApplied(error: unknown): unknown {
  if (!isBitcaskError(error) || error.outcome !== undefined) return error;
  const { code, message, file, offset, key, cause } = error;
  return new BitcaskError({ code, message, file, offset, key, cause, outcome: "not-applied" });
}

/** @param outcome is set for writes; reads have none */
export function storeClosed(outcome?: WriteOutcome): BitcaskError {
  return new BitcaskError({ code: "BITCASK_CLOSED", message: "the store is closed", outcome });
}

export function storeReadOnly(): BitcaskError {
  return notApplied("BITCASK_READ_ONLY", "the store is open in read-only mode");
}

/** The error for bytes on disk that are not what was written. */
export function corruption(message: string, file: string, offset?: number): BitcaskError {
  return new BitcaskError({ code: "BITCASK_CORRUPT", message, file, offset });
}

/** A rejected promise, for functions that avoid `async` to save a promise per call. */
export function rejection(error: unknown): Promise<never> {
  return Promise.reject(isError(error) ? error : new Error(String(error)));
}

/** Adds to every message about damage how to repair the store. */
function withAdvice({ code, message, file }: BitcaskErrorInit): string {
  if (code !== "BITCASK_CORRUPT" || message.includes(ADVICE)) return message;
  const directory = file?.replace(/[/\\][^/\\]*$/, "") ?? "<directory>";
  return `${message}. ${ADVICE}: \`bitcask repair ${directory}\`, or \`repair(directory)\``;
}

/** Whether `error` is a {@link BitcaskError}, of this copy of the package or another. */
export function isBitcaskError(error: unknown): error is BitcaskError {
  return (
    isError(error) &&
    error.name === "BitcaskError" &&
    "code" in error &&
    typeof error.code === "string" &&
    error.code.startsWith("BITCASK_")
  );
}

/**
 * The advice is to restore the whole store, since a single file from a copy fits only if the store
 * has not changed since.
 */
export const RESTORE_OR_REPAIR =
  "Restore the store from a copy, or keep what is intact with `bitcask repair`";
