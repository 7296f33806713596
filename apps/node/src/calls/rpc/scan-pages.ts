/** Runs a scan request, and converts its pages into `ScanResponse` messages. */

import { fromEntry } from "@titan/kv-common";
import type { ScanRequest, ScanResponse } from "@titan/proto";
import { invalidField } from "../../model/kv/kv-error.js";
import type { RequestScope } from "../../model/request-scope.js";
import type { MergedPage } from "../../routing/merged-scan.js";
import type { Shards } from "./kv-calls.js";
import { toBounds } from "./kv-codec.js";
import { toKeyspaceLevel, withVersions } from "./quorum-codec.js";

export async function* scanResponses(
  shards: Shards,
  request: ScanRequest,
  scope: RequestScope,
): AsyncGenerator<ScanResponse, void, undefined> {
  if (request.read) await shards.router.awaitShards(request.read.atLeast, scope);
  for await (const page of pagesOf(shards, request, scope)) yield toResponse(shards, request, page);
}

/**
 * Reads only the first page, without prefetching.
 * @returns undefined if a value is too large for a single-page read
 */
export async function firstPage(
  shards: Shards,
  request: ScanRequest,
  scope: RequestScope,
): Promise<ScanResponse | undefined> {
  if (request.read) await shards.router.awaitShards(request.read.atLeast, scope);
  for await (const page of pagesOf(shards, request, { ...scope, isOnePage: true })) {
    return toResponse(shards, request, page);
  }
  return undefined;
}

function pagesOf({ router }: Shards, request: ScanRequest, scope: RequestScope) {
  const found = router.keyspace(request.keyspace);
  const level = toKeyspaceLevel(request, found, router);
  const { reverse, limit, countOnly, cursor, pageSize } = request;
  const keysOnly = request.keysOnly || countOnly === true;
  if (keysOnly && request.quorum?.siblings) {
    throw invalidField("quorum.siblings", "cannot be combined with keys_only");
  }
  const { prefix, start, end } = toBounds(request.range);
  const keyspace = found.number;
  return router.scan(
    { keyspace, prefix, start, end, reverse, limit, keysOnly, countOnly, cursor, pageSize },
    level,
    scope,
  );
}

function toResponse({ clusterClock }: Shards, request: ScanRequest, page: MergedPage) {
  if (request.countOnly === true)
    return { entries: [], cursor: page.cursor, count: page.count ?? page.entries.length };
  const nowMs = clusterClock.nowMs();
  const entries = page.entries.map((entry): ScanResponse["entries"][number] => {
    // Most rows are encoded as the store gave them.
    if (entry.expiresAtMs === undefined && entry.versions === undefined) {
      return entry as Omit<typeof entry, "versions">;
    }
    const message = fromEntry(entry.key, entry, Math.max(entry.nowMs, nowMs));
    return entry.versions ? withVersions(message, entry.versions, request.quorum) : message;
  });
  return { entries, cursor: page.cursor };
}
