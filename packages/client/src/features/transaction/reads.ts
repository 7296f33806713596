/** What a transaction reads from a cluster, and its conversion from and to messages. */
import type { KeyRead, KeySpan } from "@titan/kv-common";
import type { GetResponse, KeyRange } from "@titan/proto";
import { NO_BYTES } from "../../model/keys.js";
import { transactionError } from "../../model/transaction-refusals.js";

/** The longest value that a key may have if a transaction expects it to be small. */
export const SMALL_VALUE_BYTES = 32 * 1024;

export interface Read extends KeyRead {
  /** 0 if the key is absent. */
  readonly revision: number;
}

export function toRead(key: Uint8Array, response: GetResponse): Read {
  const { found, value, revision, ttlMs, valueOmitted } = response;
  // `maxValueBytes` applies only to a speculative first attempt, which is retried without it after this
  // error.
  if (valueOmitted)
    throw transactionError("TRANSACTION_TOO_LARGE", "a value is larger than expected");
  return { key, value: found ? value : undefined, revision, ttlMs };
}

export function toRange({ from, to }: KeySpan): KeyRange {
  return { prefix: NO_BYTES, start: from, end: to };
}
