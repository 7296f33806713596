import { checkOptions } from "@titan/platform";
import { checkKey, checkValue } from "./bytes.js";
import { OPERATION_FIELDS, toExpiry } from "./call-options.js";
import { BitcaskError } from "./errors.js";
import { EXPIRY_BYTES, RECORD_HEADER_BYTES } from "./format/record-format.js";
import type { BatchOperation } from "./options.js";
import type { Store } from "./store.js";
import { mostBytes, plainBytes } from "./write/record-buffer.js";
import type { QueuedRecord } from "./write/write-segment.js";

/** Checks the operations of a batch against the store's limits and turns them into records. */
export function batchRecords(
  { now, options }: Store,
  operations: readonly BatchOperation[],
): QueuedRecord[] {
  const { maxKeyBytes, maxValueBytes, maxBatchBytes } = options;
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
      record = { key, value, expiresAt: toExpiry(operation, now) };
    } else if (operation.type === "delete") {
      record = { key, value: undefined, expiresAt: 0 };
    } else {
      throw new TypeError(`a batch operation is a "put" or a "delete"`);
    }
    records.push(record);
    bytes += mostBytes(record.key) + mostBytes(record.value);
  }
  // A string may take up to three bytes for each of its units: counted exactly when that matters.
  const overhead = records.length * (RECORD_HEADER_BYTES + EXPIRY_BYTES);
  if (bytes + overhead > maxBatchBytes && plainBytes(records) > maxBatchBytes) {
    throw new BitcaskError({
      code: "BITCASK_BATCH_TOO_LARGE",
      message: `the batch exceeds maxBatchBytes (${maxBatchBytes}); split it or raise the option`,
      outcome: "not-applied",
    });
  }
  return records;
}

/** Comparing with constants spares bulk loads the lookups of `checkOptions`. */
function hasRareFields(operation: BatchOperation): boolean {
  for (const name in operation) {
    if (name !== "type" && name !== "key" && name !== "value") return true;
  }
  return false;
}
