/** The handlers of the calls on keys: those of `kv-calls.ts`, and the two streams. */

import { fromEntry } from "@titan/kv-common";
import {
  ChangeKind,
  type ShardRevision,
  type WatchRequest,
  type WatchResponse,
} from "@titan/proto";
import { invalidField } from "../../model/kv/kv-error.js";
import type { Reservation } from "../../model/memory-budget.js";
import type { RequestScope } from "../../model/request-scope.js";
import type { Settings } from "../../model/settings/settings.js";
import type { WatchEvent } from "../../routing/watch/watch.js";
import type { ShardChange } from "../../shard/shard-replica.js";
import type { Calls, ContractHandlers, RequestOf, ResponseOf } from "./calls.js";
import type { KvCall, KvCallTable, KvMethod, Shards } from "./kv-calls.js";
import { toBounds, toPositions } from "./kv-codec.js";
import { toKeyspaceLevel, withVersions } from "./quorum-codec.js";

const KINDS: Readonly<Record<ShardChange["kind"], ChangeKind>> = {
  put: ChangeKind.PUT,
  delete: ChangeKind.DELETE,
  expire: ChangeKind.EXPIRE,
};
const MAX_PROGRESS_MS = 3_600_000;
const NOTHING = new Uint8Array(0);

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

/**
 * A watch ends when its keyspace is dropped, since a new one of that name has another history.
 * @throws KvError `FIELD_INVALID`, `KEYSPACE_UNKNOWN`
 */
async function* watchResponses(
  { router, clusterClock }: Shards,
  request: WatchRequest,
  signal: AbortSignal,
  frameBytes: number,
  memory: Reservation | undefined,
): AsyncGenerator<WatchResponse, void, undefined> {
  const { progressIntervalMs, keysOnly } = request;
  if (progressIntervalMs > MAX_PROGRESS_MS) {
    throw invalidField("progress_interval_ms", `is more than ${MAX_PROGRESS_MS}`);
  }
  const { number } = router.keyspace(request.keyspace);
  const { keyspaceNumber = number } = request;
  let told = toPositions("from", request.from, router);
  const watch = {
    keyspace: number,
    ...toBounds(request.range),
    from: told,
    progressIntervalMs,
    keysOnly,
    memory,
  };
  const taken = memory?.part();
  for await (const event of router.watch(watch, signal)) {
    if (router.keyspace(request.keyspace).number !== keyspaceNumber) {
      yield compactedTo(told);
      return;
    }
    switch (event.type) {
      case "progress":
        told = event.progress;
        yield {
          changes: [],
          progress: toRevisions(told),
          compacted: undefined,
          keyspaceNumber,
          clusterId: router.clusterId,
        };
        break;
      case "compacted":
        yield compactedTo(event.oldest);
        break;
      case "changes":
        taken?.resize(event.changes.reduce((bytes, { value }) => bytes + value.length, 0));
        yield* framesOf(event, keysOnly, frameBytes, clusterClock.nowMs());
        taken?.resize(0);
    }
  }
}

function compactedTo(oldest: ReadonlyMap<number, number>): WatchResponse {
  return { changes: [], progress: [], compacted: { oldest: toRevisions(oldest) } };
}

/** Only the last frame reports progress, since before it some changes are still unsent. */
function* framesOf(
  event: Extract<WatchEvent, { readonly type: "changes" }>,
  keysOnly: boolean,
  frameBytes: number,
  nowMs: number,
): Generator<WatchResponse, void, undefined> {
  const { shard } = event;
  let changes: WatchResponse["changes"] = [];
  let bytes = 0;
  for (const { kind, key, value, revision, expiresAtMs } of event.changes) {
    if (bytes >= frameBytes) {
      yield { changes, progress: [], compacted: undefined };
      changes = [];
      bytes = 0;
    }
    const shown = keysOnly ? NOTHING : value;
    const entry = fromEntry(key, { value: shown, revision, expiresAtMs }, nowMs);
    changes.push({ kind: KINDS[kind], entry, shard });
    bytes += key.length + shown.length;
  }
  yield { changes, progress: [{ shard, revision: event.progress }], compacted: undefined };
}

function toRevisions(positions: ReadonlyMap<number, number>): ShardRevision[] {
  return [...positions].map(([shard, revision]) => ({ shard, revision }));
}
