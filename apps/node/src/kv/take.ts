/** The bounds of a take. They are constants, because all replicas must judge alike. */
import { invalidField } from "./kv-error.js";
import { MAX_TTL_MS } from "./limits.js";
import type { ScanEntry } from "./scan-request.js";

const MAX_TAKE_KEYS = 1000;
/** Most bytes of one answer, unless it has a single entry. */
export const MAX_TAKE_BYTES = 1024 * 1024;
const ENTRY_OVERHEAD_BYTES = 32;

/** The bytes that an entry counts for in an answer. */
export function takenBytes({ key, value }: ScanEntry): number {
  return key.length + value.length + ENTRY_OVERHEAD_BYTES;
}

/** @throws KvError `FIELD_INVALID` */
export function checkTake(take: { readonly limit: number; readonly holdMs: number }): void {
  const { limit, holdMs } = take;
  if (limit > MAX_TAKE_KEYS) throw invalidField("limit", `${limit} is more than ${MAX_TAKE_KEYS}`);
  if (holdMs > MAX_TTL_MS) {
    throw invalidField("hold_ms", `${holdMs} is more than ${MAX_TTL_MS} (100 years)`);
  }
}
