/** Turns what the store throws into errors of the key-value layer. */
import { KvError, type KvErrorCode, type Outcome } from "./kv-error.js";

/** A store's error is recognised by its code, since two copies of the package may be installed. */
interface StoreFailure extends Error {
  readonly code: string;
  readonly outcome?: "applied" | Outcome | undefined;
  readonly file?: string | undefined;
  readonly offset?: number | undefined;
}

export type Meaning = readonly [code: KvErrorCode, message: string];

const POISONED: Meaning = [
  "STORE_FAILED",
  "a write to the node's disk failed; the node rejects all requests until it is restarted",
];

export const OUT_OF_DESCRIPTORS: Meaning = [
  "OVERLOADED",
  "the node is out of file descriptors; the request was not applied",
];

/** Unlike a damaged record, a damaged index loses no data, so the client should retry. */
const INDEX_DAMAGED: Meaning = ["NOT_SERVING", "a key index is damaged and is being rebuilt"];

/**
 * Maps the store's error codes to client errors. An unlisted code indicates a bug in the server.
 */
const MEANINGS: Readonly<Record<string, Meaning>> = {
  BITCASK_DISK_FULL: [
    "DISK_FULL",
    "no space is left on the node's disk: free disk space; reads that need no new snapshot still work",
  ],
  BITCASK_OVERLOADED: [
    "OVERLOADED",
    "too many writes are waiting for the disk; the request was not applied",
  ],
  BITCASK_TOO_MANY_SNAPSHOTS: [
    "OVERLOADED",
    "too many scans are open in the store; the request was not applied",
  ],
  BITCASK_TOO_MANY_FILES: OUT_OF_DESCRIPTORS,
  BITCASK_INDEX_FULL: ["INDEX_FULL", "the key index is full: delete keys"],
  BITCASK_READ_FAILED: [
    "READ_FAILED",
    "a read from the node's disk failed; see the node's log for details",
  ],
  BITCASK_WRITE_FAILED: POISONED,
  BITCASK_SYNC_FAILED: POISONED,
  BITCASK_CLOSED: ["NOT_SERVING", "the node is stopping"],
  BITCASK_CORRUPT: [
    "CORRUPT",
    "a record on the node's disk is damaged; see the node's log for details",
  ],
};

/**
 * Converts an expected error of the store, and returns undefined for any other. A {@link KvError}
 * is returned unchanged.
 */
export function toKvError(error: unknown): KvError | undefined {
  if (error instanceof KvError) return error;
  if (!isStoreFailure(error)) return undefined;
  const meaning = isIndexDamage(error) ? INDEX_DAMAGED : MEANINGS[error.code];
  if (meaning === undefined) return undefined;
  const [code, message] = meaning;
  const metadata: Record<string, string> = {};
  if (error.file !== undefined) metadata["file"] = baseName(error.file);
  if (error.offset !== undefined) metadata["offset"] = String(error.offset);
  const outcome = error.outcome === "not-applied" ? "not-applied" : "unknown";
  return new KvError({ code, message, metadata, outcome }, { cause: error });
}

/** Whether a disk index is unreadable. No data is lost: reopening the store rebuilds the index. */
export function isIndexDamage(error: unknown): boolean {
  if (!isStoreFailure(error) || error.file?.endsWith(".run") !== true) return false;
  return error.code === "BITCASK_CORRUPT" || error.code === "BITCASK_READ_FAILED";
}

function isStoreFailure(error: unknown): error is StoreFailure {
  return error instanceof Error && "code" in error && typeof error.code === "string";
}

/** A client needs the file's name, not where the node keeps it. */
function baseName(path: string): string {
  return path.slice(Math.max(path.lastIndexOf("/"), path.lastIndexOf("\\")) + 1);
}
