/** Classifies the operating system's errors, and wraps them in the store's own codes. */
import { isOutOfDescriptors, posixCode, reasonOf } from "@titan/platform";
import {
  BitcaskError,
  type BitcaskErrorCode,
  isBitcaskError,
  type WriteOutcome,
} from "../errors.js";

interface KnownError {
  readonly code: BitcaskErrorCode;
  readonly reason?: string;
  readonly advice: string;
}

const KNOWN: Readonly<Record<string, KnownError>> = {
  ENOSPC: { code: "BITCASK_DISK_FULL", advice: "free some space" },
  EDQUOT: { code: "BITCASK_DISK_FULL", advice: "the disk quota is exceeded" },
  EFBIG: {
    code: "BITCASK_DISK_FULL",
    advice: "the maximum file size is exceeded (FAT32, `ulimit -f`): lower dataFileMaxBytes",
  },
  EMFILE: { code: "BITCASK_TOO_MANY_FILES", advice: "raise `ulimit -n` or lower maxOpenFiles" },
  ENFILE: { code: "BITCASK_TOO_MANY_FILES", advice: "the machine is out of file descriptors" },
  EACCES: { code: "BITCASK_ACCESS_DENIED", advice: "check owner and permissions" },
  EPERM: { code: "BITCASK_ACCESS_DENIED", advice: "check owner and permissions" },
  EROFS: { code: "BITCASK_ACCESS_DENIED", advice: "the file system is mounted read-only" },
  ERR_ACCESS_DENIED: {
    code: "BITCASK_ACCESS_DENIED",
    // Node.js's own message asks for a grant, but none allows a store to write.
    reason: "Node.js's permission model denies it",
    advice:
      "--permission disables fdatasync, so run without it, or open the store with readOnly and --allow-fs-read",
  },
};

/** Whether a write that failed with `error` failed for want of space or descriptors. */
export function isShortage(error: unknown): boolean {
  return isOutOfSpace(error) || isOutOfDescriptors(error);
}

/** Whether the disk, a quota or a file is full. `error` may be wrapped already. */
export function isOutOfSpace(error: unknown): boolean {
  if (isBitcaskError(error)) return error.code === "BITCASK_DISK_FULL";
  const code = posixCode(error);
  return code === "ENOSPC" || code === "EDQUOT" || code === "EFBIG";
}

/** Whether a file may not grow although the disk has room. */
export function isFileTooLarge(error: unknown): boolean {
  return posixCode(isBitcaskError(error) ? error.cause : error) === "EFBIG";
}

/**
 * Describes why an optional file, such as a hint, cannot be read; the store opens without it.
 * @throws `error` itself when it is not the file's fault, such as a lack of descriptors or memory
 */
export function readFault(error: unknown): string {
  const code = posixCode(error) ?? "";
  const isFileFault = /^E[A-Z0-9]+$/.test(code) && code !== "ENOMEM" && !isOutOfDescriptors(error);
  if (!isFileFault) throw error;
  return `it cannot be read (${code})`;
}

/** Wraps `error` in a {@link BitcaskError}, unless it is one already. */
export function toBitcaskError(
  error: unknown,
  context: {
    /** What failed, as in "cannot …". */
    readonly action: string;
    readonly file: string;
    /** The code to use unless the cause is a full disk, descriptors or permissions. */
    readonly otherwise: BitcaskErrorCode;
    readonly outcome?: WriteOutcome | undefined;
    readonly offset?: number;
    /** The key whose value was to be read. */
    readonly key?: Uint8Array;
  },
): BitcaskError {
  if (isBitcaskError(error)) return error;
  const known = KNOWN[posixCode(error) ?? ""];
  const reason = known?.reason ?? reasonOf(error);
  return new BitcaskError({
    code: known?.code ?? context.otherwise,
    message: `cannot ${context.action} ${context.file}: ${reason}${known ? `; ${known.advice}` : ""}`,
    outcome: context.outcome,
    file: context.file,
    offset: context.offset,
    key: context.key,
    cause: error,
  });
}

/** Whether the bytes of a file are wrong or unreadable, as on a bad sector. */
export function isDamage(error: unknown): error is BitcaskError {
  if (!isBitcaskError(error)) return false;
  return error.code === "BITCASK_CORRUPT" || error.code === "BITCASK_READ_FAILED";
}

/** Waits for `work`, and calls `instead` if it fails because the disk is full. */
export async function unlessFull(
  work: Promise<unknown>,
  instead: () => Promise<void>,
): Promise<void> {
  try {
    await work;
  } catch (error) {
    if (!isOutOfSpace(error)) throw error;
    await instead();
  }
}

export function readFailure(error: unknown, action: string, file: string): BitcaskError {
  return toBitcaskError(error, { action, file, otherwise: "BITCASK_READ_FAILED" });
}

export function writeFailure(
  error: unknown,
  action: string,
  file: string,
  outcome?: "not-applied",
): BitcaskError {
  return toBitcaskError(error, { action, file, otherwise: "BITCASK_WRITE_FAILED", outcome });
}
