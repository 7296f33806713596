/** Estimates the size of requests without encoding them. */

import type { KeyRange, PipelineCall } from "@titan/proto";
import type { UnaryCalls } from "../gen/unary-calls.js";
import { traceparentOf } from "./interceptors.js";

/** The methods that have a field outside the oneof, in both the call and its answer. */
export const OWN_FIELDS = {
  commit: "commit",
  getMany: "getMany",
  scan: "firstPage",
  take: "smallTake",
  openSnapshot: "openSnapshot",
  readSnapshot: "readSnapshot",
  scanSnapshot: "scanSnapshot",
  releaseSnapshot: "releaseSnapshot",
} as const;
type OwnFields = typeof OWN_FIELDS;

export type PipelinedCall =
  | NonNullable<PipelineCall["call"]>
  | {
      [M in keyof OwnFields]: {
        readonly $case: M;
        readonly value: NonNullable<PipelineCall[OwnFields[M]]>;
      };
    }[keyof OwnFields];

type Operations = UnaryCalls["txn"][0]["then"] | UnaryCalls["batch"][0]["operations"];

/** An allowance for a call's tags, lengths, deadline and write id. */
const CALL_BYTES = 96;
/** An allowance for the tags and lengths of one operation within a call. */
const OPERATION_BYTES = 24;

/** Estimates the encoded size of a call. It is never much too low. */
export function bytesOnTheWire({ $case, value }: PipelinedCall): number {
  if ($case === "releaseSnapshot") return CALL_BYTES + value.snapshotId.length;
  const bytes = CALL_BYTES + (value.keyspace?.length ?? 0) + (traceparentOf(value)?.length ?? 0);
  switch ($case) {
    case "openSnapshot":
      return bytes + (value.onlyPrefix?.length ?? 0);
    case "readSnapshot":
      return value.keys.reduce(
        (sum, key) => sum + OPERATION_BYTES + key.length,
        bytes + value.snapshotId.length,
      );
    case "scanSnapshot":
      return (
        bytes +
        value.snapshotId.length +
        bytesOfRange(value.range) +
        (value.fetch ? bytesOfGetMany(value.fetch) : 0)
      );
    case "put":
      return bytes + value.key.length + value.value.length + (value.quorum?.context?.length ?? 0);
    case "delete":
      return bytes + value.key.length + (value.quorum?.context?.length ?? 0);
    case "get":
    case "increment":
      return bytes + value.key.length;
    case "compareAndSet": {
      const { expected, update } = value;
      const expectedBytes = expected?.$case === "value" ? expected.value.length : 0;
      const updateBytes = update?.$case === "newValue" ? update.value.length : 0;
      return bytes + value.key.length + expectedBytes + updateBytes;
    }
    case "batch":
      return bytes + bytesOfOperations(value.operations);
    case "txn": {
      let sum = bytes + bytesOfOperations(value.then) + bytesOfOperations(value.otherwise);
      for (const { key, target } of value.compares) {
        sum += OPERATION_BYTES + key.length + (target?.$case === "value" ? target.value.length : 0);
      }
      return sum;
    }
    case "getMany":
      return bytes + bytesOfGetMany(value);
    case "take":
      return bytes + bytesOfRange(value.range);
    case "scan": {
      const positions = OPERATION_BYTES * (value.read?.atLeast.length ?? 0);
      return bytes + bytesOfRange(value.range) + value.cursor.length + positions;
    }
    case "commit": {
      let sum = bytes + bytesOfOperations(value.operations) + bytesOfKeys(value.reads);
      for (const { range, entries } of value.ranges) {
        sum += bytesOfRange(range) + bytesOfKeys(entries);
      }
      return sum;
    }
  }
}

/** As {@link bytesOnTheWire}, for a write with an ID. */
export function bytesOfWrite(method: keyof UnaryCalls, request: object): number {
  // This call has no pipelined form, and never carries a value.
  if (method === "expire") return CALL_BYTES;
  return bytesOnTheWire({ $case: method, value: request } as PipelinedCall);
}

function bytesOfGetMany({ gets, ranges, scan }: UnaryCalls["getMany"][0]): number {
  let bytes = ranges.reduce((sum, range) => sum + bytesOfRange(range), bytesOfKeys(gets));
  if (scan) bytes += bytesOfRange(scan.range) + (scan.fetchPrefix?.length ?? 0);
  for (const { head, start, end } of scan?.selection?.parts ?? [])
    bytes += OPERATION_BYTES + head.length + (start?.length ?? 0) + (end?.length ?? 0);
  return bytes;
}

function bytesOfRange(range: KeyRange | undefined): number {
  return (
    OPERATION_BYTES + (range ? range.prefix.length + range.start.length + range.end.length : 0)
  );
}

function bytesOfKeys(items: readonly { readonly key: Uint8Array }[]): number {
  return items.reduce((sum, { key }) => sum + OPERATION_BYTES + key.length, 0);
}

function bytesOfOperations(operations: Operations): number {
  let bytes = operations.length * OPERATION_BYTES;
  for (const one of operations) {
    const { operation } = one;
    const keeping = "putKeepingTtl" in one ? one.putKeepingTtl : undefined;
    if (keeping) bytes += keeping.key.length + keeping.value.length;
    bytes += operation?.value.key.length ?? 0;
    if (operation?.$case === "put") bytes += operation.value.value.length;
  }
  return bytes;
}
