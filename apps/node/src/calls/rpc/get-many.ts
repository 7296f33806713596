/** Serves `GetMany`, with or without a scan. */

import { fromRead } from "@titan/kv-common";
import type { GetManyRequest, GetManyResponse, KeyRange } from "@titan/proto";
import { invalidField } from "../../model/kv/kv-error.js";
import type { RequestScope } from "../../model/request-scope.js";
import type { Located } from "../../routing/replication.js";
import type { ReadEntry } from "../../shard/shard-replica.js";
import type { Shards } from "./kv-calls.js";
import { toBounds } from "./kv-codec.js";

/** All ranges that a request may read. */
export function rangesOf({ ranges, scan }: GetManyRequest): readonly (KeyRange | undefined)[] {
  if (scan === undefined) return ranges;
  const { range, fetchPrefix: prefix } = scan;
  return [...ranges, range, ...(prefix ? [{ ...toBounds(undefined), prefix }] : [])];
}

export async function getMany(
  { router, clusterClock }: Shards,
  { keyspace: name, gets, ranges, scan }: GetManyRequest,
  scope: RequestScope,
): Promise<GetManyResponse> {
  const keyspace = router.keyspace(name);
  const keys = gets.map(({ key }) => key);
  const toResults = (reads: readonly Located<ReadEntry>[]): GetManyResponse["results"] => {
    const nowMs = Math.max(reads[0]?.nowMs ?? 0, clusterClock.nowMs());
    return reads.map(({ entry, shard, shardRevision }) =>
      fromRead(entry, { shard, shardRevision, nowMs }),
    );
  };
  if (scan === undefined) {
    const reads = await router.getMany(keyspace, { keys, ranges: ranges.map(toBounds) }, scope);
    return { results: toResults(reads ?? []), rangesDiffer: reads === undefined };
  }
  if (ranges.length > 0) throw invalidField("scan", "cannot be combined with ranges");
  const { reverse, limit, maxBytes, fetchPrefix, keysOnly, wholeRange } = scan;
  if (keysOnly && fetchPrefix !== undefined)
    throw invalidField("scan.keys_only", "cannot be combined with fetch_prefix");
  const { prefix, start, end } = toBounds(scan.range);
  const request = {
    keys,
    reverse,
    limit,
    maxBytes,
    fetchPrefix,
    keysOnly,
    wholeRange,
    prefix,
    start,
    end,
  };
  const found = await router.scanAndFetch(keyspace, request, scope);
  if (typeof found === "string") return { results: [], rangesDiffer: found === "declined" };
  const { reads, rows, hasMore } = found;
  return { results: toResults(reads), rangesDiffer: false, page: { rows, hasMore } };
}
