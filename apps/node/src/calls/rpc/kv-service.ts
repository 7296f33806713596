/** The handlers of the calls on keys: those of `kv-calls.ts`, and the two streams. */

import type { ScanRequest, ScanResponse, WatchRequest, WatchResponse } from "@titan/proto";
import type { Settings } from "../../model/settings/settings.js";
import { READ_RANGE } from "./access-rules.js";
import type { StreamCall, UnaryCall } from "./call-definition.js";
import type { Calls, ContractHandlers } from "./calls.js";
import type { KvCallTable, KvMethod, Shards } from "./kv-calls.js";
import { bytesOfEntry, ENTRIES, sum } from "./response-sizes.js";
import { scanResponses } from "./scan-pages.js";
import { watchResponses } from "./watch-frames.js";

export const SCAN: StreamCall<ScanRequest, ScanResponse> = {
  access: READ_RANGE,
  onStandby: "read",
  pacing: "scan",
  responseBytes: ENTRIES,
};

export const WATCH: StreamCall<WatchRequest, WatchResponse> = {
  access: READ_RANGE,
  onStandby: "read",
  pacing: "watch",
  responseBytes: { of: ({ changes }) => sum(changes, ({ entry }) => bytesOfEntry(entry)) },
};

export function kvHandlers(
  shards: () => Shards,
  kvCalls: KvCallTable,
  calls: Calls,
  { requestTimeout, scanPageBytes }: Settings,
): Pick<ContractHandlers, KvMethod | "scan" | "watch"> {
  const unary = Object.entries(kvCalls).map(([name, call]) => [
    name,
    calls.unary(call as UnaryCall<never, unknown>, requestTimeout),
  ]);
  return {
    ...(Object.fromEntries(unary) as Pick<ContractHandlers, KvMethod>),
    scan: calls.pages(SCAN, (request, { signal, trace, memory }) =>
      scanResponses(shards(), request, {
        timeoutMs: requestTimeout,
        signal,
        trace,
        stream: memory,
      }),
    ),
    watch: calls.watch(WATCH, (request, { signal, memory }) =>
      watchResponses(shards(), request, signal, scanPageBytes, memory),
    ),
  };
}
