/** `bitcask load`: stores the entries of a file in atomic batches. */

import {
  type ImportEntry,
  InputError,
  KeyMemory,
  lastCompleteLine,
  type Position,
  positionText,
} from "@titan/kv-common/import";
import { type Clock, reasonOf } from "@titan/platform";
import type { Bitcask } from "../api/bitcask.js";
import { MAX_KEY_BYTES } from "../index/keys/key-probe.js";
import { BitcaskError, isBitcaskError } from "../model/errors.js";
import type { BatchOperation } from "../model/options.js";

/** A batch is written early once its keys and values reach this size. */
const BATCH_BYTES = 8 * 1024 * 1024;
const PROGRESS_INTERVAL_MS = 200;

interface LoadOptions {
  readonly batchEntries: number;
  readonly clock: Clock;
  /** Is `false` if the reader refuses repeated keys. @default true */
  readonly mayRepeat?: boolean;
  readonly showStatus?: ((text: string) => void) | undefined;
}

export interface LoadResult {
  readonly entries: number;
  readonly batches: number;
  /** The number of entries that had expired; `entries` does not include them. */
  readonly expired: number;
}

/** Its message says which line failed, and what was loaded before it. */
export class LoadError extends Error {
  override readonly name: string = "LoadError";
}

/**
 * The first invalid entry ends the load; batches before it stay.
 * @param db is `undefined` for a dry run
 * @throws LoadError
 */
export async function load(
  db: Pick<Bitcask, "batch"> | undefined,
  entries: AsyncIterable<ImportEntry>,
  { batchEntries, clock, mayRepeat = true, showStatus }: LoadOptions,
): Promise<LoadResult> {
  const result = { entries: 0, batches: 0, expired: 0 };
  let batch: BatchOperation[] = [];
  let batchBytes = 0;
  using written = mayRepeat && db !== undefined ? new KeyMemory() : undefined;
  let last: Position = { line: 0 };
  let loaded = last;
  let shownAtMs = clock.monotonicMs();
  const write = async (): Promise<void> => {
    if (batch.length === 0) return;
    await db?.batch(batch);
    result.batches += 1;
    batch = [];
    batchBytes = 0;
    if (db !== undefined) loaded = last;
  };
  try {
    for await (const entry of entries) {
      const { key, value, ttlMs, expiresAtMs } = entry;
      checkKey(entry);
      if (ttlMs !== undefined && !Number.isSafeInteger(Math.ceil(clock.wallMs()) + ttlMs)) {
        throw new InputError('"ttlMs" is too large; omit it for a key that never expires', entry);
      }
      last = entry;
      if (expiresAtMs === undefined || expiresAtMs > clock.wallMs()) {
        result.entries += 1;
        written?.add(key);
        batch.push({ type: "put", key, value, ttlMs, expiresAtMs });
        batchBytes += key.length + value.length;
      } else {
        result.expired += 1;
        // The last entry of a key wins even if it has expired, but what the load did not write stays.
        if (entry.isSibling !== true && written?.has(key) === true) {
          batch.push({ type: "delete", key });
          batchBytes += key.length;
        }
      }
      if (batch.length >= batchEntries || batchBytes >= BATCH_BYTES) await write();
      if (showStatus && clock.monotonicMs() - shownAtMs >= PROGRESS_INTERVAL_MS) {
        shownAtMs = clock.monotonicMs();
        showStatus(`${result.entries + result.expired} entries read`);
      }
    }
    await write();
    return result;
  } catch (error) {
    throw failure(error, loaded, last);
  } finally {
    showStatus?.("");
  }
}

/**
 * Validates one key. The store does too, but it rejects the whole batch, and a dry run never
 * reaches it.
 */
function checkKey(entry: ImportEntry): void {
  const { length } = entry.key;
  if (length > 0 && length <= MAX_KEY_BYTES) return;
  const cause = new BitcaskError(
    length === 0
      ? { code: "BITCASK_KEY_EMPTY", message: "a key must have at least one byte" }
      : {
          code: "BITCASK_KEY_TOO_LARGE",
          message: `a key must have at most ${MAX_KEY_BYTES} bytes`,
        },
  );
  throw new InputError(cause.message, entry, { cause });
}

function failure(error: unknown, loaded: Position, last: Position): LoadError {
  const range = loaded.item
    ? `the entries up to ${positionText(loaded)}`
    : `lines 1-${loaded.line}`;
  const outcome = loaded.line === 0 ? "nothing was loaded" : `${range} were loaded, nothing after`;
  if (error instanceof InputError) {
    return new LoadError(`${error.message}; ${outcome}`, { cause: error.cause });
  }
  const where =
    last === loaded ? "the input" : `lines ${lastCompleteLine(loaded) + 1}-${last.line}`;
  const isUnknown = isBitcaskError(error) && error.outcome === "unknown";
  const certain = isUnknown
    ? "those lines may have been loaded, and all before them were"
    : outcome;
  return new LoadError(`${where}: ${reasonOf(error)}; ${certain}`, { cause: error });
}
