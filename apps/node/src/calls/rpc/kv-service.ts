/** The handlers of the calls on keys: those of `kv-calls.ts`, and the two streams. */

import type { WatchRequest } from "@titan/proto";
import type { Settings } from "../../model/settings/settings.js";
import type { Calls, ContractHandlers, RequestOf } from "./calls.js";
import type { KvCall, KvCallTable, KvMethod, Shards } from "./kv-calls.js";
import { scanResponses } from "./scan-pages.js";
import { watchResponses } from "./watch-frames.js";

export function kvHandlers(
  shards: () => Shards,
  kvCalls: KvCallTable,
  calls: Calls,
  { requestTimeout, scanPageBytes }: Settings,
): Pick<ContractHandlers, KvMethod | "scan" | "watch"> {
  const unary = Object.entries<KvCall<never, unknown>>(kvCalls).map(([name, call]) => [
    name,
    calls.unary(call, requestTimeout),
  ]);
  return {
    ...(Object.fromEntries(unary) as Pick<ContractHandlers, KvMethod>),
    scan: calls.pages((request: RequestOf<"scan">, { signal, trace, memory }) =>
      scanResponses(shards(), request, {
        timeoutMs: requestTimeout,
        signal,
        trace,
        stream: memory,
      }),
    ),
    watch: calls.watch((request: WatchRequest, { signal, memory }) =>
      watchResponses(shards(), request, signal, scanPageBytes, memory),
    ),
  };
}
