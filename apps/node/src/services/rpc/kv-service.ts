/** The handlers of the calls on keys: those of `kv-calls.ts`, and the two streams. */

import { fromEntry } from "@titan/kv-common";
import type { WatchRequest } from "@titan/proto";
import { invalidField } from "../../model/kv/kv-error.js";
import type { RequestScope } from "../../model/request-scope.js";
import type { Settings } from "../../model/settings/settings.js";
import type { Calls, ContractHandlers, RequestOf, ResponseOf } from "./calls.js";
import type { KvCall, KvCallTable, KvMethod, Shards } from "./kv-calls.js";
import { toBounds } from "./kv-codec.js";
import { toKeyspaceLevel, withVersions } from "./quorum-codec.js";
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

async function* scanResponses(
  { router, clusterClock }: Shards,
  request: RequestOf<"scan">,
  limits: RequestScope,
): AsyncGenerator<ResponseOf<"scan">, void, undefined> {
  const keyspace = router.keyspace(request.keyspace);
  const level = toKeyspaceLevel(request, keyspace, router);
  if (request.keysOnly && request.quorum?.siblings) {
    throw invalidField("quorum.siblings", "cannot be combined with keys_only");
  }
  const scan = { ...request, ...toBounds(request.range), keyspace: keyspace.number };
  for await (const page of router.scan(scan, level, limits)) {
    const entries = page.entries.map((entry) => {
      const message = fromEntry(entry.key, entry, Math.max(entry.nowMs, clusterClock.nowMs()));
      return entry.versions ? withVersions(message, entry.versions, request.quorum) : message;
    });
    yield { entries, cursor: page.cursor };
  }
}
