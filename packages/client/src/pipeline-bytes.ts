/** How much a call takes on the wire, about: never much less than it does. */
import type { PipelineCall } from "@titan/proto";
import type { UnaryCalls } from "./gen/unary-calls.js";
import { traceparentOf } from "./traceparent.js";

type PipelinedCall = NonNullable<PipelineCall["call"]>;
type Operations = UnaryCalls["txn"][0]["then"] | UnaryCalls["batch"][0]["operations"];

/** Names and lengths of fields, deadline, id of the write. */
const CALL_BYTES = 96;
/** The same of an operation within a call. */
const OPERATION_BYTES = 24;

export function bytesOnTheWire({ $case, value }: PipelinedCall): number {
  const bytes = CALL_BYTES + value.keyspace.length + (traceparentOf(value)?.length ?? 0);
  switch ($case) {
    case "put":
      return bytes + value.key.length + value.value.length;
    case "get":
    case "delete":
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
    case "txn":
      return (
        bytes +
        bytesOfOperations(value.then) +
        bytesOfOperations(value.otherwise) +
        value.compares.reduce(
          (sum, { key, target }) =>
            sum +
            OPERATION_BYTES +
            key.length +
            (target?.$case === "value" ? target.value.length : 0),
          0,
        )
      );
  }
}

function bytesOfOperations(operations: Operations): number {
  let bytes = operations.length * OPERATION_BYTES;
  for (const { operation } of operations) {
    bytes += operation?.value.key.length ?? 0;
    if (operation?.$case === "put") bytes += operation.value.value.length;
  }
  return bytes;
}
